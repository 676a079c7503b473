package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// Leaders returns the members that could be the Raft leader, best first. holder is the ID of the member that should
// hold the primary address. Balancers come before witnesses, and members that can write to the cloud before members
// that cannot. Remaining ties are broken in favor of holder, then of eligible members, then of members that are not
// damped, and last by priority.
func Leaders(members []Candidate, holder string) []Candidate {
	canLead := slices.DeleteFunc(slices.Clone(members), func(candidate Candidate) bool { return !candidate.canLead() })
	slices.SortFunc(canLead, func(first, second Candidate) int {
		return cmp.Or(
			boolToInt(first.Member.Role == fsm.RoleWitness)-boolToInt(second.Member.Role == fsm.RoleWitness),
			boolToInt(second.canWrite())-boolToInt(first.canWrite()),
			boolToInt(second.Member.ID == holder)-boolToInt(first.Member.ID == holder),
			boolToInt(isEligible(second))-boolToInt(isEligible(first)),
			boolToInt(first.Damped())-boolToInt(second.Damped()),
			compareBestFirst(first, second),
		)
	})
	return canLead
}

// canLead reports whether the member could be the Raft leader.
func (c Candidate) canLead() bool { return c.Voter && c.Reachable && c.CaughtUp && !c.Report.Stops() }

// CanAnyWrite reports whether a balancer that answers could move an address, as far as its report says.
func (v View) CanAnyWrite() bool {
	return slices.ContainsFunc(v.Members, func(candidate Candidate) bool {
		return candidate.Member.Role == fsm.RoleBalancer && candidate.Reachable && candidate.canWrite()
	})
}
