package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// gain is what the holder's clients would gain from a move to a standby, as far as backends are concerned. A higher gain is better.
type gain int

const (
	gainsNothing gain = iota
	mightGain         // the holder serves nobody, and the standby might
	gains
)

// findGain returns what clients would gain at c, apart from the backends and the lowered priority in ignored. Two kinds of evidence
// count alike: the comparison of the backends that clients miss, and the holder's own verdict that it has no working server.
func (p *placer) findGain(holder, c Candidate, compared serviceComparison, ignored fsm.Failure) gain {
	there := c.reportedService()
	switch {
	case compared.ignoringFailure(ignored).isStandbyBetter():
		return gains
	case c.Report.HasNoServer():
		return gainsNothing
	case there != nil && (there.Dead || there.Lowered):
		return gainsNothing // The weaker evidence below counts only for a standby that considers itself healthy.
	}
	if holder.isLoweredAgainst(c) && !ignored.Lowered {
		if there == nil {
			return gains // The standby reports no backends, so nothing contradicts the holder's verdict.
		}
		if wouldRelieve(holder.reportedService(), there, compared) {
			return gains
		}
	}
	if there == nil || there.Overdue {
		// The standby's backends are unknown, so it is worth a try only if the holder serves nobody.
		counts := func(b fsm.Backend) bool { return !hasBackend(ignored, b.Name) }
		if compared.servedSize == 0 && slices.ContainsFunc(compared.lost, counts) {
			return mightGain
		}
	}
	if p.answersBetter(holder, c) && !ignored.Starved {
		return mightGain // A balancer's own requests only suggest what its clients would get.
	}
	return gainsNothing
}

// wouldRelieve reports whether a standby is better than a holder that has lowered its own priority, although the comparison
// does not show it. Balancers notice the beginning and the end of a shared failure at different times, so the standby must not be
// about to have the same failure.
func wouldRelieve(holder, standby *fsm.Service, compared serviceComparison) bool {
	switch {
	case standby.Empty && !holder.Empty:
		return false
	case standby.Overdue: // A monitor URL may also answer 503 because an operator wants the address to leave.
		return holder.MonitorFails
	case len(compared.lacking) > 0 && !holder.MonitorFails:
		return false
	case len(compared.lost) > 0 && len(compared.restored) == 0:
		askedToLeave := holder.MonitorFails && compared.servedSize > 0 && len(compared.lacking) == 0
		if !askedToLeave {
			return false
		}
	}
	return holder.Overdue || !slices.ContainsFunc(holder.Backends, func(b fsm.Backend) bool {
		other, listed := standby.FindBackend(b.Name)
		return b.State == fsm.BackendUnknown || (b.State != fsm.BackendWorks && listed && other.State == fsm.BackendUnknown)
	})
}

// isLowered reports whether c has lowered its own priority, because no checked server works or its monitor URL answers 503.
func (c Candidate) isLowered() bool { return c.reportedService() != nil && c.reportedService().Lowered }

// isLoweredAgainst reports whether c has lowered its own priority, and other has not.
func (c Candidate) isLoweredAgainst(other Candidate) bool { return c.isLowered() && !other.isLowered() }

// withSoftWeight returns c as it ranks against a better standby: with its SoftWeight added to its priority. A balancer that has
// already lowered its own priority loses nothing more.
func (c Candidate) withSoftWeight() Candidate {
	r := *c.Report
	if r.Service != nil && !r.Service.Lowered {
		_, r.Priority = fsm.AssessHealth(c.Member.Priority+r.Service.SoftWeight, r.Checks)
	}
	c.Report = &r
	return c
}

// allowsMoveForBackends reports whether the settings of the holder c allow a move to a better standby.
func (c Candidate) allowsMoveForBackends() bool {
	return c.reportedService() != nil && c.reportedService().SoftWeight != 0 && c.Member.Priority != fsm.OwnerPriority
}
