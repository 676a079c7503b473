package placement

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// A pair is a cluster of two balancers in which only the standby has a Raft vote. The standby therefore has a quorum by itself
// when the holder fails, and a failure of the standby moves nothing. cluster/DESIGN.md describes the protocol.

// IsPair reports whether the cluster runs as a pair: two balancers with `pair: true`, of which only the standby votes.
func (v View) IsPair() bool { return v.asksForPair() && v.PairObstacle() == "" }

func (v View) asksForPair() bool {
	return slices.ContainsFunc(v.Members, func(candidate Candidate) bool { return candidate.Member.Pair })
}

// PairObstacle explains to the operator why the cluster cannot run in the two-node mode, in which only the standby votes,
// although a member asks for that with `pair: true`. It returns "" if the cluster runs in that mode, or if no member asks for it.
func (v View) PairObstacle() string {
	switch {
	case !v.asksForPair():
		return ""
	case v.Local:
		return "with this provider only the machine that gets the address can move it, so that machine must lead"
	case v.Spread:
		return "with spread, each balancer may have an address"
	case len(v.Members) == 1:
		return "there is no second member"
	case len(v.Members) > 2:
		return fmt.Sprintf("the cluster has %d members", len(v.Members))
	}
	for _, candidate := range v.Members {
		switch {
		case candidate.Member.Role == fsm.RoleWitness:
			return candidate.displayName() + " is a witness"
		case !candidate.Member.Pair:
			return candidate.displayName() + " does not have the key"
		}
	}
	return ""
}

// exemptFromVote marks the members that may hold an address without having a Raft vote. These are both members of a two-node
// cluster with `pair: true`, in which only the standby votes. When that mode ends, for example because a third member joins, the
// holder stays exempt until it has its vote back, so that the change does not move the address.
func (v *View) exemptFromVote() {
	voters := 0
	for _, candidate := range v.Members {
		voters += boolToInt(candidate.Voter)
	}
	pair := v.IsPair()
	for i, candidate := range v.Members {
		v.Members[i].needsNoVote = pair || (v.holdsAny(candidate) && (candidate.Member.Pair || voters == 1))
	}
}

// FindSilentHolder applies to a two-node cluster (`pair: true`), and looks for a holder whose machine has stopped answering the
// leader. It returns the holder's index in Members and an address that it holds. The index is -1 in any other kind of cluster, or
// if there is no such holder.
func (v View) FindSilentHolder() (member int, ip netip.Addr) {
	if !v.IsPair() {
		return -1, ip
	}
	for i, candidate := range v.Members {
		for _, addr := range v.Addresses {
			if addr.Holder == candidate.Member.ID && !candidate.Reachable && !candidate.Stopped {
				return i, addr.IP
			}
		}
	}
	return -1, ip
}

// hasJoined reports whether the member takes full part in the cluster: it has a Raft vote, or needs none because only the standby
// votes in a two-node cluster (`pair: true`). It is false for a node that is still joining, or that gave up its vote when it was
// shut down.
func (c Candidate) hasJoined() bool { return c.Voter || c.needsNoVote }

// PairLeader describes the state of the Raft leader of a two-node cluster (`pair: true`), in which only one member votes.
// ChooseVoter uses it to decide which member that should be.
type PairLeader struct {
	ID string
	// Holder is the ID of the member that should hold the first configured floating IP.
	Holder string
	// AtRest is true if every address is where it belongs, so that no move is pending.
	AtRest bool
	// Stops is true if the leader's daemon is about to exit.
	Stops bool
	// Stuck is true if an address is waiting for a request to the cloud that this leader cannot make.
	Stuck bool
}

// ChooseVoter returns the ID of the member of a two-node cluster (`pair: true`) that should have the only Raft vote, and
// therefore lead. self describes the current leader. The leader keeps the vote unless it has a reason to pass it on, such as
// holding the address or shutting down, and the other member is able to lead.
func (v View) ChooseVoter(self PairLeader) string {
	if partner := v.PartnerOf(self.ID); v.shouldPassVote(self, partner) {
		return partner.Member.ID
	}
	return self.ID
}

