package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// address is what a leader knows about one floating IP. holder.go says how that relates to what the log knows.
type address struct {
	target string // ID of the member at which the address belongs
	observedLocation
	// abandoned is the last order that was given up. The cloud may still carry it out until abandonedUntil.
	abandoned      fsm.Order
	abandonedUntil time.Time

	memory                 *assigner.Memory // what the last claim has left for the next; nil before loadMemory
	call                   *claimerCall     // the call of the Claimer that is under way; nil if there is none
	due                    time.Time        // when to call the Claimer next, unless the address must move at once
	verificationsSinceMove int              // how many of verifyDelaysAfterMove have been used
	drift                  suspectedDrift   // what the hints suggest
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
	refusals     refusalSeries
	missing      bool // the cloud does not know the address
	// isUnanswered says that the cloud no longer says where the address is, so observedLocation may be out of date.
	isUnanswered bool
	// failsForAll says that the last call would have failed on any member.
	failsForAll bool
	// pollsFail says that the cloud has accepted the move of the current call,
	// and has failed to answer questions about it.
	pollsFail bool
}

// isConfirmed reports whether the address is where it belongs.
func (a *address) isConfirmed() bool { return a.target != "" && a.member == a.target }

// isAtRest reports whether the address is where it belongs, and nothing is due but routine verifications.
func (a *address) isAtRest() bool {
	return a.isConfirmed() && !a.mustVerify && a.reclaimCause == "" && a.failures == 0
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

// notePlacement records where the address belongs now, and since when the bridge keeps it at its holder.
func (a *address) notePlacement(place placement.Placement, now time.Time) {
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
}

// noteReach makes a verification due when probes get lost, because somebody may have moved the address away. It does
// not interrupt an order.
func (a *address) noteReach(viewAddr placement.Address, now time.Time) {
	if viewAddr.Reach.Unanswered && !a.probesLost && a.failures == 0 && viewAddr.Ordered == "" {
		a.due = now
		a.mustVerify = true
	}
	a.probesLost = viewAddr.Reach.Unanswered
}
