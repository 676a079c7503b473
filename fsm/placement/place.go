package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// place returns for each floating IP the member that should have it. It works on a copy of the placer.
func place(given *placer) []Placement {
	p := new(*given)
	p.Addresses = slices.Clone(p.original)
	out := make([]Placement, len(p.Addresses))
	for _, i := range p.placementOrder() {
		if i > 0 && !p.Spread {
			out[i] = p.placeWithFirst(p.original[i], p.original[0], out[0])
		} else {
			out[i] = p.placeAddress(p.original[i])
		}
		p.Addresses[i].Holder = out[i].Member
	}
	return out
}

// placer is a View with its members sorted by rank, best first, and with the addresses where place has
// put them so far.
type placer struct {
	View
	now time.Time
	// original holds the addresses as they were before place moved any.
	original []Address
	// These keep the results of backendsInDemand, compareService and demandShortfall, which are the same for all addresses.
	inDemand    map[servicePair][]fsm.Backend
	comparisons map[servicePair]serviceComparison
	shortfalls  map[servicePair]int
}

// servicePair is what a holder and a standby have reported about their HAProxy.
type servicePair struct{ here, there *fsm.Service }

func newPlacer(v View, now time.Time) *placer {
	v.Members = slices.SortedFunc(slices.Values(v.Members), compareBestFirst)
	return &placer{
		View: v, now: now, original: v.Addresses,
		inDemand: map[servicePair][]fsm.Backend{}, comparisons: map[servicePair]serviceComparison{}, shortfalls: map[servicePair]int{},
	}
}

// placementOrder returns the indexes of the addresses in the order in which they are placed. If the addresses are spread,
// addresses without an eligible holder come first. The others are sorted by holder: the holder with the most addresses
// first, then the holder with the lowest rank. The addresses of one holder are in reverse order of the configuration.
func (p *placer) placementOrder() []int {
	var unheld, held []int
	for i, a := range p.Addresses {
		holder, _ := p.findMember(a.Holder)
		if p.Spread && isEligible(holder) {
			held = append(held, i)
		} else {
			unheld = append(unheld, i)
		}
	}
	slices.SortFunc(held, func(i, j int) int {
		x, _ := p.findMember(p.Addresses[i].Holder)
		y, _ := p.findMember(p.Addresses[j].Holder)
		return cmp.Or(p.countAddresses(y, true)-p.countAddresses(x, true), compareBestFirst(y, x), j-i)
	})
	return append(unheld, held...)
}

// placeWithFirst places a at the same member as the first address. If that member cannot have a, it places a on its own.
// firstAddress is the current state of the first address, and first is its Placement.
func (p *placer) placeWithFirst(a, firstAddress Address, first Placement) Placement {
	c, _ := p.findMember(first.Member)
	if first.Leave || !isEligible(c) {
		return p.placeAddress(a) // The first address is only left where it is, so there is no choice to follow.
	}
	if a.isRefused(c) || p.isFull(a, c) {
		return p.placeAddress(a) // The cloud would not give this address to that member.
	}
	placement := Placement{IP: a.IP, Member: c.Member.ID, Reason: first.Reason, Until: first.Until, Next: first.Next}
	holder, _ := p.findMember(a.Holder)
	moving := first.Reason.Code == fsm.ReasonMoving
	switch {
	case a.staysBehind(firstAddress, first) && isEligible(holder):
		placement.Member = a.Holder
		placement.Reason = fsm.Reason{Code: fsm.ReasonHolding, Member: holder.displayName()}
	case a.Holder == c.Member.ID:
		if moving && !a.Moving {
			placement.Reason.Code = fsm.ReasonHolding // This address has arrived ahead of the first.
		}
	case moving || first.Reason.Code == fsm.ReasonHolding:
		// The reason of the first address does not explain a move, so this address needs its own.
		placement.Reason = fsm.Reason{Code: fsm.ReasonFollows, Member: c.displayName(), IP: first.IP}
	}
	return placement
}