// shouldPassVote reports whether the leader of a two-node cluster (`pair: true`), described by self, should hand the only Raft
// vote, and with it the leadership, to the other member, partner.
func (v View) shouldPassVote(self PairLeader, partner Candidate) bool {
	if !partner.Reachable || !partner.CaughtUp {
		return false // The partner does not answer or lacks Raft log entries, so it could not lead.
	}
	holdsAtRest := self.AtRest && self.Holder == self.ID
	if !partner.canWrite() {
		if !holdsAtRest {
			return false // The partner could not make a request to the cloud if a move needed one.
		}
		// The other member cannot reach the cloud's API. Give it the only Raft vote anyway if it is merely waiting for a new
		// public address, as at AWS after a move: it will reach the API soon, and needs the vote in case the holder fails in the
		// meantime.
		return v.Verifier(partner.Member.ID) == self.ID && partner.Report.AwaitsAddress
	}
	leader, _ := v.findMember(self.ID)
	switch {
	case self.Stops:
		return true // The cluster would have no quorum if the only voter exited.
	case holdsAtRest:
		// The leader is the holder. Give the only Raft vote to the standby, so that the standby has a quorum when the holder
		// fails.
		return true
	case leader.canWrite():
		// Hand the only Raft vote to the other member only if an address is waiting for a request to the cloud that this leader
		// cannot make. Even then, keep the vote if that member's public network is broken, because it would probably not reach
		// the cloud either.
		return self.Stuck && !v.CutOff(partner.Member.ID)
	case self.Stuck:
		return true // A request to the cloud is pending, and only the partner can make it.
	case self.AtRest:
		// The leader is the standby, and cannot move addresses through the cloud's API. It keeps the only Raft vote if it is
		// merely unable to reach the API, because the API may be reachable again by the time the holder fails.
		return v.Verifier(self.ID) == ""
	}
	return false
}

// Verifier returns the ID of the member that asks the cloud where the addresses are on behalf of the leader id, or "" if the
// leader asks the cloud itself. Only the leader of a two-node cluster (`pair: true`) delegates this, when it cannot reach the
// cloud's API but the other member can.
func (v View) Verifier(id string) string {
	if !v.IsPair() {
		return ""
	}
	leader, _ := v.findMember(id)
	partner := v.PartnerOf(id)
	lacksOnlyCloud := leader.Report != nil && leader.Report.ClaimFault != "" && leader.Report.CanHold && !leader.Report.State.IsEnding()
	if !lacksOnlyCloud || !partner.Reachable || !partner.canWrite() {
		return ""
	}
	return partner.Member.ID
}

// PartnerOf returns the member of a two-node cluster whose ID is not id, or the zero Candidate if there is no other member.
func (v View) PartnerOf(id string) Candidate {
	for _, candidate := range v.Members {
		if candidate.Member.ID != id {
			return candidate
		}
	}
	return Candidate{}
}

// VoteStep is the leader's next action in moving the only Raft vote of a two-node cluster (`pair: true`) from one member to the
// other.
type VoteStep int

// The values of VoteStep. The only Raft vote of a two-node cluster moves to the other member in three steps: the old leader
// performs VoteGive and VoteHandOver, and then the new leader performs VoteTake.
const (
	VoteKeep     VoteStep = iota // do nothing: the leader is the only voter, and should remain so
	VoteGive                     // give the other member of the two-node cluster a Raft vote too
	VoteHandOver                 // transfer the Raft leadership to the other member of the two-node cluster
	VoteTake                     // remove the Raft vote of the two-node cluster's other member, so that only the leader votes
)

// NextVoteStep returns the next action for the leader of a two-node cluster in which only one member should have a Raft vote.
// passes is true if the other member should become that voter, and partnerVotes if the other member has a vote now. A leader
// never removes its own vote: if both members did so in turn, each could end up with a Raft log in which only the other member
// votes, and neither could be elected.
func NextVoteStep(passes, partnerVotes bool) VoteStep {
	switch {
	case passes && partnerVotes:
		return VoteHandOver
	case passes:
		return VoteGive
	case partnerVotes:
		return VoteTake
	}
	return VoteKeep
}
