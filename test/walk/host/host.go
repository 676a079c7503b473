// Package host defines the interface between a simulated machine and its daemon. It uses this release's types, which a daemon of
// the previous release converts through JSON.
package host

import (
	"context"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// These names let package daemon refer to the types of this release when it is compiled against the previous one.
//
//revive:disable:exported
type (
	Bridge         = fsm.Bridge
	Check          = fsm.Check
	ClientPorts    = fsm.ClientPorts
	Contact        = fsm.Contact
	Event          = fsm.Event
	Finding        = view.Finding
	LostAnswer     = fsm.LostAnswer
	LostQuery      = fsm.LostQuery
	Membership     = fsm.Membership
	NotLeaderError = fsm.NotLeaderError
	RefusedError   = fsm.RefusedError
	Query          = outside.Query
	Network        = outside.Network
	Report         = fsm.Report
	Request        = fsm.Request
	RequestKind    = fsm.RequestKind
	Status         = *diagnosis.Facts
	Transitions    = []fsm.Transition
)

//revive:enable:exported

// Machine is all that a daemon finds on its machine.
type Machine struct {
	Member      fsm.Member
	FloatingIPs []netip.Addr
	Spread      bool
	Heartbeat   time.Duration // as in the key timing
	// Provider is nil on a witness. Local, MaxPerInstance and SelfTestProvesWrite describe it, as in cluster.Config.
	Provider            assigner.Provider
	Local               bool
	MaxPerInstance      int
	SelfTestProvesWrite bool
	// Guard is nil unless the machine has keep_without_majority.
	Guard cluster.Guard
	// Interfaces is nil unless the machine has other_interfaces.
	Interfaces *fsm.Interfaces

	Disk *Disk
	// AwaitWrite takes as long as one write to the disk.
	AwaitWrite func()
	Transport  *raft.InmemTransport
	// Dial returns the daemon with this ID at address, as the private network would.
	Dial    func(ctx context.Context, id, address string) (Peer, error)
	Linked  func(id string) bool
	Connect func(ctx context.Context, address string) error
	// LosesReports says whether a report to the leader gets lost now.
	LosesReports func() bool

	Outside outside.Options
	Compare func(ctx context.Context, ip netip.Addr) placement.Round

	Boottime func() time.Duration
	Notify   func(Event)
	// Warnings, unless nil, returns what is wrong with the daemon outside of its node.
	Warnings func() []Finding
	// Faults is an *events.FaultRecord of this release, or nil. A daemon of the previous release ignores it.
	Faults any
	Log    hclog.Logger
}

// Disk is what outlives a daemon.
type Disk struct {
	Store     *raft.InmemStore
	Snapshots *raft.InmemSnapshotStore
}

// Peer is what the other members can ask of a daemon.
type Peer interface {
	Contact() Contact
	Confirm(ctx context.Context, q LostQuery) LostAnswer
	Receive(ctx context.Context, r Report) error
	Admit(ctx context.Context, c Contact) error
	IsMember(ctx context.Context, id string) (Membership, error)
	Do(ctx context.Context, r Request) (to string, err error)
	Holder(ctx context.Context, ip netip.Addr) (instance string, err error)
}

// Daemon is a running cluster.Node.
type Daemon interface {
	Peer
	// Run runs the daemon until Stop is called, or until it ends by itself. left says that it has left its cluster.
	Run() (left bool, err error)
	// Stop makes Run return. restart says that a new process follows at once.
	Stop(restart bool)

	Init(ctx context.Context) error
	Join(ctx context.Context, address string) error
	Leave(ctx context.Context) error
	Status() Status

	SetHealth(checks []Check, returning bool)
	SetBridge(b *Bridge)
	SetClientPorts(ports *ClientPorts)
	// StopWatching reloads the configuration with `outside: false`.
	StopWatching()
	PeerGone(id string)
}

// Start opens a daemon on m. There is one Start for each release.
type Start func(m Machine) (Daemon, error)
