package fsm

import (
	"net/netip"
	"time"
)

// VRRP is the state of a node as VRRP's notifications name it.
type VRRP string

// The states for which hooks run.
const (
	// VRRPMaster: the node holds an address, and the cloud has confirmed it.
	VRRPMaster VRRP = "MASTER"
	// VRRPBackup: the node is healthy and holds no address. Drained nodes and witnesses are included.
	VRRPBackup VRRP = "BACKUP"
	// VRRPFault: the node is not healthy, or has known no leader for 3 s.
	VRRPFault VRRP = "FAULT"
	// VRRPStop: the daemon is shutting down.
	VRRPStop VRRP = "STOP"
)

// EventKind is the subject of an Event.
type EventKind string

// The kinds of events. All kinds except EventRole and EventMoved are problems.
const (
	// EventRole: the node's state has changed from Was to State, because of Reason.
	EventRole EventKind = "role"
	// EventMoved: this node has taken over the address Subject from From, which is empty if the address
	// had no holder, because of Reason.
	EventMoved EventKind = "moved"
	// EventUnconfirmed: the cloud does not confirm the holder of the address Subject.
	EventUnconfirmed EventKind = "unconfirmed"
	// EventExternalChange: another client keeps moving the address Subject away.
	EventExternalChange EventKind = "contested"
	// EventNoneEligible: no member is eligible.
	EventNoneEligible EventKind = "nobody_eligible"
	// EventClientsGetErrors: clients of the address Subject get errors, because no server works behind its holder, or behind a
	// backend that they use.
	EventClientsGetErrors EventKind = "unserved"
	// EventClientsCutOff: the clients of the address Subject do not reach its holder.
	EventClientsCutOff EventKind = "clients_cut_off"
	// EventUnreachable: the member Subject does not answer.
	EventUnreachable EventKind = "unreachable"
	// EventBridged: the balancer of the member Subject is down, and others serve its clients through the bridge.
	EventBridged EventKind = "bridged"
	// EventDisk: the disk of the member Subject is full.
	EventDisk EventKind = "disk"
	// EventClock: the clock of the member Subject is wrong.
	EventClock EventKind = "clock"
	// EventDNS: the member Subject resolves no names.
	EventDNS EventKind = "dns"
	// EventCertificate: clients of the member Subject get a certificate that has expired, or will expire soon.
	EventCertificate EventKind = "certificate"
	// EventHAProxyConfig: haproxy.cfg on the member Subject no longer fits its buoy.yaml.
	EventHAProxyConfig EventKind = "haproxy_cfg"
	// EventBridgeBroken: the bridge of the member Subject does not run, or other bridges cannot use that member.
	EventBridgeBroken EventKind = "bridge_broken"
	// EventNextStart: the member Subject would not come back as it is after a restart or a boot.
	EventNextStart EventKind = "next_start"
	// EventAddressMissing: the member Subject lacks the local address at which clients arrive.
	EventAddressMissing EventKind = "address_missing"
	// EventFinding: the status has a finding for which there is no other kind. Subject is its member, and is empty
	// if the finding is about the cluster or its addresses. On an own network, a node without a leader reports the finding
	// no_leader about itself while it knows of no machine that has the address. From is then the last holder.
	EventFinding EventKind = "finding"
)

// Phase is the phase of a problem; it is empty in other events.
type Phase string

// The phases of a problem. Only the leader reports problems. Its problems lapse when it loses the leadership, and the new
// leader reports the problems that remain.
const (
	PhaseBegan  Phase = "began"
	PhaseOver   Phase = "over"
	PhaseLapsed Phase = "lapsed"
	// PhaseHidden: another problem explains this one, or keeps the leader from seeing it. Any other phase may follow.
	PhaseHidden Phase = "hidden"
)

// Event is a change at one node, for hooks, alerts and metrics. It is not replicated.
type Event struct {
	Kind    EventKind
	Phase   Phase
	Subject string
	From    string
	Reason  string
	At      time.Time
	// Code is the cause of an EventMoved, a key of Moves; Stages is how long the move took.
	Code   Code
	Stages Stages
	// Outage is for how long clients had been affected when an EventMoved ended. It is 0 if they are not known to have
	// been.
	Outage time.Duration
	// IsRepeatedTrial says of an EventMoved that its cause has already followed the address at an earlier move.
	IsRepeatedTrial bool
	// MayBeOlder says that a problem may have begun long before At, because this node could not see it until then.
	MayBeOlder bool
	// Finding is the code of the finding in an EventFinding.
	Finding string
	// Address is the floating IP of an EventFinding, if that finding has an alert for each address.
	Address netip.Addr

	// State is the node's state, empty before the first EventRole. Was is the previous state.
	State, Was VRRP
	// IP is the address to which State applies if the addresses are spread, because a node may then hold one address and be
	// the backup for another. The zero Addr means all addresses.
	IP   netip.Addr
	Term uint64
	// Leader is the leader's name, empty if none is known.
	Leader string
	// Priority is this node's effective priority, 1..255.
	Priority int
	// Pair says that the cluster is a pair.
	Pair bool
}
