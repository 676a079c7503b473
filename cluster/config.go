package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/cluster/events"
	"github.com/buoy-lb/buoy/cluster/membership"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// The defaults of a Config are those of the daemon's configuration, but the timers are those of `timing: lan`.
const (
	defaultHeartbeat      = 300 * time.Millisecond
	defaultVerifyInterval = 30 * time.Second
)

// Timing is raft's three timers.
type Timing = election.Timing

// Peers sends requests to the other members. Every call is bounded by its context and by a deadline of its own. The id may be
// empty if the caller does not know it yet. The package comment lists what an implementation must do, and how the receiving side
// answers.
type Peers interface {
	membership.Peers
	// Forward sends a report to the leader.
	Forward(ctx context.Context, id, address string, r fsm.Report) error
	// Confirm asks another member whether it also finds a third member lost.
	Confirm(ctx context.Context, id, address string, q fsm.LostQuery) (fsm.LostAnswer, error)
	// Holder asks another member to ask the cloud which instance has ip.
	Holder(ctx context.Context, id, address string, ip netip.Addr) (instance string, err error)
}

// Claimer points floating IPs at members; an [assigner.Claimer] is one. The [assigner.Class] of its errors says what
// they mean for this node.
type Claimer interface {
	// Ensure verifies who has the address, and moves it if necessary. A nil error means that the cloud has confirmed the
	// address at its target, unless the Outcome is Unverified.
	Ensure(ctx context.Context, r assigner.Request) (assigner.Outcome, error)
	// Holder returns who has ip. It writes nothing.
	Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error)
	// SelfTest checks, without writing, that Ensure would work for ips. If it would for some of them only, the error is
	// [assigner.ErrPartial].
	SelfTest(ctx context.Context, ips ...netip.Addr) error
	// Hint returns the addresses that this machine seems to have, or errors.ErrUnsupported. The answer may be late or
	// wrong.
	Hint(ctx context.Context) ([]netip.Addr, error)
	// Release removes ips from this machine if they were claimed in epoch or earlier, or at any time if epoch is 0. It
	// does nothing if the machine does not carry the addresses itself.
	Release(ctx context.Context, epoch uint64, ips ...netip.Addr) error
}

// Config configures a Node. Every node needs Dir, Transport and Member.Address. A balancer also needs Claimer, FloatingIPs and
// Member.Instance. If one of those three is missing, the node still opens and takes part in elections, and logs a warning that
// names the field. The other fields may be left out.
type Config struct {
	// Cluster is the name of the cluster, which must be the same on all members. It may be empty on all of them.
	Cluster string
	// Member is this node. SetPolicy can change its policy later. ID and Name default to those of Dir, and a Priority of 0 ranks
	// lowest. Role defaults to a balancer, or to a witness if both Claimer and FloatingIPs are left out too.
	Member fsm.Member
	Dir    *datadir.Dir
	// Timing should be the same on all members, and must be with Local. Heartbeat defaults to 300 ms, Election to Heartbeat, and
	// Lease to half of Heartbeat.
	Timing Timing
	// Transport makes the raft transport: peernet.Transport, or one in memory.
	Transport func(raft.ServerAddressProvider) peernet.RaftTransport
	// Peers may be nil only in a cluster of one node.
	Peers Peers
	// Linked reports whether any raft stream from the member id to this node is open. If it is nil, a member whose process has
	// ended is treated like a lost machine.
	Linked func(id string) bool
	// Claimer is nil on a witness.
	Claimer Claimer
	// Guard lets this machine keep its addresses without a majority. If it is nil, they are released when the node's
	// term as leader ends.
	Guard Guard
	// Manual lets this node take over or remove an address that an operator has added by hand. It may be nil.
	Manual ManualAddresses
	// Interfaces is nil unless this machine has the floating IPs on several network interfaces. It must not change.
	Interfaces *fsm.Interfaces
	// PollRenewal reports whether the Claimer has got a new token since the last call. It may be nil.
	PollRenewal func() bool
	// SelfTestProvesWrite says that the Claimer's self-test proves the right to write, which verifying an address does not.
	SelfTestProvesWrite bool
	// MoveTakesPublicAddress says that a former holder has no public address for some minutes, and so perhaps no way to the API.
	MoveTakesPublicAddress bool
	// FloatingIPs may be empty on a witness.
	FloatingIPs []netip.Addr
	// Local means that only the machine that gets an address can move it there, so it must lead.
	Local bool
	// Spread distributes the addresses over the balancers; otherwise they move together. MaxPerInstance is how many
	// addresses of one family a machine can have; 0 means any number.
	Spread         bool
	MaxPerInstance int
	// Seeds are the addresses at which a node without a cluster looks for a cluster; they may include its own address. If
	// Expect is not 0, that many nodes, including this node, form a new cluster.
	Seeds  []string
	Expect int
	// Ports are the ports that clients use. Connect tests whether a connection to host:port would be accepted. If Connect is
	// nil, no port is probed.
	Ports   []uint16
	Connect func(ctx context.Context, address string) error
	// Outside configures the probes that tell whether clients reach the balancers. If it is nil, there are no such probes.
	Outside *outside.Options
	// Compare is used by the standby of a pair. If it is nil, a silent holder keeps the address. PrepareComparison is called before
	// each round with a healthy holder, and may be nil.
	Compare           Comparer
	PrepareComparison func(ctx context.Context, ip netip.Addr, ports []uint16)
	// VerifyInterval is how often a leader asks the cloud who has the addresses. It defaults to 30 s.
	VerifyInterval time.Duration
	// Notify, if not nil, gets each event once, in order. It is called on the loop and must not block.
	Notify func(fsm.Event)
	// Faults gets the faults that this node sees. It may be nil.
	Faults *events.FaultRecord
	// Warnings returns the findings about this node that the status of every member shows. It may be nil.
	Warnings func() []view.Finding
	// Logger may be nil; the node then logs nothing.
	Logger hclog.Logger
	// Boottime replaces CLOCK_BOOTTIME in tests; nil for the real clock.
	Boottime func() time.Duration
}

