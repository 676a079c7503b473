package cluster

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// addPairStatus adds to s whether the members of v are a pair, and what is known about the clients of its silent holder.
func addPairStatus(s *diagnosis.Facts, v placement.View, lead *leaderState) {
	s.Pair, s.PairObstacle, s.CanPair = v.IsPair(), v.PairObstacle(), canPair(v)
	if lead != nil && !lead.holderVotesSince.IsZero() {
		s.HolderVotesFor = time.Since(lead.holderVotesSince)
	}
	holder, isHeld := findPairHolder(v)
	i := slices.IndexFunc(s.Members, func(m view.Member) bool { return s.OfMember(m.ID).RaftID == holder.Member.ID })
	if !isHeld || s.OfMember(s.Members[i].ID).ReasonCode != fsm.ReasonUnreachable || s.Members[i].Off {
		return
	}
	comparison := holder.Comparison
	if lead == nil { // Only a leader compares.
		comparison = judgeOwnProbes(v.PartnerOf(holder.Member.ID).Report, holder.Member.ID)
	}
	s.EditMember(s.Members[i].ID).Comparison = &comparison
}

// canPair reports whether the members of v would be a pair if all had `pair: true`.
func canPair(v placement.View) bool {
	v.Members = slices.Clone(v.Members)
	for i := range v.Members {
		v.Members[i].Member.Pair = true
	}
	return v.IsPair()
}

// findPairHolder returns the member of the pair v at which the first address rests. It returns false if v is no pair, and while
// the address moves.
func findPairHolder(v placement.View) (placement.Candidate, bool) {
	if !v.IsPair() || len(v.Addresses) == 0 || v.Addresses[0].Moving {
		return placement.Candidate{}, false
	}
	for _, c := range v.Members {
		if c.Member.ID == v.Addresses[0].Holder {
			return c, true
		}
	}
	return placement.Candidate{}, false
}

// judgeOwnProbes returns what the probes in own, the report of this node, say about the clients of the member holder. The probes
// of the holder's own public address count only if this node cannot probe the floating IP.
func judgeOwnProbes(own *fsm.Report, holder string) (c placement.Comparison) {
	if own == nil || own.Outside == nil {
		return c
	}
	for _, kind := range []fsm.ProbeKind{fsm.ProbeFloatingIP, fsm.ProbePublicAddress} {
		probes := slices.DeleteFunc(slices.Clone(own.Outside.Probes), func(p fsm.Probe) bool { return p.Kind != kind || p.Member != holder })
		if len(probes) > 0 {
			c.HolderFails = slices.ContainsFunc(probes, func(p fsm.Probe) bool { return p.Result == fsm.ProbeSilent })
			c.HolderServes = !c.HolderFails
			break
		}
	}
	return c
}

// trackHolderVote returns since when the holder of the pair v has had a vote although both members answer, or the zero Time if
// that is not so. since is the previous result. The time in which a member is away does not count, because the vote cannot pass
// before its return.
func trackHolderVote(v placement.View, since time.Time) time.Time {
	holder, isHeld := findPairHolder(v)
	switch {
	case !isHeld || !holder.Voter || !holder.Reachable || !v.PartnerOf(holder.Member.ID).Reachable:
		return time.Time{}
	case since.IsZero():
		return time.Now()
	}
	return since
}