// staysBehind reports whether a should stay at an eligible holder for now, instead of following the first address.
func (a Address) staysBehind(firstAddress Address, first Placement) bool {
	isFirstThere := firstAddress.Holder == first.Member
	hasFirstArrived := isFirstThere && !firstAddress.Moving
	firstMayBeRefused := len(firstAddress.Refused) > 0 && !hasFirstArrived
	switch {
	case firstMayBeRefused && !a.isRefusedForHolder():
		// Perhaps a machine can have only one address. This address waits, so that it does not take the place of the first.
		return true
	case a.Holder == first.Member:
		return false // This address is already where the first one belongs.
	case first.Reason.Code.IsReachabilityFault():
		// This address may be the reason why the first address moves. If it left earlier, that reason would be gone.
		return true
	case !isFirstThere || first.Reason.Code == fsm.ReasonMoving:
		return false // In any other move, the addresses travel together.
	}
	// The first address has found no better member, but that is no reason to bring this one into a known fault.
	return a.Reach.Standings[first.Member].Unreachable != ""
}

// placeAddress returns the Placement of one address, regardless of where the others go.
func (p *placer) placeAddress(a Address) Placement {
	holder, known := p.findMember(a.Holder)
	ok, why := Eligible(holder) //lab:holder-fit
	if !known {
		why = fsm.Reason{Code: fsm.ReasonNoHolder}
	} else if ok && a.isRefusedForHolder() && p.hasOtherEligible(holder) { // A sole eligible member tries again.
		ok = false
		why = fsm.Reason{Code: fsm.ReasonRefused, Member: holder.displayName(), IP: a.IP}
	}
	stay := Placement{IP: a.IP, Member: a.Holder, Reason: fsm.Reason{Code: fsm.ReasonHolding, Member: holder.displayName()}}
	switch {
	case p.Paused:
		stay.Leave = true
		stay.Reason = fsm.Reason{Code: fsm.ReasonPaused}
		return stay
	case !ok:
		return p.replaceHolder(a, holder, why) //lab:unfit-holder
	case a.Moving:
		stay.Reason.Code = fsm.ReasonMoving
		return stay
	}
	if _, isCutOff := p.findCutOff(a); holder.stall != nil && !isCutOff {
		stay.Reason, stay.Until, stay.Next = holder.stall.why, holder.stall.until, holder.stall.until
		return stay
	}
	return p.defendHolder(a, holder, stay)
}

// defendHolder places an address that rests at an eligible holder. stay is the Placement if no member challenges the holder.
func (p *placer) defendHolder(a Address, holder Candidate, stay Placement) Placement {
	var first *challengeResult // the challenge that the status names
	for _, c := range p.rankChallengers(a) {
		r := p.challengeHolder(a, holder, c)
		if !r.outranks { //lab:rivals
			continue
		}
		if !r.due.IsZero() && !r.due.After(p.now) {
			r.why.Holder = holder.displayName()
			if failed := holder.Report.WorstCheck(); r.why.Code == fsm.ReasonDegraded {
				r.why.Detail, r.why.CheckCause = failed.Name, failed.Cause
			}
			if r.why.Code == fsm.ReasonDegraded && holder.Report.OnlyHangs() {
				r.why.Failure = fsm.Failure{Symptom: fsm.SymptomHang}
			}
			return Placement{IP: a.IP, Member: c.Member.ID, Reason: r.why, Next: stay.Next}
		}
		if first == nil || (r.rescues && r.comesBefore(*first)) {
			first = &r
		}
		stay.Next = fsm.Earliest(stay.Next, r.due)
	}
	if first != nil {
		stay.Reason, stay.Until = first.why, fsm.Earliest(first.due, first.until)
	}
	stay.Stranded = a.Reach.CutOff != "" || p.observe(fsm.Failure{}, a, holder) == symptomShows
	return stay
}

// hasOtherEligible reports whether any member besides holder is eligible.
func (p *placer) hasOtherEligible(holder Candidate) bool {
	return slices.ContainsFunc(p.Members, func(c Candidate) bool { return c.Member.ID != holder.Member.ID && isEligible(c) })
}

// isRefusedForHolder reports whether the address is not at its holder, and the cloud refuses to give it back.
func (a Address) isRefusedForHolder() bool {
	_, refused := a.Refused[a.Holder]
	return a.Away && refused
}

// boolToInt returns 1 for true and 0 for false, for counting and for sorting by a condition.
func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
