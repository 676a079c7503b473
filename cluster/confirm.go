package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// noteConfirmed notes that the address is at order.To. If that is news, it queues the entries that record the move and
// the new holder, which updateLog commits. It also runs after the routine claims and verifications, so usually
// nothing has moved.
func (l *loop) noteConfirmed(addr *address, order fsm.Order, outcome assigner.Outcome) {
	now := time.Now()
	confirmedAt := fsm.Earliest(outcome.Confirmed, now) // That is now if the provider cannot tell the holder.
	state := l.replica.State()
	record := state.Claims[order.IP]
	logged := state.Orders[order.IP]
	isOrderLogged := logged.To == order.To
	isAcceptedInLog := isOrderLogged && !logged.Accepted.IsZero()
	if isAcceptedInLog && outcome.Accepted.IsZero() {
		order = logged.ByOurClock() // An earlier call has made the move, perhaps under a former leader.
	}
	order.Accepted = fsm.Earliest(outcome.Accepted, order.Accepted, confirmedAt)
	if outcome.Moved {
		// If the cloud refuses every target, this node reports a claim fault, and waits longer each time before it
		// tests itself again. A write that works ends that series.
		l.selfTest.timesBlamed = 0
	}

	// The move is logged before the new holder, so that a member that becomes MASTER knows why.
	recordsOtherHolder := record.Holder != "" && record.Holder != order.To
	hasMoved := outcome.Moved || isAcceptedInLog || recordsOtherHolder
	isMoveLogged := isOrderLogged && state.HasLoggedMove(logged) // A former leader may have got that far.
	if hasMoved && !isMoveLogged {
		move := order.ToTransition(l.replica.NameOf(order.To), confirmedAt)
		l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Transition: &move})
	}
	// The entry for the holder also deletes the order that it fulfils, or any order of an earlier term.
	isRecordOutdated := record.Holder != order.To || record.Instance != outcome.Instance
	if (hasMoved || isRecordOutdated || isOrderLogged) && !hasPostponedTransfer(state, order.IP) {
		l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Claim: &fsm.Holding{
			IP: order.IP, Holder: order.To, Instance: outcome.Instance, Term: l.lead.term, Since: now,
			Silent: order.Silent && hasMoved,
		}})
	}

	hasArrived := !addr.isConfirmed() || hasMoved
	if hasArrived {
		l.logEvent("the address is at",
			"ip", order.IP, "member", l.replica.NameOf(order.To), "instance", outcome.Instance,
			"moved", hasMoved, "verified", !outcome.Unverified, "term", l.lead.term)
	}
	addr.noteConfirmed(order.To, outcome, hasArrived, l.cfg.VerifyInterval)
	delete(l.lead.blameAt, order.IP) // The series of refusals has ended.
	if hasMoved {
		l.lead.retryRefusedAddresses(now)
	}
}
