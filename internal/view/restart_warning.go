package view

import (
	"fmt"
	"slices"
)

// This file adds to the warning about a missing member that, on an own network, the next restart would take the site down.

// wouldRestartDropAddress reports whether this leader would lose its majority if another member restarted, and the address with it.
func (s Status) wouldRestartDropAddress() bool {
	if !s.OnOwnNetwork() || !s.Leads() || s.Raft.Tolerates > 0 || len(s.Addresses) == 0 {
		return false
	}
	// Beyond three voters, members that are shut down give up their votes, as long as an odd number remains.
	hasStoppedVoter := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Voter && m.Off })
	if s.Raft.Voters > 3 && (s.Raft.Voters%2 == 0 || hasStoppedVoter) {
		return false
	}
	leader, _ := s.Own()
	ip := s.Addresses[0]
	holder, _ := s.Member(ip.Holder)
	switch {
	case leader.KeepsAddresses, ip.isKeptAt(holder):
		return false
	case s.Paused != nil:
		return holder.ID == leader.ID && ip.VerifiedAt != nil && !ip.HeldByKeepalived // Otherwise buoy does not have the address.
	case holder.ID == leader.ID:
		return true
	}
	// The alert is written before a failover has ended, so the member that is about to claim the address counts.
	if slices.ContainsFunc(s.Members, func(m Member) bool { return m.Eligible }) {
		return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Eligible && !m.KeepsAddresses })
	}
	claimsAgain := holder.ID != "" && holder.State != StateUnreachable && holder.Drain == nil
	return claimsAgain && !holder.KeepsAddresses // Otherwise the address is on no machine already.
}

// describeRiskOfRestart returns the sentence for wouldRestartDropAddress.
func (s Status) describeRiskOfRestart() string {
	who := "it"
	if len(s.listMissingVoters()) > 1 {
		who = "one of the missing members"
	}
	risk := "Until " + who + " is back, a restart of any other member leaves the address on no machine"
	if s.Next != nil && s.Paused == nil && s.Addresses[0].Holder == s.Raft.Leader {
		if next, _ := s.Member(s.Next.ID); next.KeepsAddresses {
			risk += fmt.Sprintf(", except a restart of %s, which first hands it to %s", s.Raft.Leader, next.ID)
		}
	}
	return risk
}
