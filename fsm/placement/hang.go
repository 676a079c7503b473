package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// tolerateShortHangs treats a holder whose balancer hangs as healthy until the hang has lasted long enough to fail over. A hang
// that ends in a moment should not run the FAULT hooks, nor restart the hold-down timers for failing probes or backends. Only a
// leader tracks when a hang began, so without a leader a hang is a fault at once.
func (v *View) tolerateShortHangs(now time.Time) {
	for i, candidate := range v.Members {
		if !candidate.Reachable || !candidate.Report.OnlyHangs() {
			continue
		}
		p, healthy := newPlacer(*v, now), candidate.withoutHang()
		for _, addr := range v.Addresses {
			if addr.Holder != candidate.Member.ID || v.Leader == "" || !isEligible(healthy) {
				continue
			}
			record := p.currentSymptomRecord(addr, candidate, fsm.SymptomHang)
			healthy.hungAt = now.Add(-record.Age(now))
			v.Members[i].hungAt = healthy.hungAt
			if holdDown := p.remainingHoldDown(addr, record, p.holdDownForHang(addr, candidate)); !holdDown.until.IsZero() {
				healthy.hangWait = &holdDown
				healthy.hungCheck = &candidate.Report.Checks[slices.IndexFunc(candidate.Report.Checks, fsm.Check.ShowsHang)]
				v.Members[i] = healthy
				break
			}
		}
	}
}

// holdDownForHang returns a Reason whose Delay is how long the holder's balancer must hang before addr fails over, not counting
// any hold-down from earlier hangs. There is no delay if the best standby would serve all clients, or if there is no standby.
// Even then, a short delay applies while addr is still moving, or while `buoy bridge` relays the holder's clients to another
// balancer.
func (p *placer) holdDownForHang(addr Address, holder Candidate) fsm.Reason {
	why := fsm.Reason{Code: fsm.ReasonMayPass, Delay: timesBySymptom[fsm.SymptomHang].holdDown}
	targets := p.rankTargets(addr)
	switch {
	case holder.Report.Bridged && holder.Member.MoveAfter > 0:
		why.Delay = min(why.Delay, holder.Member.MoveAfter)
	case addr.Moving: // The cloud would not accept another move yet, so waiting costs nothing.
	case len(targets) == 0:
		return fsm.Reason{}
	case targets[0].concerns.worstLoss() == losesAll, targets[0].concerns.has(cannotBeReached, wasCutOff):
		// Use the longest hold-down: the holder at least serves between its hangs, while the best standby would probably not
		// serve at all.
		return poorTargetReason(targets[0], timesBySymptom[fsm.SymptomHang].maxHoldDown)
	case targets[0].concerns.worstLoss() >= losesSome:
		return poorTargetReason(targets[0], why.Delay)
	default:
		return fsm.Reason{}
	}
	return why
}

// withoutHang returns a copy of the member in which each health check that timed out on its balancer is marked as passing. The
// health and the effective priority are recomputed accordingly.
func (c Candidate) withoutHang() Candidate {
	report := *c.Report
	report.Checks = slices.Clone(report.Checks)
	for i, check := range report.Checks {
		if check.ShowsHang() {
			report.Checks[i] = fsm.Check{Name: check.Name, Known: true, OK: true, Output: check.Output, Since: check.Since}
		}
	}
	report.Health, report.Priority = fsm.AssessHealth(c.Member.Priority, report.Checks)
	if report.Service != nil {
		alive := *report.Service
		alive.Dead = false
		report.Service = &alive
	}
	c.Report = &report
	return c
}
