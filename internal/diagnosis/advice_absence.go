package diagnosis

import (
	"slices"

	"github.com/buoy-lb/buoy/internal/view"
)

// This file adds to the warning about a missing member what would now take the site down: the loss of the holder or, on
// an own network, any restart.

// addCostOfAbsence returns f, the warning about a missing voter, with a sentence on what its absence costs, if any.
func (s *Facts) addCostOfAbsence(f view.Finding) view.Finding {
	until := "Until it is back"
	if len(s.listMissingVoters()) > 1 {
		until = "Until one of the missing members is back"
	}
	const restartDrops = "a restart of any other member leaves the address on no machine"
	if s.wouldRestartDropAddress() {
		next, keeps := s.findKeepingSuccessor()
		if !keeps {
			return f.AddSentence("%s, %s", until, restartDrops) // That includes the loss of the holder.
		}
		const format = "%s, %s, except a restart of %s, which first hands it to %s"
		f, until = f.AddSentence(format, until, restartDrops, s.Raft.Leader, next.ID), "Also"
	}
	if s.wouldLossOfHolderLast() {
		return f.AddSentence("%s, %s", until, s.describeLossOfHolder())
	}
	return f
}

// wouldRestartDropAddress reports whether this leader would lose its majority if another member restarted, and the
// address with it.
func (s *Facts) wouldRestartDropAddress() bool {
	if !s.OnOwnNetwork() || !s.Leads() || s.Raft.Tolerates > 0 || len(s.Addresses) == 0 {
		return false
	}
	// Beyond three voters, members that are shut down give up their votes, as long as an odd number remains.
	hasStoppedVoter := slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Voter && m.Off })
	if s.Raft.Voters > 3 && (s.Raft.Voters%2 == 0 || hasStoppedVoter) {
		return false
	}
	leader, _ := s.Own()
	ip := s.Addresses[0]
	holder, _ := s.Member(ip.Holder)
	switch {
	case leader.KeepsAddresses, isKeptAt(ip, holder):
		return false
	case s.Paused != nil:
		isHeldByBuoy := ip.VerifiedAt != nil && !s.OfAddress(ip.IP).HeldByKeepalived
		return holder.ID == leader.ID && isHeldByBuoy // Otherwise buoy does not have the address.
	case holder.ID == leader.ID:
		return true
	}
	// The alert is written before a failover has ended, so the member that is about to claim the address counts.
	if slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Eligible }) {
		return slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Eligible && !m.KeepsAddresses })
	}
	claimsAgain := holder.ID != "" && holder.State != view.StateUnreachable && holder.Drain == nil
	return claimsAgain && !holder.KeepsAddresses // Otherwise the address is on no machine already.
}

// findKeepingSuccessor returns the member to which the leader would hand the address before its own restart, if that
// member then keeps it.
func (s *Facts) findKeepingSuccessor() (view.Member, bool) {
	if s.Next == nil || s.Paused != nil || s.Addresses[0].Holder != s.Raft.Leader {
		return view.Member{}, false
	}
	next, _ := s.Member(s.Next.ID)
	return next, next.KeepsAddresses
}

// wouldLossOfHolderLast reports whether this leader would lose its majority with the holder's machine. It is false
// where other words say that nothing takes over: in a pair, during a pause, and if no member can have the address.
func (s *Facts) wouldLossOfHolderLast() bool {
	if !s.Leads() || s.Raft.Tolerates > 0 || len(s.Addresses) == 0 || s.Pair || s.Paused != nil {
		return false
	}
	stopped := slices.DeleteFunc(s.listMissingVoters(), func(m view.Member) bool { return !m.Off })
	if s.Raft.Voters > 3 && len(stopped) > s.Raft.Voters%2 {
		return false // The stopped members are about to give up their votes.
	}
	return slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Eligible })
}

// describeLossOfHolder returns the words for wouldLossOfHolderLast.
func (s *Facts) describeLossOfHolder() string {
	text := "no machine takes over if the holder fails"
	if slices.ContainsFunc(s.listMissingVoters(), s.Holds) { // The alert may be written before a failover has ended.
		text = "no machine takes over if the next holder fails"
	}
	if s.Next != nil { // A fault that leaves the holder's daemon running still causes a failover.
		text += " completely, as in a power cut"
	}
	return text
}
