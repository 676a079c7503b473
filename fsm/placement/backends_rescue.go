package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// rescueFailingBackends decides whether and when addr should move to the standby target because backends are down on the holder,
// or the holder's clients get only 5xx responses. helps is false if the standby would not serve clients better, or if the holder's
// settings disable such moves.
func (p *placer) rescueFailingBackends(addr Address, holder Candidate, target rankedTarget) (result takeover, helps bool) {
	standby := target.Candidate
	compared := p.compareService(holder, standby)
	if !holder.allowsMoveForBackends() {
		return result, false // The holder's settings (soft_weight 0 or priority 255) disable moves because of backends.
	}
	var bindsWait wait
	if returnsOnlyForBinds(addr, standby, compared) {
		compared, bindsWait = p.postponeBinds(addr, holder, target, compared)
	}
	benefit := p.assessBenefit(holder, standby, compared, holder.Excuse.Failure)
	if benefit == noBenefit {
		return result, false
	}
	result = takeover{due: p.now, why: describeRescue(holder, standby, compared)}
	if benefit == possibleBenefit && p.answersMoreOwnRequests(holder, standby) {
		// The holder's clients get only errors, but there is no failed backend to name as the reason for the move. Name the
		// site's home page instead, which each balancer requests from its own HAProxy as a test.
		result.why.Code = fsm.ReasonServesBetter
		result.why.Detail = fsm.HomePage
		result.why.Failure.Starved = true
	}
	toTry := p.listBackendsToTry(holder, standby)
	isUnchecked := benefit == possibleBenefit && len(toTry) > 0 && !result.why.Failure.Starved
	if isUnchecked {
		compared.servedSize -= totalSize(p.listUncheckedFailures(holder)) // HAProxy takes their servers for up.
		result.why.Code, result.why.Detail = fsm.ReasonServesBetter, holder.describeBackends(toTry)
		result.why.Failure = newFailure(toTry, false)
		result.why.Failure.Unchecked = true
	}
	servesNobody := compared.replacesDeadHAProxy || holder.yieldsWithoutServers()
	switch {
	case servesNobody && target.reportedService() != nil:
		result.outranks = true // The standby's HAProxy is known to do better, whatever its other checks say.
	case servesNobody, result.why.Code == fsm.ReasonServesBetter:
		result.outranks = holder.yieldsForBackends(standby)
	default:
		// The holder may still serve all its clients, so only the priorities could keep the address from moving back.
		result.outranks = result.why.Rank > result.why.Over
	}

	// If the holder still serves some clients, a move could lose them too.
	servesSome := compared.servedSize > 0 && !p.servesOnlyErrors(holder)
	if target.concerns.has(noNetwork) || (servesSome && target.concerns.worstLoss() >= mayLoseAll) {
		result.why.Interface = p.findLostInterface(addr, standby)
		return result.blockedBy(fsm.ReasonMayNotBeReached), true
	}
	if target.concerns.has(damped) && flapDeadline(addr).After(p.now) {
		// The standby has itself failed repeatedly, and the address has reached its limit of moves per time window. Wait until
		// that limit allows another move.
		why := result.why
		why.Code = fsm.ReasonDamped
		why.Flaps = len(target.Faults)
		return result.delayedBy(wait{flapDeadline(addr), why}), true
	}

	record := p.currentSymptomRecord(addr, holder, fsm.SymptomBackends)
	if compared.replacesDeadHAProxy {
		record.Followed = 0 // A dead HAProxy is a certain fault, so skip the hold-down from earlier moves that did not help.
	} else if p.assessBenefit(holder, standby, compared, mergeFailures(holder.Excuse.Failure, record.Failure)) == benefit {
		// Backends that also failed after an earlier move normally hold down the next move. Skip that hold-down, because the
		// holder's other failures justify this move by themselves.
		record.Followed = 0
	}
	move := backendRescue{compared: compared, benefit: benefit, servesSome: servesSome, isUnchecked: isUnchecked}
	why := holdDownForBackends(target, record, move)
	return result.delayedBy(p.remainingHoldDown(addr, record, why)).delayedBy(bindsWait), true
}

