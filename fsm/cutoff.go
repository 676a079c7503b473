package fsm

import "slices"

// movingWith returns a and the addresses that follow it.
func (p *placer) movingWith(a Address) []Address {
	if !p.Spread && len(p.was) > 0 && a.IP == p.was[0].IP {
		return p.was
	}
	return []Address{a}
}

// unreachableFor returns for how many of a and the addresses that follow it clients would not reach c.
func (p *placer) unreachableFor(a Address, c Candidate) int {
	n := 0
	for _, each := range p.movingWith(a) {
		n += toInt(each.Reach.standing(c.Member.ID).Unreachable != "")
	}
	return n
}

// escapeCutOff returns the Placement of a if its clients, or those of an address that follows it, do not reach the eligible
// holder and could reach another balancer.
func (p *placer) escapeCutOff(a Address, holder Candidate) (Placement, bool) {
	for _, cut := range p.movingWith(a) {
		if !cut.Reach.Enforced || !cut.Reach.MoveMayHelp || cut.Holder != a.Holder {
			continue
		}
		// The first address must not pay for the clients of another one.
		needed := []Address{a}
		if cut.IP != a.IP {
			needed = p.movingWith(a)
		}
		for _, c := range p.targets(a) {
			if wouldServe(c, needed) {
				why := Reason{Code: ReasonCutOff, IP: cut.IP, Detail: cut.Reach.CutOff, Member: c.label()}
				if cut.Reach.standing(holder.Member.ID).Unreachable == "" {
					why.Code = ReasonAddressSilent
				}
				return Placement{IP: a.IP, Member: c.Member.ID, Reason: why}, true
			}
		}
	}
	return Placement{}, false
}

// wouldServe reports whether clients of all these addresses can be expected to reach c, and to get an answer there.
func wouldServe(c Candidate, addresses []Address) bool {
	if s := c.service(); c.Report.noServer() || s != nil && (s.Dead || s.Empty) {
		return false
	}
	return !slices.ContainsFunc(addresses, func(a Address) bool {
		s := a.Reach.standing(c.Member.ID)
		return s.Unreachable != "" || s.Doubtful || slices.Contains(a.Refused, c.Member.ID)
	})
}

// mayNotBeReached reports whether c must not take a from an eligible holder, because clients might not reach it.
func (p *placer) mayNotBeReached(a Address, c Candidate) bool {
	return slices.ContainsFunc(p.movingWith(a), func(each Address) bool {
		// After a trial that has failed, a move by priority would only be a second trial.
		return each.Reach.standing(c.Member.ID).MayNotPreempt || each.Reach.Enforced && each.Reach.TrialFailed
	})
}

// refuseUnreachable returns why an operator may not move a to c: clients would not reach c, and they would reach another
// balancer, which may be the holder.
func (p *placer) refuseUnreachable(a Address, c Candidate) (why Reason, refused bool) {
	better := func(other Candidate) bool {
		return eligible(other) && p.unreachableFor(a, other) < p.unreachableFor(a, c)
	}
	if !slices.ContainsFunc(p.Members, better) {
		return Reason{}, false
	}
	for _, each := range p.movingWith(a) {
		if cause := each.Reach.standing(c.Member.ID).Unreachable; cause != "" {
			return Reason{Code: ReasonPubliclyUnreachable, Member: c.label(), Detail: cause}, true
		}
	}
	return Reason{}, false
}

// RefuseDrain returns why the member id should not be drained: it holds an address that would go to a balancer that clients
// do not reach.
func RefuseDrain(v View, id string) (why Reason, refused bool) {
	p := newPlacer(v, v.Since)
	for _, a := range v.Addresses {
		if targets := p.targets(a); a.Holder == id && len(targets) > 0 {
			if why, refused := p.refuseUnreachable(a, targets[0]); refused {
				return why, true
			}
		}
	}
	return Reason{}, false
}
