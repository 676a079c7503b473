package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// tolerateStalls takes each holder that hangs for healthy, for as long as its hang is to move nothing. Such a hang may be a short
// stall, which must neither run hooks nor end what is known about other symptoms. Without a leader, nobody records how long a hang
// has lasted, so it is a fault at once.
func (v *View) tolerateStalls(now time.Time) {
	for i, c := range v.Members {
		if !c.Reachable || !c.Report.OnlyHangs() {
			continue
		}
		p, healthy := newPlacer(*v, now), c.withoutHang()
		for _, a := range v.Addresses {
			if a.Holder != c.Member.ID || v.Leader == "" || !isEligible(healthy) {
				continue
			}
			d := p.currentDoubt(a, c, fsm.SymptomHang)
			healthy.hungAt = now.Add(-d.Age(now))
			v.Members[i].hungAt = healthy.hungAt
			if w := p.awaitDoubt(a, d, p.whyHangMustLast(a, c)); !w.until.IsZero() {
				healthy.stall = &w
				healthy.hang = &c.Report.Checks[slices.IndexFunc(c.Report.Checks, fsm.Check.ShowsHang)]
				v.Members[i] = healthy
				break
			}
		}
	}
}

// whyHangMustLast returns how long the first hang of the holder of a must last, and why. It need not last if clients would gain
// from a move at once.
func (p *placer) whyHangMustLast(a Address, holder Candidate) fsm.Reason {
	why := fsm.Reason{Code: fsm.ReasonMayPass, Delay: symptoms[fsm.SymptomHang].patience}
	targets := p.rankTargets(a)
	switch {
	case holder.Report.Bridged && holder.Member.MoveAfter > 0:
		why.Delay = min(why.Delay, holder.Member.MoveAfter)
	case a.Moving: // The cloud would not accept another move yet.
	case len(targets) == 0:
		return fsm.Reason{}
	case p.prospectOf(a, targets[0]) == wouldServe && !p.isKnownToLack(holder, targets[0]):
		return fsm.Reason{}
	case p.prospectOf(a, targets[0]) == wouldNotServe, p.countUnreachable(a, targets[0]) > 0:
		// Between two stalls the holder serves, and the target probably never does.
		return poorTarget(targets[0], symptoms[fsm.SymptomHang].limit)
	default:
		why.Code, why.Member = fsm.ReasonPoorTarget, targets[0].displayName()
	}
	return why
}

// isKnownToLack reports whether c has said that it would not serve all that clients use. A backend that has only just come into use
// is not in its list yet, and it would have listed that backend if it were down.
func (p *placer) isKnownToLack(holder, c Candidate) bool {
	listed := p.View
	if s := c.reportedService(); s != nil && !s.Overdue {
		listed.Demand.Backends = slices.DeleteFunc(slices.Clone(p.Demand.Backends), func(u fsm.Usage) bool {
			_, isListed := s.FindBackend(u.Name)
			return !isListed
		})
	}
	return newPlacer(listed, p.now).demandShortfall(holder, c) > 0
}

// withoutHang returns c as if its balancer had answered all checks in time.
func (c Candidate) withoutHang() Candidate {
	r := *c.Report
	r.Checks = slices.Clone(r.Checks)
	for i, check := range r.Checks {
		if check.ShowsHang() {
			r.Checks[i] = fsm.Check{Name: check.Name, Known: true, OK: true, Output: check.Output, Since: check.Since}
		}
	}
	r.Health, r.Priority = fsm.AssessHealth(c.Member.Priority, r.Checks)
	if r.Service != nil {
		alive := *r.Service
		alive.Dead = false
		r.Service = &alive
	}
	c.Report = &r
	return c
}
