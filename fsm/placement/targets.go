package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// rankTargets returns the members to which addr could move, best first: all eligible members, other than its holder, that have
// room for another address. compareTargets defines the order.
func (p *placer) rankTargets(addr Address) (out []Candidate) {
	for _, target := range p.rankMembers(addr, func(candidate Candidate) bool { return p.isTarget(addr, candidate) }) {
		out = append(out, p.Members[target.index])
	}
	return out
}

func (p *placer) isTarget(addr Address, candidate Candidate) bool {
	return isEligible(candidate) && candidate.Member.ID != addr.Holder && !p.isFull(addr, candidate) //lab:unfit-target
}

// rankMembers assesses the members that include accepts as holders of addr, and returns them best first.
func (p *placer) rankMembers(addr Address, include func(Candidate) bool) []rankedTarget {
	holder, _ := p.findMember(addr.Holder)
	targets := make([]rankedTarget, 0, len(p.Members))
	for i, candidate := range p.Members {
		if include(candidate) {
			targets = append(targets, p.assessTarget(addr, holder, i))
		}
	}
	// The members are already sorted by priority, and the stable sort keeps that order among equally good targets.
	slices.SortStableFunc(targets, compareTargets) //lab:sort-targets
	return targets
}

// rankedTarget contains the criteria by which one member is ranked as the target of a move, from the most to the least important.
type rankedTarget struct {
	// index is the member's position in placer.Members. It identifies the member and does not affect the ranking.
	index int
	// unreachable is how many of the addresses that would move could not be reached by clients on this member.
	unreachable int
	// isRefused is true if the cloud has recently refused to assign the address to this member.
	isRefused bool
	expected  expectedService
	// failsMost is true if most of the traffic in use is known to fail on this member, or if the address recently did not answer
	// there. Such a member ranks behind one that has merely not been checked yet, or whose fault is long past.
	failsMost bool
	// unansweredAt is when the address was moved away from this member because probes of the floating IP got no answer there, or
	// zero if that has not happened. A member with an earlier time ranks higher.
	unansweredAt time.Time
	// unserved is the traffic of the backends and ports in use that this member could not serve.
	unserved int
	// expiredCertificates is how many more expired certificates this member serves than the best member.
	expiredCertificates int
	// isFoundHere is true if the cloud already has the address assigned to this member, although the member is not its holder.
	// Choosing this member then cuts no connections.
	isFoundHere      bool
	mayBeUnreachable bool
	isDamped         bool
	// addresses is how many addresses this member already has. It is set only with `spread`.
	addresses int
}

func (p *placer) assessTarget(addr Address, holder Candidate, index int) rankedTarget {
	candidate := p.Members[index]
	target := rankedTarget{
		index:               index,
		unreachable:         p.countUnreachable(addr, candidate),
		isRefused:           addr.isRefused(candidate),
		expected:            p.predictService(addr, candidate),
		failsMost:           p.findUnserved(holder, candidate).isMostlyBroken || p.wasRecentlyUnanswered(addr, candidate),
		unansweredAt:        addr.SilentAt[candidate.displayName()],
		unserved:            p.unservedTraffic(holder, candidate),
		expiredCertificates: candidate.extraExpiredCertificates,
		isFoundHere:         candidate.Member.ID == addr.FoundAt,
		mayBeUnreachable:    p.mightBeUnreachable(addr, candidate),
		isDamped:            candidate.Damped(),
	}
	if p.Spread {
		target.addresses = p.countAddresses(candidate, true) //lab:fewest
	}
	return target
}

// compareTargets orders two possible targets of a move, the better one first. Each criterion matters only if all earlier criteria
// are equal.
func compareTargets(x, y rankedTarget) int {
	return cmp.Or(
		x.unreachable-y.unreachable,
		boolToInt(x.isRefused)-boolToInt(y.isRefused),
		cmp.Compare(y.expected, x.expected),
		boolToInt(x.failsMost)-boolToInt(y.failsMost),
		x.unansweredAt.Compare(y.unansweredAt),
		cmp.Compare(x.unserved, y.unserved),
		x.expiredCertificates-y.expiredCertificates,
		boolToInt(y.isFoundHere)-boolToInt(x.isFoundHere),
		boolToInt(x.mayBeUnreachable)-boolToInt(y.mayBeUnreachable),
		boolToInt(x.isDamped)-boolToInt(y.isDamped),
		x.addresses-y.addresses,
	)
}

