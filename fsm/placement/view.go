package placement

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Candidate is the current state of one cluster member, as input to Decide. Despite the name, every member has one,
// including the holder and members that only vote (witnesses).
type Candidate struct {
	Member fsm.Member
	// Report is the latest health report since the member's daemon started, or nil if there is none yet.
	Report *fsm.Report
	// Voter is true if the member has a Raft vote. It is false for a node that is still joining, for a member that is
	// switched off, and for the holder in a two-node cluster, where only the standby votes.
	Voter bool
	// Reachable is true if the member has recently answered the leader, and for the leader itself. Whether clients can
	// reach the member is a separate question (see Reach).
	Reachable bool
	// Stopped is true if the member's daemon does not answer although its machine does,
	// so its balancer may still be serving.
	Stopped bool
	// PortsClosed is true if the member's daemon is not running, and its machine also refuses connections on
	// the client ports.
	PortsClosed bool
	// PortsSilent is true if the member's daemon is not running, and its client ports have ceased to accept the
	// leader's connections, even if they do not refuse them.
	PortsSilent bool
	// CaughtUp is true if the member's Raft log is recent enough for it to become leader.
	CaughtUp bool
	// Drained is true if an operator has taken the member out of service with `buoy drain`.
	Drained bool
	// DrainEndsSoon is true if that drain ends by itself so soon that an operator's command should wait for it.
	DrainEndsSoon bool
	// LostAt is when a majority of the members agreed that this member had stopped answering. It is zero if there is no
	// such agreement.
	LostAt time.Time
	// InFaultSince is when a holder entered the FAULT state, possibly before the current leader was elected. It is zero
	// if the member is not in FAULT.
	InFaultSince time.Time
	// DiskFaultSince is when the Raft log came to say that a holder cannot write to its disk, or the present time as
	// long as only its Report says so. It is zero if the disk works.
	DiskFaultSince time.Time
	// Faults lists the times of the recent failovers that this member's faults have caused, oldest first
	// (fsm.State.Faults). A stopped daemon is not such a fault. The times determine whether the member is damped.
	Faults []time.Time
	// Excuse lists the faults that the member already had when an operator transferred an address to it. The operator
	// has accepted these faults, so they do not move the address away again.
	Excuse fsm.Excuse

	// Decide fills in the remaining fields; callers leave them zero.

	// Comparison is set for the holder in a two-node cluster once it has stopped answering the standby. It sums up the
	// requests that the standby sends to both HAProxies, to find out whether the holder still serves clients.
	Comparison Comparison
	// needsNoVote is true if the member may hold an address without having a Raft vote. That is so in a two-node
	// cluster, where only the standby votes.
	needsNoVote bool
	// eligibilitySince is when the member last became eligible to hold an address or, if it is ineligible now, when it
	// became ineligible. preempt_delay is measured from this time, and so are the delays that give a failed holder time
	// to recover, such as restart_grace.
	eligibilitySince time.Time
	// carriersSince is when the member last lacked the carrier of one of its fsm.Interfaces, or zero. That does not
	// make it ineligible, but preempt_delay is measured from this time too, because spanning tree may still block the
	// port.
	carriersSince time.Time
	// hangWait is set while the holder's balancer hangs but is still treated as healthy. It contains the time at which
	// the hang will cause a failover, and the reason for waiting.
	hangWait *wait
	// hungCheck is the health check that is timing out while the holder's hang is tolerated (hangWait is set).
	hungCheck *fsm.Check
	// hungAt is when the holder's balancer began to hang. It is zero if the member is not a holder or does not hang.
	hungAt time.Time
	// extraExpiredCertificates is how many more expired certificates the member serves than the member with the fewest.
	// It is 0 if the member does not report their number.
	extraExpiredCertificates int
	// missingPorts lists the ports that the member's balancer lacks, although a holder has served clients there.
	missingPorts []uint16
}

