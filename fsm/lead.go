package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"time"
)

// Leaders returns the members that can lead, best first: those that can write to the cloud, then
// the one where the first address belongs, then by rank. Witnesses come last.
func Leaders(members []Candidate, holder string) []Candidate {
	able := slices.DeleteFunc(slices.Clone(members), func(c Candidate) bool {
		return !c.Voter || !c.Reachable || !c.CaughtUp || c.Report.Stops()
	})
	slices.SortFunc(able, func(a, b Candidate) int {
		return cmp.Or(
			toInt(a.Member.Role == RoleWitness)-toInt(b.Member.Role == RoleWitness),
			toInt(b.canWrite())-toInt(a.canWrite()),
			toInt(b.Member.ID == holder)-toInt(a.Member.ID == holder),
			toInt(eligible(b))-toInt(eligible(a)),
			toInt(a.Damped())-toInt(b.Damped()),
			bestFirst(a, b),
		)
	})
	return able
}

// Successors returns the members that could take over the first address from its holder, best first.
func Successors(v View) []Candidate {
	if len(v.Addresses) == 0 {
		return nil
	}
	return newPlacer(v, time.Time{}).targets(v.Addresses[0])
}

// Overruled returns the ID of the member that the priorities would choose for a, if only an operator's pin keeps it at its
// holder; else "". A transfer to that member ends the pin.
func Overruled(v View, a Address) string {
	p := newPlacer(v, time.Time{})
	holder, known := p.member(a.Holder)
	if !known || a.Pinned != a.Holder {
		return ""
	}
	for _, c := range p.targets(a) {
		if !a.lastResort(c) && !p.mayNotBeReached(a, c) && p.outranks(c, holder) {
			return c.Member.ID
		}
	}
	return ""
}

// ChooseTarget returns the member to which an operator's transfer of the address a goes: want, an ID, or the
// best one besides the holder if want is empty. If there is none, id is empty and why gives the reason.
func ChooseTarget(v View, a Address, want string) (id string, why Reason) {
	p := newPlacer(v, time.Time{})
	if want == "" {
		targets := p.targets(a)
		if len(targets) == 0 {
			return "", Reason{Code: ReasonNoOther}
		}
		want = targets[0].Member.ID
	}
	c, known := p.member(want)
	ok, why := Eligible(c)
	switch {
	case !known:
		return "", Reason{Code: ReasonUnknownMember, Detail: strconv.Quote(want)}
	case want == a.Holder && !a.Away:
		return "", Reason{Code: ReasonAlreadyHolds, Member: c.label()}
	case !ok:
		return "", why
	case p.full(a, c):
		return "", Reason{Code: ReasonFull, Member: c.label()}
	}
	if why, refused := p.refuseUnreachable(a, c); refused {
		return "", why
	}
	return want, Reason{Code: ReasonRequested, Member: c.label()}
}