// backendRescue collects what clients stand to win and lose if the address moves because backends are down on its holder.
type backendRescue struct {
	compared   serviceComparison
	benefit    moveBenefit
	servesSome bool // true if the holder still serves some clients
	// isUnchecked is true for the trial of unchecked backends. All other backends of the holder are idle then.
	isUnchecked bool
}

// holdDownForBackends returns a Reason whose Delay is how long backends must have been down on the holder before the address moves
// to target. The delay grows with the risk of the move, and is 0 for a target that is clearly better. record is the history of the
// failure, including how often it has recurred after a move.
func holdDownForBackends(target rankedTarget, record fsm.Doubt, move backendRescue) fsm.Reason {
	servesMost := move.servesSome && !move.isUnchecked && move.compared.servedSize >= move.compared.restoredSize()
	if record.Followed > 0 {
		failedTrial := fsm.Reason{Code: fsm.ReasonFailedTrial, Member: target.displayName(), Delay: partialFailureHoldDown}
		if servesMost {
			// The backends failed on the new holder too after the last move, and another move would interrupt at least as much
			// traffic as it could restore. So use the long hold-down.
			return failedTrial
		}
		if record.Failure.Observed {
			// The backends failed on the new holder too after the last move, and HAProxy noticed that from failed client requests
			// (`observe`). It marks such servers up again with each passing health check, so some requests still succeed and the
			// next move can wait.
			return failedTrial
		}
	}
	if target.concerns.has(recentlyUnanswered) {
		// The floating IP recently did not answer while this standby held it. Only moving it there again could show whether it
		// would answer now, so the move is a gamble.
		if servesMost {
			// The holder still serves at least as much traffic as the move could restore, so wait long before putting that
			// traffic at risk.
			return poorTargetReason(target, partialFailureHoldDown)
		}
		if move.servesSome && target.concerns.has(damped) {
			// The standby has failed repeatedly, so wait long before entrusting it with the few clients that the holder still
			// serves.
			return poorTargetReason(target, partialFailureHoldDown)
		}
	}
	holdDown := timesBySymptom[fsm.SymptomBackends].holdDown
	switch {
	case move.benefit == possibleBenefit:
		// The holder serves nobody, but the standby may share its fault, so wait briefly.
		return poorTargetReason(target, holdDown)
	case move.compared.replacesDeadHAProxy:
		return poorTargetReason(target, 0) // Any running balancer is better than a dead HAProxy, so move at once.
	case target.concerns.worstLoss() >= mayLoseAll:
		// The standby may not serve clients either, so give the holder a moment to recover.
		return poorTargetReason(target, holdDown)
	}
	return poorTargetReason(target, 0)
}

// describeRescue returns the Reason for moving an address to the standby target because backends fail on the holder. Unless the
// holder's HAProxy is dead, the Reason's Failure names what is wrong on the holder, so that the leader can later tell whether the
// new holder has the same failure.
func describeRescue(holder, target Candidate, compared serviceComparison) fsm.Reason {
	why := fsm.Reason{
		Code: fsm.ReasonDegraded, Member: target.displayName(),
		Rank: target.effectivePriority(), Over: holder.withSoftWeight().effectivePriority(),
	}
	if compared.replacesDeadHAProxy {
		return why
	}
	why.Failure = newFailure(slices.Concat(compared.failing, compared.observed), holder.hasLoweredPriorityUnlike(target))
	if compared.isStandbyBetter() {
		why.Code, why.Detail = fsm.ReasonServesBetter, holder.describeBackends(compared.restored)
		// Record as the cause of the move only the backends that it is expected to fix. Otherwise a backend that was already down
		// on the standby would later make the move look like a failure.
		why.Failure = newFailure(slices.Concat(compared.restored, compared.observed), why.Failure.Lowered)
	}
	return why
}
