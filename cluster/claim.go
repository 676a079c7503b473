package cluster

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// claimAddress makes sure that the address is at place.Member, and moves it there if it is not. The Claimer does that
// in the background, and asks the fence before it writes.
func (l *loop) claimAddress(place placement.Placement, state fsm.State, now time.Time) {
	addr := l.lead.addresses[place.IP]
	order := l.addEarlierAttempts(l.orderFor(place, state, now)) // That only adds durations for the history.
	memory := l.loadMemory(place.IP, state)
	facts := claimFacts{
		now: now, order: order, state: state, addr: *addr, memory: memory,
		self: l.cfg.Member, bootedAt: now.Add(-l.cfg.Boottime()),
		term: l.lead.term, readyAt: l.lead.readyAt, wroteLast: l.lead.wroteLast,
	}
	request := buildRequest(facts)

	if facts.isKnownElsewhere() {
		l.lead.orderedAt = now // A ticket probably follows at once, so updateLog holds other entries back.
	} else if !facts.isHeldByKeepalived() {
		// Only a commit shows that this leader still has a majority. The two kinds of claim that write at once commit a
		// ticket. Any other claim verifies first, and may find nothing to write. The claim does not wait for the
		// barrier, but exitIfStalled acts if the barrier is never committed.
		l.startBarrierIfStale()
	}

	// If this machine has kept the address from a former term (keep.go), or has it by hand (manual.go), it is the
	// target, and the claim is not a move. The claim then belongs neither in the history nor in a mail. But if the log
	// has an order, the claim must record how that order has ended.
	isOwnRecord := effectiveClaim(state, place.IP).Holder == place.Member
	isHere := l.isKept(place.IP) || slices.Contains(l.listManual(), place.IP)
	isStillHere := isHere && isOwnRecord && state.Orders[place.IP].To == ""
	logsOrder := !isStillHere && !hasPostponedTransfer(state, place.IP)

	fence := &claimFence{node: l.Node, lead: l.lead, order: order, logsOrder: logsOrder}
	request.Fence = fence.takeTicket
	call := l.beginCall(place.IP, place.Member, state, now)
	request.Sparing = l.cfg.hasQuota() && addr.refusals.isOld(now)
	request.OnFailedPolls = func() { l.postToLoop(func(*loop) { call.pollsFail = true }) }
	l.wg.Go(func() {
		outcome, err := l.cfg.Claimer.Ensure(call.ctx, request)
		completedOrder := fence.finish()
		isUnchanged := err == nil && !outcome.Moved && outcome.Writes == 0
		l.endCall(call, isUnchanged, func() { l.handleClaimResult(addr, completedOrder, outcome, isStillHere, err) })
	})
}

// handleClaimResult acts on what the Claimer has returned for order. isStillHere says that this machine had the
// address already when the claim began.
func (l *loop) handleClaimResult(
	addr *address, order fsm.Order, outcome assigner.Outcome, isStillHere bool, err error,
) {
	l.lead.claimMemory[order.IP] = outcome.After
	if err != nil {
		// noteFailure schedules the next attempt. It does not count context.Canceled as a failure, so a cancelled call
		// delays no claim for a new target.
		l.noteFailure(addr, order, outcome, err)
		return
	}
	addr.noteClaimed()
	l.noteLastSeenAt(order.IP, outcome.Instance)
	if isStillHere && outcome.From == "" { // The Claimer has found the address on no other machine either.
		outcome.Moved = false
	}
	l.noteConfirmed(addr, order, outcome)
}

// hasPostponedTransfer reports whether an operator's transfer of ip waits for the end of a pause. If the holder claims
// a vacant address meanwhile, it logs neither its order nor its claim, because each would replace the transfer.
func hasPostponedTransfer(state fsm.State, ip netip.Addr) bool {
	order := state.Orders[ip]
	isPendingTransfer := order.Code == fsm.ReasonRequested && order.Accepted.IsZero()
	return state.Paused != nil && isPendingTransfer && order.To != state.Claims[ip].Holder
}
