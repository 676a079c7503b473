package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// moveBenefit rates whether the holder's clients would be better served by a standby's backends. A higher value is better.
type moveBenefit int

const (
	noBenefit       moveBenefit = iota
	possibleBenefit             // the holder serves no client, and the standby might serve some
	clearBenefit
)

// assessBenefit rates whether clients would be better served if the address moved from holder to standby. Either of two findings
// is a clear benefit: compared shows that the standby serves backends which fail on the holder, or the holder has lowered its own
// priority (for example because all its servers are down) and the standby has no such problem. The holder's faults that are
// listed in ignored do not count as a reason to move.
func (p *placer) assessBenefit(holder, standby Candidate, compared serviceComparison, ignored fsm.Failure) moveBenefit {
	atStandby := standby.reportedService()
	switch {
	case compared.ignoringFailure(ignored).isStandbyBetter():
		return clearBenefit
	case standby.Report.HasNoServer():
		return noBenefit
	case atStandby != nil && (atStandby.Dead || atStandby.Lowered):
		// The move would fix no particular backend, so it is unclear whether it would help. Do not make such a move to a standby
		// whose HAProxy is dead, or that has lowered its own priority because of a fault.
		return noBenefit
	}
	if holder.hasLoweredPriorityUnlike(standby) && !ignored.Lowered {
		if atStandby == nil {
			return clearBenefit // The standby reports no backends, so nothing suggests that it shares the holder's problem.
		}
		if isBetterThanLoweredHolder(holder.reportedService(), atStandby, compared) {
			return clearBenefit
		}
	}
	isNotIgnored := func(backend fsm.Backend) bool { return !includesBackend(ignored, backend.Name) }
	if slices.ContainsFunc(p.listBackendsToTry(holder, standby), isNotIgnored) {
		return possibleBenefit // Only a trial can show whether the standby reaches servers that have no check.
	}
	if atStandby == nil || atStandby.Overdue {
		// The state of the standby's backends is unknown, so a move is worth trying only if no backend works on the holder.
		if compared.servedSize == 0 && slices.ContainsFunc(compared.failing, isNotIgnored) {
			return possibleBenefit
		}
	}
	if p.answersMoreOwnRequests(holder, standby) && !ignored.Starved {
		// The holder's clients get only errors. Each balancer also sends HTTP requests to its own HAProxy as a test, and more of
		// them succeed on the standby. That suggests, but does not prove, that real clients would fare better there.
		return possibleBenefit
	}
	return noBenefit
}

// isBetterThanLoweredHolder reports whether a standby should replace a holder that has lowered its own priority because its
// servers are down or its monitor URL returns 503. It is for cases where comparing their backends does not already favor the
// standby. Balancers notice a shared outage at different times, so the result is false while the standby may only look healthier
// for that reason.
func isBetterThanLoweredHolder(holder, standby *fsm.Service, compared serviceComparison) bool {
	switch {
	case standby.Empty && !holder.Empty:
		return false
	case standby.Overdue:
		// The standby's backends are unknown. Move anyway if the holder's monitor URL returns 503, because an operator may have
		// arranged that in order to move the address.
		return holder.MonitorFails
	case len(compared.missing) > 0 && !holder.MonitorFails:
		return false
	case len(compared.failing) > 0 && len(compared.restored) == 0:
		askedToLeave := holder.MonitorFails && compared.servedSize > 0 && len(compared.missing) == 0
		if !askedToLeave {
			return false
		}
	}
	return holder.Overdue || !slices.ContainsFunc(holder.Backends, func(backend fsm.Backend) bool {
		other, listed := standby.FindBackend(backend.Name)
		return backend.State == fsm.BackendUnknown || (backend.State != fsm.BackendWorks && listed && other.State == fsm.BackendUnknown)
	})
}

// hasLoweredPriority reports whether the member has lowered its own priority by the amount of its soft_weight setting. It does so
// if none of its health-checked servers works, or if HAProxy's monitor URL returns 503.
func (c Candidate) hasLoweredPriority() bool {
	return c.reportedService() != nil && c.reportedService().Lowered
}

// hasLoweredPriorityUnlike reports whether this member has lowered its own priority, because its servers are down or its monitor
// URL returns 503, while other has not.
func (c Candidate) hasLoweredPriorityUnlike(other Candidate) bool {
	return c.hasLoweredPriority() && !other.hasLoweredPriority()
}

// withSoftWeight returns a copy of the member whose effective priority is lowered by its soft_weight setting, the penalty for
// failing backends. A holder competes with that priority against a standby that would serve clients better. If the member has
// already applied the penalty itself, its priority stays the same.
func (c Candidate) withSoftWeight() Candidate {
	report := *c.Report
	if report.Service != nil && !report.Service.Lowered {
		_, report.Priority = fsm.AssessHealth(c.Member.Priority+report.Service.SoftWeight, report.Checks)
	}
	c.Report = &report
	return c
}

// yieldsForBackends reports whether this member, as the holder, would rank below other if a backend failed here and worked there.
// A higher configured priority does not protect the holder, because it only says which of two working balancers is preferred. The
// weights of health checks still count: other's failed checks may weigh more than this member's soft_weight.
func (c Candidate) yieldsForBackends(other Candidate) bool {
	if other.effectivePriority() > c.withSoftWeight().effectivePriority() {
		return true
	}
	if !c.allowsMoveForBackends() {
		return false
	}
	weight := c.sumWeights()
	if !c.hasLoweredPriority() {
		weight += c.reportedService().SoftWeight
	}
	return weight < other.sumWeights()
}

// yieldsWithoutServers reports whether this holder has no usable server left, so that its configured priority does not protect
// it. A balancer other than HAProxy reports that through the soft_status of an `http` check. The result is false with a
// soft_weight of 0, and with the priority 255.
func (c Candidate) yieldsWithoutServers() bool {
	return c.Member.Priority != fsm.OwnerPriority && slices.ContainsFunc(c.Report.Checks, func(check fsm.Check) bool {
		return check.AllServersDown && !check.OK
	})
}

// yieldsForSoftStatus is yieldsForBackends for a holder that runs a balancer other than HAProxy, and has no usable server left. Such
// a holder reports no backends that a rescue could compare, so the standby other preempts it instead.
func (c Candidate) yieldsForSoftStatus(other Candidate) bool {
	return c.reportedService() == nil && c.yieldsWithoutServers() && c.sumWeights() < other.sumWeights()
}

// allowsMoveForBackends reports whether this holder's configuration lets failed backends move the address. A soft_weight of 0 or
// the priority 255 disables such moves, and so does a balancer that reports no backends.
func (c Candidate) allowsMoveForBackends() bool {
	return c.reportedService() != nil && c.reportedService().SoftWeight != 0 && c.Member.Priority != fsm.OwnerPriority
}
