package cluster

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// claimerCall is one call of the Claimer for an address: a claim, or a verification. It runs in a goroutine of its own,
// because the loop never waits.
type claimerCall struct {
	ip   netip.Addr
	addr *address
	to   string       // ID of the member that is to get the address; "" if the call only verifies
	lead *leaderState // of the term in which the call began

	ctx    context.Context // ends with that term at the latest
	cancel context.CancelFunc

	firstTriedAt time.Time // see dateFirstAttempt; zero if the call only verifies

	beganAtRest          bool // addr.isAtRest was true when the call began
	beganAfterLostProbes bool // addr.mustVerify was set when the call began
	sent                 bool // the request for the move may have left this machine; only the loop uses this field
	// pollsFail says that the cloud has accepted the move, and has failed to answer questions about it. Only the loop
	// uses this field.
	pollsFail bool
}

// beginCall returns a new call for ip, and records that it is under way. to is "" if the call only verifies. The
// caller starts the goroutine, which must end with endCall.
func (l *loop) beginCall(ip netip.Addr, to string, state fsm.State, now time.Time) *claimerCall {
	addr := l.lead.addresses[ip]
	ctx, cancel := context.WithCancel(l.lead.ctx)
	call := &claimerCall{
		ip: ip, addr: addr, to: to, lead: l.lead, ctx: ctx, cancel: cancel,
		beganAtRest: addr.isAtRest(), beganAfterLostProbes: addr.mustVerify,
	}
	if to != "" {
		call.firstTriedAt = l.dateFirstAttempt(ip, state, now)
	}
	addr.beginCall(call, now)
	return call
}

// endCall tells the loop that call has ended. The loop then runs handleResult, unless the call's term has ended too.
// isUnchanged says that the call has found the address where it was last seen.
func (n *Node) endCall(call *claimerCall, isUnchanged bool, handleResult func()) {
	wasCancelled := call.ctx.Err() != nil
	isRoutine := call.beganAtRest && isUnchanged && !wasCancelled
	call.cancel()
	finish := func(l *loop) {
		if isRoutine && !call.addr.isAtRest() {
			l.wakeUp() // Something has happened since the call began, and a move may be waiting for its end.
		}
		isSameTerm := l.lead == call.lead
		// Even a call that has failed counts as the verification, or the failover would wait for the cloud.
		hasVerified := call.beganAfterLostProbes && isSameTerm && !wasCancelled
		call.addr.endCall(hasVerified)
		if !isSameTerm {
			// With Config.Local, a claim may have put the address on this machine after endTerm has removed it.
			if call.to != "" {
				l.keepOrRelease(call.lead.term, call.ip)
			}
			return
		}
		handleResult()
	}
	if isRoutine {
		n.postRoutineToLoop(finish)
	} else {
		n.postToLoop(finish)
	}
}
