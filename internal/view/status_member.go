package view

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// MemberState is the state of a member, with VRRP's name if VRRP has such a state.
type MemberState string

// The states of a member.
const (
	// StateMaster: the member holds an address, and the cloud has confirmed that.
	StateMaster MemberState = "MASTER"
	// StateClaiming: the member is to get an address, and the cloud has not confirmed that yet.
	StateClaiming MemberState = "CLAIMING"
	// StateBackup: the member can take over.
	StateBackup MemberState = "BACKUP"
	// StateFault: the member may not have the address, because a check fails.
	StateFault MemberState = "FAULT"
	// StateDrained: an operator has taken the member out of service, whether it holds an address or not.
	StateDrained MemberState = "DRAINED"
	// StateWitness: the member votes and never holds the address.
	StateWitness MemberState = "WITNESS"
	// StateUnreachable: the member does not answer.
	StateUnreachable MemberState = "UNREACHABLE"
)

// Member is one node of the cluster.
type Member struct {
	// ID is the name in the configuration, such as lb1.
	ID      string      `json:"id"`
	Address string      `json:"address"`
	Role    fsm.Role    `json:"role"`
	Voter   bool        `json:"voter"`
	State   MemberState `json:"state"`
	// Priority is the configured priority. EffectivePriority includes the weights of the checks, and is within 1..255.
	Priority          int  `json:"priority"`
	EffectivePriority int  `json:"effective_priority"`
	Eligible          bool `json:"eligible"`
	// Reason says why the member is not eligible. It is empty for an eligible member.
	Reason string `json:"reason"`
	// Drain is null while the member is in service.
	Drain        *Drain  `json:"drain"`
	Instance     string  `json:"instance"`
	Provider     string  `json:"provider,omitempty"` // the kind of provider in the member's configuration, such as hetzner
	Zone         string  `json:"zone,omitempty"`     // its availability zone, at AWS
	Version      string  `json:"version"`
	ConfigDigest string  `json:"config_digest"`
	Timing       string  `json:"timing,omitempty"` // raft's timers, as heartbeat/election/lease
	Checks       []Check `json:"checks"`
	// Process is the ID of the balancer's process that serves clients, or 0 if it is not known. A reload changes it.
	Process int `json:"process,omitempty"`
	// Bridge is null unless other balancers serve this member's clients.
	Bridge *Bridge `json:"bridge"`
	// UsesBridge says that the bridge on this member runs, and has been able to relay clients at some time.
	UsesBridge bool `json:"uses_bridge,omitempty"`
	// UnbridgedPorts are the clients' ports that no bridge can relay to this member, because its HAProxy cannot have
	// them at its private address.
	UnbridgedPorts []uint16 `json:"unbridged_ports,omitempty"`
	// CatchingUp is true from the member's return until it has a log entry that was written after its return. No other
	// member should stop in that time. Only the leader and the member itself know this value.
	CatchingUp bool `json:"catching_up"`
	// ClientsFail is true if clients get no answer from this member's balancer, or only errors, as far as is known.
	ClientsFail bool `json:"unserved,omitempty"`
	// PortFails says that a test of one of the clients' ports has failed on this member. If the member does not answer,
	// another member has made the test.
	PortFails bool `json:"port_fails,omitempty"`
	// MayListen is fsm.Service.MayListen of the member's last report.
	MayListen bool `json:"may_listen,omitempty"`
	// Lacks lists up to 8 backends and ports that clients use at a holder, and that are broken or shut at this member.
	Lacks []string `json:"lacks,omitempty"`
	// Excused lists up to 8 backends and ports that do not work at this member, and already did not work when an operator
	// transferred an address to it. Their failure does not move that address.
	Excused []string `json:"excused,omitempty"`
	// WatchesOutside is false with `outside: false`. PublicAddresses are the balancer's own addresses on
	// the clients' side, from which it probes the others.
	WatchesOutside  bool         `json:"watches_outside,omitempty"`
	PublicAddresses []netip.Addr `json:"public_addresses,omitempty"`
	// AwaitsAddress says that a move has just taken the member's public address, and with it its way to the cloud's API.
	AwaitsAddress bool `json:"awaits_public_address,omitempty"`
	// PubliclyReachable says whether clients would reach this balancer; it is missing if that is not known. PublicFault says
	// why they would not.
	PubliclyReachable *bool  `json:"publicly_reachable,omitempty"`
	PublicFault       string `json:"public_fault,omitempty"`
	// Interfaces names the interfaces that get floating IPs, if there are several. NoCarrier lists those of them that
	// have had no carrier for two seconds.
	Interfaces []string `json:"interfaces,omitempty"`
	NoCarrier  []string `json:"no_carrier,omitempty"`
	// Off is true if the member was shut down cleanly. Its State is UNREACHABLE. While it is a Voter, it counts for the
	// majority.
	Off bool `json:"off,omitempty"`
	// KeepsAddresses says that the member would keep its addresses without a majority: it has keep_without_majority, and a router
	// answers it.
	KeepsAddresses bool `json:"keeps_addresses,omitempty"`
	// Manual lists the floating IPs that an operator has added to the member's interface by hand.
	Manual []netip.Addr `json:"added_by_hand,omitempty"`
	// LacksAlerts says that the member has no target for alerts.
	LacksAlerts bool `json:"lacks_alerts,omitempty"`
}

