package cluster

import (
	"errors"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// address is what a leader knows about one floating IP. holder.go says how that relates to what the log knows.
//
// Other files read its fields, but only the methods in this file change them. They follow the life of an address:
// something makes a call of the Claimer due, the call runs, and it either finds the address or fails.
type address struct {
	target string // ID of the member at which the address belongs
	observedLocation
	// abandoned is the last order that was given up. The cloud may still carry it out until abandonedUntil.
	abandoned      fsm.Order
	abandonedUntil time.Time

	call                   *claimerCall   // the call of the Claimer that is under way; nil if there is none
	due                    time.Time      // when to call the Claimer next, unless the address must move at once
	verificationsSinceMove int            // how many of verifyDelaysAfterMove have been used
	drift                  suspectedDrift // what the hints suggest
	// bridgedSince is since when the address stays at its holder because the bridge serves the clients; otherwise
	// it is zero.
	bridgedSince time.Time
	external     externalChanges // counts how often something else has moved the address away
	probesLost   bool            // placement.Reach.Unanswered at the last step: probes of the client path got no answer
	mustVerify   bool            // such probes were lost, and the cloud has not been asked since
	hintsAgreed  bool            // the hints have shown the address where the last move has brought it
	// wasVacant says that the last verification has found assigner.Holding.Vacant, and that nothing has contradicted
	// that since.
	wasVacant bool
	// reclaimCause is why the provider needs a new claim, although nothing has moved the address away. It is "" if the
	// provider needs none.
	reclaimCause reclaimCause

	// The following fields describe how the latest calls of the Claimer have failed: see retry.go.
	failures     int
	failingSince time.Time
	lastError    string
	lastCause    view.ErrorCause
	lastAdvice   remedy.Advice
	wasDeclined  bool // the cloud has declined the last claim
	refusals     refusalSeries
	missing      bool // the cloud does not know the address
	// isUnanswered says that the cloud no longer says where the address is, so observedLocation may be out of date.
	isUnanswered bool
	// failsForAll says that the last call would have failed on any member.
	failsForAll bool
}

// isConfirmed reports whether the address is where it belongs.
func (a *address) isConfirmed() bool { return a.target != "" && a.member == a.target }

// isAtRest reports whether the address is where it belongs, and nothing is due but routine verifications.
func (a *address) isAtRest() bool {
	return a.isConfirmed() && !a.mustVerify && a.reclaimCause == "" && a.failures == 0
}

// hasFailingPolls reports whether the cloud does not say how far the move of the current call is.
func (a *address) hasFailingPolls() bool { return a.call != nil && a.call.pollsFail }

// failingFor returns how long the calls for the present target have been failing, or 0 if none has failed.
func (a *address) failingFor(now time.Time) time.Duration {
	if a.failures == 0 {
		return 0
	}
	return now.Sub(a.failingSince)
}

// unansweredOrder returns the open order for the address. The cloud has not accepted it, but may have carried it out
// without an answer. An order that was given up still counts for lateOrderWindow,
// as long as the address belongs at its holder.
func (a *address) unansweredOrder(place placement.Placement, state fsm.State, now time.Time) fsm.Order {
	order, isOpen := state.OpenOrder(place.IP)
	if !isOpen && a.abandonedUntil.After(now) && place.Member == state.Claims[place.IP].Holder {
		return a.abandoned
	}
	return order
}

// lateOrderWindow is how long the cloud may take to carry out a request that it has not answered.
const lateOrderWindow = 45 * time.Second

// What makes a call due.

// noteDecision records what a step has decided: where the address belongs, since when the bridge keeps it at its
// holder, and whether probes of the client path get lost.
func (a *address) noteDecision(place placement.Placement, viewAddr placement.Address, now time.Time) {
	if why := place.Reason.Code; why == fsm.ReasonBridged {
		a.bridgedSince = fsm.Earliest(a.bridgedSince, now)
	} else if why == fsm.ReasonHolding || why == fsm.ReasonMoving {
		a.bridgedSince = time.Time{}
	}
	// While the targets take turns, the next counts only from its attempt, so that the status agrees with the order.
	awaitsTurn := a.failures > 0 && a.refusals.hasLongRefused(place.Member, now) && a.due.After(now)
	if a.target != place.Member && !awaitsTurn {
		a.target = place.Member
		a.member = "" // even if the address was seen at the new target before, it may have left since
		a.failures = 0
		a.due = now
	}
	// If probes get lost, somebody may have moved the address away. The verification does not interrupt an order.
	if viewAddr.Reach.Unanswered && !a.probesLost && a.failures == 0 && viewAddr.Ordered == "" {
		a.due = now
		a.mustVerify = true
	}
	a.probesLost = viewAddr.Reach.Unanswered
}

// noteHints notes whether, according to the hints, ip is not at the member holder. The leader verifies such an address
// after hintGracePeriod. holder is "" if no member should have it. The hints count only if the address is at rest.
func (a *address) noteHints(ip netip.Addr, holder string, isAtRest bool, hints memberHints, now time.Time) {
	switch {
	case !isAtRest:
		a.drift = suspectedDrift{}
	case !hints.contradict(ip, holder):
		a.drift = suspectedDrift{}
		a.hintsAgreed = a.hintsAgreed || hints[holder] != nil
	case a.drift.since.IsZero():
		a.drift = suspectedDrift{since: now, verifyAt: now.Add(hintGracePeriod)}
	}
}

// requireClaim records that the provider needs a new claim, although nothing has moved the address away.
func (a *address) requireClaim(cause reclaimCause, now time.Time) {
	a.reclaimCause = cause
	switch cause {
	case reclaimLapsed:
		a.member = "" // The address is nowhere, which even a paused cluster must find out.
		a.due = now
	case reclaimManual:
		a.wasVacant = false // During a pause, the holder must not claim the address any more.
		a.due = now
	case reclaimFromKeepalived:
		// The verification that has found this plans the next call.
	}
}

// noteManualElsewhere makes a call due, because an operator has added the address to another member by hand.
func (a *address) noteManualElsewhere(now time.Time) {
	a.wasVacant = false // During a pause, the holder must not claim the address any more.
	a.due = now
}

// scheduleCall plans the next call for due. Unlike resumeAt it keeps the failures, because the cloud may still fail.
func (a *address) scheduleCall(due time.Time) { a.due = due }

// A call of the Claimer.

// beginCall records that call is under way. If the hints have asked for a verification, this call makes it.
func (a *address) beginCall(call *claimerCall, now time.Time) {
	a.drift.rescheduleIfDue(now)
	if call.to != "" && len(a.refusals.targets) == 0 {
		a.refusals.since = call.firstTriedAt // Once the cloud has refused this leader, the series keeps its date.
	}
	a.call = call
}

// endCall records that the current call has ended. hasVerified says that it counts as the verification that lost probes
// have asked for.
func (a *address) endCall(hasVerified bool) {
	a.call = nil
	if hasVerified {
		a.mustVerify = false
	}
}

// noteClaimed records that a claim has succeeded. Nothing else ends the need for a new claim, because a verification
// writes nothing.
func (a *address) noteClaimed() {
	a.reclaimCause = ""
	a.wasVacant = false
}

// What a call has found.

// noteOccupied records that a claim has found the address at an instance, so that it is not vacant.
func (a *address) noteOccupied() { a.wasVacant = false }

// noteVerified records that a verification has got the answer holding, from which step follows. An order that was given
// up may still arrive if the address is at its target. After any other answer, the leader stops waiting for that order.
func (a *address) noteVerified(holding assigner.Holding, step placement.Step) {
	a.wasVacant = holding.Vacant
	if holding.Unknown || step != placement.StepRest {
		a.abandonedUntil = time.Time{}
	}
}

// noteConfirmed records that the address is at member, and plans the next verification. hasArrived says that this is
// news. Nothing else ends a series of refusals, because a cloud that declines the claims still answers verifications.
func (a *address) noteConfirmed(member string, outcome assigner.Outcome, hasArrived bool, interval time.Duration) {
	if hasArrived {
		a.verificationsSinceMove = 0 // The next verifications follow quickly: see verifyDelaysAfterMove.
		a.drift = suspectedDrift{}   // Hints lag behind a move, so what they have said so far does not count.
		a.hintsAgreed = false
	}
	a.observedLocation = observedLocation{
		instance: outcome.Instance, member: member, verifiedAt: outcome.Confirmed, known: true,
	}
	a.due = a.planVerification(interval) //lab:next-look
	a.clearFailures()
	a.refusals = refusalSeries{}
}

// noteFoundElsewhere records that the address is at instance, which is not where it belongs. It returns how long to
// leave the address there. It plans no call, because the call that has found this may still be running, or have failed.
func (a *address) noteFoundElsewhere(instance string, isAlsoHere bool, now time.Time) (delay time.Duration) {
	if a.isConfirmed() {
		delay = a.external.recordChange(now)
	}
	a.observedLocation = observedLocation{instance: instance, verifiedAt: now, known: true, isAlsoHere: isAlsoHere}
	return delay
}

// noteUnverifiable records that the provider cannot tell the holder, so that the instance in the log counts, and plans
// the next verification. The failures stay, because the provider gives this answer without asking anyone.
func (a *address) noteUnverifiable(loggedInstance string, interval time.Duration) {
	a.observedLocation = observedLocation{instance: loggedInstance, known: true}
	a.due = a.planVerification(interval)
}

// planVerification returns when to verify the address again. After a move, each call uses up one of
// verifyDelaysAfterMove.
func (a *address) planVerification(interval time.Duration) time.Time {
	interval = chooseVerifyDelay(interval)
	if a.isConfirmed() && a.verificationsSinceMove < len(verifyDelaysAfterMove) {
		interval = min(interval, verifyDelaysAfterMove[a.verificationsSinceMove])
		a.verificationsSinceMove++
	}
	return time.Now().Add(interval)
}

// forgetExternalChanges starts counting again how often something else moves the address away.
func (a *address) forgetExternalChanges() { a.external = externalChanges{} }

// Calls that fail, and orders that are given up.

// noteFailure records how a call has failed, and plans the next call for failed.retryAt. The repair of a drift also
// waits as long as the address is to be left where it is. The hints cannot shorten the wait.
func (a *address) noteFailure(failed failedCall, now time.Time) {
	outcome, err := failed.outcome, failed.err
	if a.failures == 0 {
		a.failingSince = now
	}
	a.failures++
	a.refusals = failed.refusals
	a.failsForAll = assigner.ClassOf(err) == assigner.Shared
	a.missing = errors.Is(err, assigner.ErrNoAddress)
	a.lastError, a.lastCause = oneline.Of(err.Error()), findCloudCause(err, failed.order.IP)
	_, a.lastAdvice = remedy.SplitAdvice(err)
	a.lastAdvice.Text, a.wasDeclined = oneline.Of(a.lastAdvice.Text), outcome.Declined

	// A call that has only written does not show whether the cloud says where the address is, unless the cloud then
	// wants no request for a while.
	cloudErr, _ := errors.AsType[*assigner.Error](err)
	switch {
	case outcome.LookupFailed, cloudErr != nil && cloudErr.RetryAfter > 0:
		a.isUnanswered = true
	case outcome.Away, assigner.ClassOf(err) == assigner.Pending:
		a.isUnanswered = false
	}

	a.due = failed.retryAt
	if failed.order.Code == fsm.MoveDrift && a.external.leaveUntil.After(a.due) {
		a.due = a.external.leaveUntil
	}
	if !a.drift.verifyAt.IsZero() && a.drift.verifyAt.Before(a.due) {
		a.drift.verifyAt = a.due
	}
}

// resumeAt forgets the failed calls, because calls work again, and plans the next call for due.
func (a *address) resumeAt(due time.Time) {
	a.clearFailures()
	a.due = due
}

// clearFailures resets what noteFailure has recorded about the failed calls, except the refusals.
func (a *address) clearFailures() {
	a.failures, a.failingSince, a.missing = 0, time.Time{}, false
	a.lastError, a.lastCause = "", view.ErrorCause{}
	a.lastAdvice, a.wasDeclined = remedy.Advice{}, false
	a.isUnanswered, a.failsForAll = false, false
}

// noteAbandoned remembers for lateOrderWindow that order was given up: see unansweredOrder.
func (a *address) noteAbandoned(order fsm.Order, now time.Time) {
	a.abandoned = order
	a.abandonedUntil = now.Add(lateOrderWindow)
}
