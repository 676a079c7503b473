package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// challengeResult says whether, when and why a standby takes an address from its eligible holder.
type challengeResult struct {
	outranks bool
	due      time.Time // when the standby may take over; zero if it may not
	until    time.Time // when the reason ends, if it may not and that is known
	why      fsm.Reason
	rescues  bool // the standby would serve clients that the holder does not serve
}

func (r challengeResult) isDue(now time.Time) bool {
	return r.outranks && !r.due.IsZero() && !r.due.After(now)
}

// comesBefore reports whether the standby of r will take over before the standby of other.
func (r challengeResult) comesBefore(other challengeResult) bool {
	return !r.due.IsZero() && (other.due.IsZero() || r.due.Before(other.due))
}

// barred returns r for a standby that may not take over, for the reason code.
func (r challengeResult) barred(code fsm.Code) challengeResult {
	r.due, r.why.Code, r.why.Failure = time.Time{}, code, fsm.Failure{}
	return r
}

// delayedBy returns r for a standby that takes over after w.
func (r challengeResult) delayedBy(w wait) challengeResult {
	if w.until.After(r.due) {
		r.due, r.why = w.until, w.why
		r.why.Failure = fsm.Failure{}
	}
	return r
}

// challengeHolder decides whether the standby c takes a from its eligible holder: as a rescue if it would serve clients that the
// holder does not serve, and otherwise by its rank.
func (p *placer) challengeHolder(a Address, holder, c Candidate) challengeResult {
	if r, helps := p.rescue(a, holder, c); helps {
		r.rescues = true
		return r //lab:rescue
	}
	r := challengeResult{outranks: p.outranksHolder(c, holder), due: p.now}
	r.why = fsm.Reason{Member: c.displayName(), Rank: c.effectivePriority(), Over: holder.effectivePriority()}
	compared := p.compareService(holder, c)
	if objection, found := p.findObjection(holder, c, compared); found {
		r.why.Detail = objection.Detail
		return r.barred(objection.Code)
	}
	// A failure that HAProxy observes in the clients' requests comes and goes, so it may follow even a plain preemption.
	r.why.Failure = newFailure(compared.observed, false)
	return p.decidePreemption(a, holder, c, r)
}

// decidePreemption completes r with when and why c may take a by its rank. Any doubt about c forbids that.
func (p *placer) decidePreemption(a Address, holder, c Candidate, r challengeResult) challengeResult {
	// If the checks of c have lowered its priority as much, both may have the same fault, such as shared backends. A move
	// would then not help.
	degraded := holder.Report.Health == fsm.HealthDegraded && holder.priorityPenalty() > c.priorityPenalty()
	switch {
	case a.isRefused(c):
		r.until, r.why.IP = a.Refused[c.Member.ID], a.IP
		return r.barred(fsm.ReasonRefused)
	case p.mightBeUnreachable(a, c):
		return r.barred(fsm.ReasonMayNotBeReached)
	case p.wasSilentAt(a, c): // Only a holder can be probed at the floating IP, so nothing can show that c has recovered.
		return r.barred(fsm.ReasonWasSilent)
	case c.Damped():
		r.until, r.why.Flaps = c.DampedUntil(), len(c.Faults)
		return r.barred(fsm.ReasonDamped)
	case c.Report.HasNoServer():
		return r.barred(fsm.ReasonNoServer)
	case a.Pinned == a.Holder && !degraded:
		return r.barred(fsm.ReasonPinned)
	case c.Member.Priority == fsm.OwnerPriority:
		r.why.Code = fsm.ReasonOwner
	case degraded:
		r.why.Code = fsm.ReasonDegraded
	case !c.Member.Preempt: //lab:no-preempt
		return r.barred(fsm.ReasonNoPreempt)
	default:
		r = p.awaitPreemptDelay(a, holder, c, r)
	}
	if degraded {
		return r // The operator's weights decide.
	}
	until, showing := p.awaitEndOfTrial(a, holder)
	if showing {
		return r.barred(fsm.ReasonOnTrial)
	}
	onTrial := r.why
	onTrial.Code = fsm.ReasonOnTrial
	return r.delayedBy(wait{until, onTrial})
}

// wasSilentAt reports whether a has left c because it did not answer there. While c has no address, the other addresses count too.
func (p *placer) wasSilentAt(a Address, c Candidate) bool {
	return slices.ContainsFunc(p.Addresses, func(each Address) bool {
		_, wasSilent := each.SilentAt[c.displayName()]
		return wasSilent && (each.IP == a.IP || p.countAddresses(c, false) == 0)
	})
}

// awaitPreemptDelay completes r for an ordinary preemption by c.
func (p *placer) awaitPreemptDelay(a Address, holder, c Candidate, r challengeResult) challengeResult {
	r.why.Code = fsm.ReasonOutranked
	if p.Spread && p.countAddresses(c, true)+1 < p.countAddresses(holder, false) {
		r.why.Code = fsm.ReasonFewer
	}
	if c.Member.ID == a.Ordered {
		return r
	}
	delayed := r.why
	delayed.Code, delayed.Delay = fsm.ReasonDelayed, c.Member.PreemptDelay
	return r.delayedBy(wait{c.since.Add(c.Member.PreemptDelay), delayed})
}

// findObjection returns why the state of the backends forbids a move to c by its rank. If more of the holder's other checks fail,
// the operator's weights for those checks decide, unless c would lose the address again at once, or has no valid certificate.
func (p *placer) findObjection(holder, c Candidate, compared serviceComparison) (why fsm.Reason, found bool) {
	there := c.reportedService()
	wouldKeep := len(compared.lacking) == 0 || c.withSoftWeight().effectivePriority() >= holder.effectivePriority()
	lacksCertificate := c.lacksOnlyCertificate() && slices.ContainsFunc(compared.lacking, isHTTPSPort)
	switch {
	case there != nil && there.Dead && !compared.isHolderDead:
		why.Code, why.Detail = fsm.ReasonLacks, "any request"
	case compared.isHolderDead, holder.countOtherFailures() > c.countOtherFailures() && wouldKeep && !lacksCertificate:
		return fsm.Reason{}, false
	case p.findGain(holder, c, compared, holder.Excuse.Failure) < p.findGain(holder, c, compared, fsm.Failure{}):
		why.Code = fsm.ReasonExcused
	case len(compared.lacking) > 0:
		why.Code, why.Detail = fsm.ReasonLacks, fsm.ListBackends(backendNames(compared.lacking))
	case p.isStarved(c):
		why.Code, why.Detail = fsm.ReasonLacks, ownRequestName
	case holder.isLoweredAgainst(c):
		why.Code = fsm.ReasonMayNotHelp
	}
	return why, why.Code != ""
}

// countOtherFailures returns how many checks of c fail, besides a check of HAProxy that has lowered the priority.
func (c Candidate) countOtherFailures() int {
	n := 0
	for _, check := range c.Report.Checks {
		n += boolToInt(check.Known && !check.OK)
	}
	return n - boolToInt(c.isLowered())
}
