package diagnosis

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Facts is all that a node knows about its cluster. The view.Status within the embedded Diagnosis has the facts that
// are sent as JSON, and gets the findings. The other fields stay in this process.
type Facts struct {
	view.Diagnosis

	// Node is this node.
	Node fsm.Member
	// LeaderID and LeaderAddress are the raft ID and the address of the leader. Both are empty if no leader is known.
	LeaderID, LeaderAddress string
	// History has the past moves of the addresses, oldest first.
	History []fsm.Transition
	// Doubts say which symptoms have followed the addresses from holder to holder.
	Doubts []fsm.Doubt
	// Reason is why the first address is where it is; zero except at the leader.
	Reason fsm.Reason
	// MaxPerInstance is how many addresses of one family a machine can have; 0 means any number.
	MaxPerInstance int

	// Successors are the members that would get the first address if its holder failed now, best first; empty without a
	// leader. Rival and WhyFirst explain their order, as in placement.Succession.
	Successors []string
	Rival      string
	WhyFirst   fsm.Reason
	// HasFullStandby says that an eligible member is not a successor, because it has no room for the first address.
	HasFullStandby bool

	// CanPair says that the members would be a pair if both had `pair: true`.
	CanPair bool
	// HoldsAlone says that this node, the holder of a pair, has no leader, and that the cloud still names it as the
	// holder.
	HoldsAlone bool
	// HolderVotesFor is how long the holder of a pair has had a vote although both members answer; 0 except at the
	// leader.
	HolderVotesFor time.Duration

	// Awaited says what a node without a cluster waits for, if the node looks for its cluster by itself.
	Awaited string
	// BlockedByHolder says that this node would create the configured cluster, if another machine did not have one of
	// the addresses.
	BlockedByHolder bool
	// HasLeft says that this node has once left a cluster, or was removed from it. RejoinAt is the address of a member
	// of the cluster that was recovered without this node; "" if that is not why it has left.
	HasLeft  bool
	RejoinAt string

	MachineFacts

	members   map[string]*MemberFacts // by name
	addresses map[netip.Addr]*AddressFacts
	// firstFindings is an index of the Findings. It is replaced and never changed, so a clone may share it.
	firstFindings map[findingKey]view.Finding
}

// MachineFacts is what package survey finds out about this node's machine, if the node has lost contact with others.
type MachineFacts struct {
	// FailsNetworkTest says that this machine gets no connection to the cloud's API or, without a cloud, has no link.
	FailsNetworkTest bool
	// OpenPort is how to let the other members through the firewall of this machine. It is empty if no firewall is
	// known to run. FirewallIsNew says that no member has connected to this daemon since the firewall's rules were
	// changed.
	OpenPort      remedy.Advice
	FirewallIsNew bool
	// Recovery is what to type on this machine, a step on each line, if the majority is lost for good. It is empty if
	// that is unknown.
	Recovery remedy.Advice
	// AssignCommand is how to call `buoy assign` on this machine. It is empty if that is unknown, or is not for this
	// cloud.
	AssignCommand string
	// AddableIPs has this machine's interface for each address on an own network that buoy would take over or remove if
	// an operator added it there.
	AddableIPs map[netip.Addr]string
	// LacksHolderProgram says that the provider is command, and that this node has no program that prints the holder.
	LacksHolderProgram bool
}

// MemberFacts is what this node knows about a member, beyond its view.Member.
type MemberFacts struct {
	RaftID string
	// Report is the last report of the member, with all that it says about itself.
	Report fsm.Report
	// ReasonCode is the code of view.Member.Reason.
	ReasonCode fsm.Code
	// Silence says why the member has not answered this node. It is "" if the member's daemon has stopped, or if this
	// node has not probed it. Refuses says that the member's daemon runs, although it gives no answer.
	Silence string
	Refuses bool
	// Comparison is what this node knows about the clients of a holder that does not answer it. Only the standby of a
	// pair, and a node without a leader, have one.
	Comparison *placement.Comparison
	// Damped says that the member's faults have caused too many moves recently. That ends at DampedUntil.
	Damped      bool
	DampedUntil time.Time

	// faultByKernel says that the member's own kernel has found the PublicFault. losesProbesAt is the address and port
	// at which probes of the member get lost: see placement.Standing.Lossy.
	faultByKernel bool
	losesProbesAt string
	// relayFaults are the ports of other balancers that the member's bridge cannot use.
	relayFaults []fsm.RelayFault
	// hang is as in placement.Verdict, if the member is a holder.
	hang *fsm.Check
}