// applyDefaults fills in the fields that are missing and have a default.
func (c *Config) applyDefaults() {
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Warnings == nil {
		c.Warnings = func() []view.Finding { return nil }
	}
	if c.Boottime == nil {
		c.Boottime = clock.Boottime
	}
	if c.Linked == nil {
		c.Linked = func(string) bool { return true }
	}
	if c.Peers == nil {
		c.Peers = noPeers{}
	}
	if c.Dir != nil {
		c.Member.ID = cmp.Or(c.Member.ID, c.Dir.ServerID())
		c.Member.Name = cmp.Or(c.Member.Name, c.Dir.Name)
	}
	if c.Member.Role != fsm.RoleWitness {
		c.warnOfMissingFields()
	}
	if c.Member.Role == "" && c.onlyElects() {
		c.Member.Role = fsm.RoleWitness
	}
	c.Member.Role = cmp.Or(c.Member.Role, fsm.RoleBalancer)
	c.Timing.Heartbeat = cmp.Or(c.Timing.Heartbeat, defaultHeartbeat)
	c.Timing.Election = cmp.Or(c.Timing.Election, c.Timing.Heartbeat)
	c.Timing.Lease = cmp.Or(c.Timing.Lease, c.Timing.Heartbeat/2)
	c.VerifyInterval = cmp.Or(c.VerifyInterval, defaultVerifyInterval)
}

// onlyElects reports whether the node takes part in elections without managing any address.
func (c *Config) onlyElects() bool { return c.Claimer == nil && len(c.FloatingIPs) == 0 }

// warnOfMissingFields logs a warning for each field that a balancer needs and that c lacks.
func (c *Config) warnOfMissingFields() {
	warn := func(field, consequence, advice string) {
		c.Logger.Warn(consequence, "error", newMissingFieldError(field, advice))
	}
	const neverClaims = "this node will never claim an address"
	if c.Claimer == nil {
		warn("Claimer", neverClaims, "use assigner.New, or set Member.Role to fsm.RoleWitness")
	}
	if len(c.FloatingIPs) == 0 {
		warn("FloatingIPs", neverClaims, "list the addresses to manage, or set Member.Role to fsm.RoleWitness")
	}
	if c.Member.Instance == "" && !c.onlyElects() {
		warn("Member.Instance", "this node must become the leader to get an address, so failovers take longer", "set it to the result of the provider's Self")
	}
}

// validate returns an error that names the first field with which the node could not work. Call applyDefaults first.
func (c *Config) validate() error {
	switch {
	case c.Dir == nil:
		return newMissingFieldError("Dir", "use datadir.Open or datadir.Memory")
	case c.Transport == nil:
		return newMissingFieldError("Transport", "use peernet.Transport")
	case c.Member.Address == "":
		return newMissingFieldError("Member.Address", "set it to the host:port at which the other members reach this node")
	case c.Peers == (noPeers{}) && len(c.Seeds) > 0:
		return errNoPeers
	case c.Outside != nil && c.Outside.Settings.Enabled && c.Outside.Network == nil:
		return newMissingFieldError("Outside.Network", "use outside.OpenLinux, or leave Outside nil")
	case c.Member.Role != fsm.RoleBalancer && c.Member.Role != fsm.RoleWitness:
		return fmt.Errorf("cluster.Config.Member.Role is %q: use fsm.RoleBalancer or fsm.RoleWitness", c.Member.Role)
	}
	return nil
}

func newMissingFieldError(field, advice string) error {
	return fmt.Errorf("cluster.Config.%s is missing: %s", field, advice)
}

var errNoPeers = newMissingFieldError("Peers", "a cluster of more than one node needs it; see the package comment")

// noPeers is the default of Config.Peers. Each of its requests fails with errNoPeers.
type noPeers struct{}

// Probe implements Peers.
func (noPeers) Probe(context.Context, string, string) (fsm.Contact, error) {
	return fsm.Contact{}, errNoPeers
}

// Join implements Peers.
func (noPeers) Join(context.Context, string, string, fsm.Contact) error { return errNoPeers }

// Do implements Peers.
func (noPeers) Do(context.Context, string, string, fsm.Request) (string, error) {
	return "", errNoPeers
}

// IsMember implements Peers.
func (noPeers) IsMember(context.Context, string, string) (fsm.Membership, error) {
	return fsm.Membership{}, errNoPeers
}

// Forward implements Peers.
func (noPeers) Forward(context.Context, string, string, fsm.Report) error { return errNoPeers }

// Confirm implements Peers.
func (noPeers) Confirm(context.Context, string, string, fsm.LostQuery) (fsm.LostAnswer, error) {
	return fsm.LostAnswer{}, errNoPeers
}

// Holder implements Peers.
func (noPeers) Holder(context.Context, string, string, netip.Addr) (string, error) {
	return "", errNoPeers
}