// servesWorseThan reports whether the balancer of this member would serve clients worse than that of other. Unlike compareTargets,
// it ignores whether the address could move there.
func (t rankedTarget) servesWorseThan(other rankedTarget) bool {
	return cmp.Or(
		cmp.Compare(other.expected, t.expected),
		boolToInt(t.failsMost)-boolToInt(other.failsMost),
		cmp.Compare(t.unserved, other.unserved),
		t.expiredCertificates-other.expiredCertificates,
	) > 0
}

// explainOrder returns why first ranks before second as the target of addr. It names the first criterion of compareTargets in
// which they differ, and returns the zero Reason if there is none.
func (p *placer) explainOrder(addr Address, first, second rankedTarget) fsm.Reason {
	holder, _ := p.findMember(addr.Holder)
	behind := p.Members[second.index]
	why := fsm.Reason{Member: behind.displayName()}
	switch {
	case first.unreachable != second.unreachable:
		return p.describeUnreachable(addr, behind)
	case first.isRefused != second.isRefused:
		why.Code, why.IP = fsm.ReasonRefused, addr.IP
	case first.expected != second.expected, first.failsMost != second.failsMost:
		if fault, found := p.findKnownFault(addr, holder, behind); found {
			return fault
		}
		switch {
		case behind.Report.HasNoServer():
			why.Code = fsm.ReasonNoServer
		case first.expected != second.expected:
			why.Code = fsm.ReasonMayNotBeReached
		default:
			why.Code, why.Detail = fsm.ReasonLacks, behind.describeBackends(p.findUnserved(holder, behind).backends)
		}
	case !first.unansweredAt.Equal(second.unansweredAt):
		why.Code = fsm.ReasonWasSilent
	case first.unserved != second.unserved:
		unserved := p.findUnserved(holder, behind)
		why.Code, why.Detail = fsm.ReasonLacks, behind.describeBackends(unserved.backends)
		if unserved.isUnchecked {
			why.Code = fsm.ReasonUnchecked
		}
	case first.expiredCertificates != second.expiredCertificates:
		why.Code = fsm.ReasonExpiredCertificates
	case first.isFoundHere != second.isFoundHere:
		why.Code, why.Member = fsm.ReasonAlreadyHolds, p.Members[first.index].displayName()
	case first.mayBeUnreachable != second.mayBeUnreachable:
		why.Code = fsm.ReasonMayNotBeReached
	case first.isDamped != second.isDamped:
		why.Code, why.Flaps = fsm.ReasonDamped, len(behind.Faults)
	case first.addresses != second.addresses:
		why.Code = fsm.ReasonHoldsMore
	default:
		return fsm.Reason{}
	}
	return why
}

// outranksHolder reports whether standby has a better claim to an address than its holder. Normally that takes a strictly higher
// effective priority. With `spread`, balance comes first: the standby wins if it has at least two addresses fewer than the
// holder, and the priority decides only if it has exactly one fewer.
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

// countAddresses returns how many addresses candidate holds. With includeMoving, addresses that are moving to or away from
// candidate are included. Callers include them for a standby but not for a holder, so that a holder does not give up an address
// before its other addresses have arrived.
func (p *placer) countAddresses(candidate Candidate, includeMoving bool) int {
	n := 0
	for i, addr := range p.Addresses {
		held := addr.Holder == candidate.Member.ID && (includeMoving || !addr.Moving)
		if held || (includeMoving && p.isLeaving(i, candidate)) {
			n++
		}
	}
	return n
}

// isLeaving reports whether p.Addresses[i] is moving away from candidate, or has just been assigned to another member earlier in
// this call of Decide.
func (p *placer) isLeaving(i int, candidate Candidate) bool {
	id := candidate.Member.ID
	wasHere := p.Addresses[i].From == id || p.original[i].Holder == id
	return wasHere && p.Addresses[i].Holder != id
}

// isFull reports whether candidate already has as many floating IPs of the family of addr as the cloud allows per machine.
// Addresses that are leaving candidate are included, because the cloud may receive the request to add addr before it has removed
// them.
func (p *placer) isFull(addr Address, candidate Candidate) bool {
	n := 0
	for i, other := range p.Addresses {
		here := other.Holder == candidate.Member.ID || p.isLeaving(i, candidate)
		n += boolToInt(here && other.IP != addr.IP && other.IP.Is4() == addr.IP.Is4())
	}
	return p.MaxPerInstance > 0 && n >= p.MaxPerInstance
}

// isRefused reports whether the cloud has recently refused to assign the address to candidate.
func (a Address) isRefused(candidate Candidate) bool {
	_, refused := a.Refused[candidate.Member.ID]
	return refused
}