// Address is the current state and recent history of one floating IP, as input to Decide. LoggedAddresses builds it.
type Address struct {
	IP netip.Addr
	// Holder is the ID of the member that holds the address or, during a move, of the member that is receiving it. It
	// is "" if no member holds the address.
	Holder string
	// Moving is true while the address is being moved to Holder, and the cloud has not yet confirmed the move.
	Moving bool
	// From is the ID of the last holder that the cloud has confirmed. During a move, that is the member which the
	// address leaves.
	From string
	// Ordered is the ID of the target of a move that a leader has recorded in the Raft log, but that the cloud has not
	// accepted yet. It is "" if there is no such move. That target has already waited for its preempt_delay, and does
	// not wait again.
	Ordered string
	// Pinned is the ID of the member to which an operator has transferred the address, or "". While that member holds
	// the address, it is preempted only if a failing health check has lowered its priority. The address still fails
	// over, and still moves away if the member fails its clients.
	Pinned string
	// Refused lists the members to which the cloud has recently refused to assign the address. It maps each member's ID
	// to the time at which the refusal is forgotten.
	Refused map[string]time.Time
	// Unverified is true until the cloud has told the current leader where the address is.
	Unverified bool
	// Away is true if the address has drifted: the cloud reports that it is not assigned to Holder.
	Away bool
	// Vacant is true if the address is on an own network, and its holder has to claim it again to have it. There a
	// claim ends with the holder's leadership. Vacant is never true in a cloud, or with the provider command.
	Vacant bool
	// WasElsewhere is true if the holder leads, and has last seen the address on another machine, or has been restarted
	// during a pause and has not had the address since.
	WasElsewhere bool
	// FoundAt is the ID of the member to which the cloud has assigned the address, if that is not Holder. It is "" if
	// the address is on Holder, unassigned, or on a machine outside the cluster.
	FoundAt string
	// Flaps lists the times of the recent moves that came after an earlier failover of the address, oldest first
	// (fsm.Flaps). Too many of them delay the next failover.
	Flaps []time.Time
	// Trials contains, for each kind of trouble on a holder (a hang, failing probes, backends that are down), the last
	// move that it caused. Decide uses it to recognize that the same trouble recurs on the new holder, so that the move
	// did not help. An operator's transfer clears it.
	Trials map[fsm.Symptom]fsm.Transition
	// CutOffAt maps a member's name to the time at which the address left that member because clients could not reach
	// it there. An entry is removed when the address returns to the member, and by an operator's transfer.
	CutOffAt map[string]time.Time
	// SilentAt maps a member's name to the time at which the address left that member because the floating IP did not
	// answer there, although the machine had no known fault. Once the member no longer has the floating IP, probes
	// cannot show whether it would answer there again.
	SilentAt map[string]time.Time
	// LastMove is the time and the cause of the move that brought the address to Holder (fsm.State.LastMove).
	LastMove fsm.LastMove
	// Reach describes whether clients can reach the address on its holder, and whether they could on the other
	// balancers. Decide fills it in.
	Reach Reach
}

// View is the input of Decide: the state of the cluster as one member sees it. It combines the Raft log with what the
// member has observed itself, such as which members answer the leader's polls.
type View struct {
	// Self is the ID of the member that built this View. Leader is the ID of the Raft leader, or "" if that member
	// knows of none.
	Self, Leader string

	Members []Candidate // all members, including witnesses, in any order
	// Addresses lists the floating IPs in the order of the configuration. The first is the primary address. Unless
	// Spread is set, the others are secondary addresses, which are kept on the same member as the primary address.
	Addresses []Address
	// Spread is true if the addresses are distributed over the balancers instead of being kept together.
	Spread bool
	// Local is true if a machine can move an address only to itself, as with the layer2 provider,
	// which uses no cloud API.
	Local bool
	// MaxPerInstance is the cloud's limit on floating IPs per machine and address family. 0 means no limit.
	MaxPerInstance int
	// Paused is true if an operator has forbidden all moves with `buoy pause`.
	Paused bool
	// Demand is the Raft log's list of the backends that clients have used in the last day, with their traffic.
	// Balancers are compared on these backends only.
	Demand fsm.Demand
	// Doubts contains the Raft log's records of trouble on the holders: a hang, failing probes or failing backends.
	// Each notes since when the holder of an address has had that trouble, and how often it has recurred on the new
	// holder after a move.
	Doubts []fsm.Doubt
	// Proofs contains the Raft log's records of which probes have worked before. A failing probe indicates a fault only
	// if it has worked before, because otherwise a firewall may always have blocked it.
	Proofs []fsm.Proof
	// Since is when this node became the leader.
	Since time.Time
	// Round is used in a two-node cluster whose holder no longer answers the standby. It contains the results of the
	// latest requests that the standby has sent to both HAProxies, to find out which serves better. It is nil unless
	// new results have arrived since the previous call of Decide.
	Round *Round
	// Memory must be copied from this leader's previous Decision. It is zero for the first call.
	Memory Memory

	// expectedBinds is the next value of Demand.Binds. Decide fills it in.
	expectedBinds fsm.ExpectedBinds
	// certificatesDiffer is true if some member's TLS certificate is in a worse state than that of an eligible member.
	// Decide fills it in.
	certificatesDiffer bool
}

func (v View) findMember(id string) (Candidate, bool) {
	for _, candidate := range v.Members {
		if candidate.Member.ID == id && id != "" {
			return candidate, true
		}
	}
	return Candidate{}, false
}

// holdsAny reports whether candidate holds an address, or is receiving one.
func (v View) holdsAny(candidate Candidate) bool {
	return slices.ContainsFunc(v.Addresses, func(addr Address) bool { return addr.Holder == candidate.Member.ID })
}

// Placement is the decision for one floating IP: the member that should hold it, and the reason.
type Placement struct {
	IP netip.Addr
	// Member is the ID of the member that should hold the address. It is the current holder if the address should stay.
	Member string
	// Leave is true if the address must be left alone: the leader sends no change to the cloud, even if the cloud has
	// the address assigned to a machine other than its holder.
	Leave  bool
	Reason fsm.Reason
	// Until is when the wait that Reason describes will end, for display to operators. It is zero if there is no wait,
	// or if its end is not known.
	Until time.Time
	// Next is when the caller should call Decide again even if the View has not changed, because a timer expires then.
	// It is zero if no timer is running.
	Next time.Time
	// Stranded is true if the address stays although some or all of its clients are not served. A balancer that could
	// serve them may be out of contact with this leader. If another member is in contact with such a balancer, the
	// leader hands the Raft leadership to that member, which can then move the address.
	Stranded bool
}
