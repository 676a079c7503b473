package fsm

import (
	"slices"
	"time"
)

// challenge is the answer to the question whether a standby takes an address from its eligible holder.
type challenge struct {
	outranks bool
	due      time.Time // from when it may take over; zero if it may not
	why      Reason
}

// challenge weighs the standby c against the eligible holder of a. Only against a standby that would serve its clients
// better does the holder lose its soft_weight.
func (p *placer) challenge(a Address, holder, c Candidate) challenge {
	compared := p.compareService(holder, c)
	tolerated := p.FailedTrial.with(a.Trial).with(holder.Excuse.Failure)
	better := holder.movesForBackends() && compared.without(tolerated).better()
	outranks := p.outranks(c, holder)
	if better { // this outweighs how many addresses each has
		holder = holder.withSoftWeight()
		outranks = c.priority() > holder.priority()
	}
	due, why := p.preemption(a, holder, c, better)
	if objection, found := p.objection(a, holder, c, compared); found && !better {
		due, why.Code, why.Detail = time.Time{}, objection.Code, objection.Detail
	}
	if !due.IsZero() && p.comparable && holder.service() != nil && !compared.revives {
		why = why.because(compared, better, holder.service().Lowered && c.service() != nil && !c.service().Lowered)
	}
	return challenge{outranks, due, why}
}

// because returns r with the Failure of the holder for which the address moves, so that the move is on trial.
func (r Reason) because(compared comparison, better, lowered bool) Reason {
	r.Failure = failureOf(compared.observed, false) // that comes and goes, so even a preemption may take it along
	if better || lowered {
		r.Failure = r.Failure.with(failureOf(compared.lost, lowered))
	}
	if better {
		names := namesOf(compared.restored)
		r.Code, r.Detail = ReasonServesBetter, ListNames(names, len(names))
	}
	return r
}

// preemption returns the time from which c may take the address from the eligible holder if it outranks it, and why. The time
// is zero if c may not. better says that c would serve the clients better.
func (p *placer) preemption(a Address, holder, c Candidate, better bool) (due time.Time, why Reason) {
	why = Reason{Member: c.label(), Rank: c.priority(), Over: holder.priority()}
	// If c has lost as much by its own checks, the cause may be common to both, such as shared backends:
	// a move would not help.
	degraded := better || holder.Report.Health == HealthDegraded && holder.penalty() > c.penalty()
	switch {
	case slices.Contains(a.Refused, c.Member.ID):
		why.Code, why.IP = ReasonRefused, a.IP
	case p.mayNotBeReached(a, c):
		why.Code = ReasonMayNotBeReached
	case c.Damped() && (!better || len(a.Flaps) >= maxFlaps):
		why.Code, why.Flaps = ReasonDamped, c.Faults
	case c.Report.noServer() && !better:
		why.Code = ReasonNoServer
	case a.Pinned == a.Holder && !degraded:
		why.Code = ReasonPinned
	case c.Member.Priority == OwnerPriority:
		due, why.Code = p.now, ReasonOwner
	case degraded:
		due, why.Code = p.now, ReasonDegraded
	case !c.Member.Preempt: //lab:no-preempt
		why.Code = ReasonNoPreempt
	default:
		due, why.Code = c.Since.Add(c.Member.PreemptDelay), ReasonOutranked
		if c.Member.ID == a.Ordered {
			due = p.now
		}
		if due.After(p.now) {
			why.Code, why.Delay = ReasonDelayed, c.Member.PreemptDelay
		} else if p.Spread && p.count(c, true)+1 < p.count(holder, false) {
			why.Code = ReasonFewer
		}
	}
	return due, why
}

// objection returns why the backends speak against a move to c, whatever its rank. They do not if another check has degraded
// the holder: its operator has said what that is worth.
func (p *placer) objection(a Address, holder, c Candidate, compared comparison) (why Reason, found bool) {
	here, there := holder.service(), c.service()
	if !p.comparable || here == nil || there == nil {
		return Reason{}, false
	}
	lowered := here.Lowered && !there.Lowered
	askedToLeave := lowered && here.MonitorFails
	excused := holder.Excuse.Failure
	switch {
	case there.Dead && !here.Dead:
		why.Code, why.Detail = ReasonLacks, "a working HAProxy"
	case here.Dead, holder.otherFailures() > c.otherFailures():
		return Reason{}, false
	case p.FailedTrial.holdsAt(here):
		why.Code = ReasonFailedTrial
	case a.Trial.holdsAt(here) && (a.Trial.Observed || a.Trial.remainingAt(holder.Report) != Failure{}):
		why.Code = ReasonOnTrial
	case excused.Lowered && here.Lowered, compared.better() && !compared.without(excused).better():
		why.Code = ReasonExcused
	case len(compared.lacking) > 0 && !askedToLeave:
		why.Code, why.Detail = ReasonLacks, ListNames(namesOf(compared.lacking), len(compared.lacking))
	case lowered && !compared.better() && mayNotHelp(here, there, compared):
		why.Code = ReasonMayNotHelp
	}
	return why, why.Code != ""
}

// otherFailures returns how many checks of c fail, besides a check of HAProxy that has lowered the priority.
func (c Candidate) otherFailures() int {
	n := 0
	for _, check := range c.Report.Checks {
		n += toInt(check.Known && !check.OK)
	}
	return n - toInt(c.service().Lowered)
}

// holdsAt reports whether the trial of f keeps the address at a holder with the Service s. It does not if the holder has
// lowered its priority because of another failure.
func (f Failure) holdsAt(s *Service) bool {
	return f != Failure{} && (!s.Lowered || f.appearsAt(s))
}

// mayNotHelp reports whether a standby may be no better off than a holder that has lowered its own priority. Balancers notice
// a failure that they share, and its end, at different times.
func mayNotHelp(holder, standby *Service, compared comparison) bool {
	// A monitor URL may also answer 503 because an operator wants the address to leave.
	asked := holder.MonitorFails && compared.serving && len(compared.lacking) == 0
	switch {
	case standby.Empty && !holder.Empty, standby.Overdue && !holder.MonitorFails:
		return true
	case len(compared.lost) > 0 && len(compared.restored) == 0 && !asked && !standby.Overdue:
		return true
	case holder.Overdue || standby.Overdue:
		return false
	}
	return slices.ContainsFunc(holder.Backends, func(b Backend) bool {
		other, listed := standby.backend(b.Name)
		return b.State == BackendUnknown || b.State != BackendWorks && listed && other.State == BackendUnknown
	})
}