// NewMember returns the status entry for m. last is the member's last report, or nil if it has none.
func NewMember(m fsm.Member, last *fsm.Report) Member {
	report := cmp.Or(last, &fsm.Report{})
	out := Member{
		ID: cmp.Or(m.Name, m.ID), Address: m.Address, Role: m.Role,
		Priority: m.Priority, EffectivePriority: cmp.Or(report.Priority, m.Priority),
		Instance: m.Instance, Provider: m.Provider, Zone: m.Zone, Version: m.Version, ConfigDigest: m.ConfigDigest,
		Timing: m.Timing, KeepsAddresses: m.KeepsAddresses, LacksAlerts: m.LacksAlerts, Checks: []Check{},
		Process: report.Process, AwaitsAddress: report.AwaitsAddress,
		Manual: report.Manual, Interfaces: report.Interfaces.ListNames(),
		MayListen: report.Service != nil && report.Service.MayListen,
	}
	if ports := report.ClientPorts; ports != nil {
		out.UnbridgedPorts = ports.Unbridged
	}
	if o := report.Outside; o != nil {
		out.WatchesOutside = true
		out.PublicAddresses, out.NoCarrier = o.Public, o.ListLostCarriers()
	}
	for _, c := range report.Checks {
		out.Checks = append(out.Checks, Check{
			Name: c.Name, OK: c.OK, Weight: c.Weight, Output: c.Output, Cause: c.Cause, Since: c.Since.UTC(),
			Missing: c.Missing, MoreMissing: max(c.MissingTotal-len(c.Missing), 0),
		})
	}
	return out
}

// CannotServe reports whether m is in a state in which it should hold no address, or its clients get errors.
func (m Member) CannotServe() bool {
	return m.ClientsFail || m.State == StateFault || m.State == StateUnreachable || m.State == StateDrained
}

// Bridge says who serves the clients of a member whose balancer is down.
type Bridge struct {
	// Target is the member that gets new connections. It is empty if no other balancer could, while the member's own
	// balancer serves again and has not passed its checks yet. Connections is how many are relayed now.
	Target      string `json:"target"`
	Connections int64  `json:"connections"`
}

// Drain is the drain of a member under maintenance.
type Drain struct {
	Since time.Time `json:"since"`
	// Until is when the drain ends by itself. If it is null, the drain lasts until an operator undrains the member.
	Until *time.Time `json:"until"`
}

// DrainEndsSoon reports whether a drain ends by itself within the time for which a command waits for a move. until is nil if the
// drain has no end.
func DrainEndsSoon(now time.Time, until *time.Time) bool {
	return until != nil && until.Sub(now) < SlowMoveThreshold
}

// Check is the last result of one health check.
type Check struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	// Weight is what the check now adds to the priority, -253..253.
	Weight int       `json:"weight"`
	Output string    `json:"output"`
	Since  time.Time `json:"since"`
	// Cause says in a word or two why a check of HAProxy fails or warns.
	Cause string `json:"cause,omitempty"`
	// Missing are backends of HAProxy that have had no working server for some seconds, at most 8. MoreMissing counts the rest.
	Missing     []string `json:"missing_backends,omitempty"`
	MoreMissing int      `json:"more_missing_backends,omitempty"`
}
