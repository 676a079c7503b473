package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// addressesMovingWith returns all addresses that move when addr moves, including addr. Without `spread`, the primary address
// takes all secondary addresses with it. Any other address moves alone.
func (p *placer) addressesMovingWith(addr Address) []Address {
	if !p.Spread && len(p.original) > 0 && addr.IP == p.original[0].IP {
		return p.original
	}
	return []Address{addr}
}

// countUnreachable returns how many addresses clients could not reach on candidate, among addr and the secondary addresses that
// move with it.
func (p *placer) countUnreachable(addr Address, candidate Candidate) int {
	n := 0
	for _, each := range p.addressesMovingWith(addr) {
		n += boolToInt(each.Reach.Standings[candidate.Member.ID].Unreachable != "")
	}
	return n
}

// describeUnreachable returns why clients could not reach addr, or an address that moves with it, on candidate. The caller has
// found with countUnreachable that they could not.
func (p *placer) describeUnreachable(addr Address, candidate Candidate) fsm.Reason {
	why := fsm.Reason{Code: fsm.ReasonPubliclyUnreachable, Member: candidate.displayName()}
	for _, each := range p.addressesMovingWith(addr) {
		if standing := each.Reach.Standings[candidate.Member.ID]; standing.Unreachable != "" {
			why.Detail, why.Interface = standing.Unreachable, standing.LostInterface
			break
		}
	}
	return why
}

// findUnreachableAddress returns an address that clients cannot reach on the holder of addr, and that a move might make
// reachable. It considers addr itself and the secondary addresses that move with addr.
func (p *placer) findUnreachableAddress(addr Address) (Address, bool) {
	for _, each := range p.addressesMovingWith(addr) {
		if each.Reach.MoveMayHelp && each.Holder == addr.Holder {
			return each, true
		}
	}
	return Address{}, false
}

// matchesReachability passes what is known about whether clients could reach addr on candidate to the predicate matches, and does
// the same for each secondary address that moves with addr. It reports whether the predicate accepts any of them.
func (p *placer) matchesReachability(addr Address, candidate Candidate, matches func(Standing) bool) bool {
	return slices.ContainsFunc(p.addressesMovingWith(addr), func(each Address) bool {
		return matches(each.Reach.Standings[candidate.Member.ID])
	})
}

// wasAnyUnansweredAt reports whether any address was moved away from standby because the floating IP did not answer there, although
// the machine had no other known fault.
func (p *placer) wasAnyUnansweredAt(standby Candidate) bool {
	return p.wasSilent[standby.displayName()]
}

// hasJustLeftUnreachable reports whether the last move of addr was a recent one away from standby, which clients could not reach.
func (p *placer) hasJustLeftUnreachable(addr Address, standby Candidate) bool {
	move := addr.LastMove
	return move.Code == fsm.ReasonCutOff && move.From == standby.displayName() && p.now.Sub(move.At) < recentSymptomWindow
}
