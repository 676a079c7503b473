package placement

import "slices"

// rankedTarget is an eligible member, with what speaks against giving it one address.
type rankedTarget struct {
	Candidate
	concerns concerns
}

// rankTargets returns the members to which addr could move, best first: all eligible members, other than its holder,
// that have room for another address.
func (p *placer) rankTargets(addr Address) []rankedTarget {
	return p.rankMembers(addr, func(candidate Candidate) bool { return p.isTarget(addr, candidate) })
}

func (p *placer) isTarget(addr Address, candidate Candidate) bool {
	return isEligible(candidate) && candidate.Member.ID != addr.Holder && !p.isFull(addr, candidate) //lab:unfit-target
}

// rankMembers returns the members that include accepts as holders of addr, best first.
func (p *placer) rankMembers(addr Address, include func(Candidate) bool) []rankedTarget {
	included := make([]int, 0, 16) // A rankedTarget is large, so the result must not grow step by step.
	for i, candidate := range p.Members {
		if include(candidate) {
			included = append(included, i)
		}
	}
	targets := make([]rankedTarget, len(included))
	for n, i := range included {
		targets[n] = rankedTarget{p.Members[i], p.listConcerns(addr, p.Members[i])}
	}
	// The members are already sorted by priority, and the stable sort keeps that order among equally good targets.
	slices.SortStableFunc(targets, func(first, second rankedTarget) int { //lab:sort-targets
		return first.concerns.compare(second.concerns)
	})
	return targets
}

// outranksHolder reports whether standby has a better claim to an address than its holder. Normally that takes a
// strictly higher effective priority. With `spread`, balance comes first: the standby wins if it has at least two
// addresses fewer than the holder, and the priority decides only if it has exactly one fewer.
func (p *placer) outranksHolder(standby, holder Candidate) bool {
	if p.Spread {
		atStandby := p.countAddresses(standby, true) + 1
		atHolder := p.countAddresses(holder, false)
		if atStandby != atHolder { //lab:two-fewer
			return atStandby < atHolder
		}
	}
	return standby.effectivePriority() > holder.effectivePriority()
}

// isFull reports whether candidate already has as many floating IPs of the family of addr as the cloud allows per
// machine. Addresses that are leaving candidate are included, because the cloud may receive the request to add addr
// before it has removed them.
func (p *placer) isFull(addr Address, candidate Candidate) bool {
	if p.MaxPerInstance == 0 {
		return false
	}
	count := 0
	for i, other := range p.Addresses {
		here := other.Holder == candidate.Member.ID || p.isLeaving(i, candidate.Member.ID)
		count += boolToInt(here && other.IP != addr.IP && other.IP.Is4() == addr.IP.Is4())
	}
	return count >= p.MaxPerInstance
}

// isRefused reports whether the cloud has recently refused to assign the address to candidate.
func (a Address) isRefused(candidate Candidate) bool {
	_, refused := a.Refused[candidate.Member.ID]
	return refused
}