// AddressFacts is what this node knows about a floating IP, beyond its view.Address.
type AddressFacts struct {
	// Own is the state that this node has for this one address.
	Own view.MemberState
	// Verdict is placement's judgement of the holder's balancer.
	Verdict placement.Verdict
	// Unverifiable says that the provider cannot tell which machine has the address.
	Unverifiable bool
	// HeldByKeepalived says that keepalived has put the address on the holder's interface, and buoy has not claimed it.
	HeldByKeepalived bool
	// FormerMember is the name that the Instance had as a member, if the leader knows that the address is at a member
	// that was removed.
	FormerMember string
	// Error is why the holder could not be confirmed; "" if it was. ErrorCause is its cause, and ErrorAdvice its
	// remedy, if it has one. IsDeclined says that the cloud has answered, and declined the claim.
	Error       string
	ErrorCause  view.ErrorCause
	ErrorAdvice remedy.Advice
	IsDeclined  bool
	// MayHaveMoved says that the cloud has accepted a move of the address, and has then failed to say where the address
	// is.
	MayHaveMoved bool
	// ExternalChanges is how often this leader has recently claimed the address back. It is 0 unless something else
	// moves the address away so often that claims are delayed. ClaimAfter is when the delayed claim is due, or zero if
	// no claim waits.
	ExternalChanges int
	ClaimAfter      time.Time

	// lastHolder is what the Holder was before a hint has replaced it. It is nil if no hint has.
	lastHolder *string
	// reach says whether the clients of the address reach the balancers.
	reach placement.Reach
	// refused is as in placement.Address.
	refused map[string]time.Time
}

// OfMember returns the facts about the member with this name. They are zero if there is no such member.
func (s *Facts) OfMember(name string) MemberFacts { return readEntry(s.members, name) }

// OfAddress returns the facts about a floating IP.
func (s *Facts) OfAddress(ip netip.Addr) AddressFacts { return readEntry(s.addresses, ip) }

// EditMember returns the facts about the member with this name, for the caller to change.
func (s *Facts) EditMember(name string) *MemberFacts { return editEntry(&s.members, name) }

// EditAddress returns the facts about a floating IP, for the caller to change.
func (s *Facts) EditAddress(ip netip.Addr) *AddressFacts { return editEntry(&s.addresses, ip) }

// AddMember adds m to the Members, and returns its entry there. report is its last report, or nil if it has none. The
// result is valid until the next member is added.
func (s *Facts) AddMember(m fsm.Member, report *fsm.Report) *view.Member {
	s.Members = append(s.Members, view.NewMember(m, report))
	added := &s.Members[len(s.Members)-1]
	*s.EditMember(added.ID) = MemberFacts{RaftID: m.ID, Report: *cmp.Or(report, &fsm.Report{})}
	return added
}

// AddBridge adds the state of the bridge on the machine of m, which is one of the Members. bridge is nil if none runs.
func (s *Facts) AddBridge(m *view.Member, bridge *fsm.Bridge) {
	if bridge == nil {
		return
	}
	m.UsesBridge = bridge.HasWorked
	s.EditMember(m.ID).relayFaults = bridge.Faults
	if bridge.Serving && s.OfMember(m.ID).Report.Bridged { // The report comes at once, and bridge with the next probe.
		m.Bridge = &view.Bridge{Target: bridge.Target, Connections: bridge.Connections}
	}
}

// Leads reports whether this node is the leader.
func (s *Facts) Leads() bool { return s.LeaderID == s.Node.ID && s.Raft.State == "Leader" }

// Clone returns a copy of s whose lists and facts the caller may change.
func (s *Facts) Clone() *Facts {
	clone := *s
	clone.Members, clone.Addresses = slices.Clone(s.Members), slices.Clone(s.Addresses)
	clone.Problems, clone.Findings = slices.Clone(s.Problems), slices.Clone(s.Findings)
	clone.members, clone.addresses = cloneEntries(s.members), cloneEntries(s.addresses)
	return &clone
}

// MarshalJSON encodes only the view.Status, because a program that embeds a node may encode the result of Node.Status.
func (s *Facts) MarshalJSON() ([]byte, error) { return json.Marshal(s.Status) }

func readEntry[K comparable, V any](entries map[K]*V, key K) (value V) {
	if entry := entries[key]; entry != nil {
		return *entry
	}
	return value
}

func editEntry[K comparable, V any](entries *map[K]*V, key K) *V {
	if *entries == nil {
		*entries = map[K]*V{}
	}
	if (*entries)[key] == nil {
		(*entries)[key] = new(V)
	}
	return (*entries)[key]
}

func cloneEntries[K comparable, V any](entries map[K]*V) map[K]*V {
	clone := make(map[K]*V, len(entries))
	for key, entry := range entries {
		clone[key] = new(*entry)
	}
	return clone
}
