package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// failedCall is a call of the Claimer that has failed, and what follows from that.
type failedCall struct {
	order   fsm.Order
	outcome assigner.Outcome
	err     error

	refusals refusalSeries // the address's series, including this call
	retryAt  time.Time     // the earliest time for the next call
}

// noteFailure records that a call of the Claimer has failed, and schedules the next call.
func (l *loop) noteFailure(a *address, o fsm.Order, out assigner.Outcome, err error) {
	now := time.Now()
	if errors.Is(err, context.Canceled) { // reconcile has cancelled the call, and may have set another target already
		if a.target == o.To {
			a.scheduleCall(now.Add(retryDelay(0, 0, err)))
		}
		return
	}
	if out.Away {
		l.noteFoundElsewhere(a, o.IP, out.From, now)
	}
	refusals := a.refusals
	if l.cfg.hasQuota() { // The series only serves to spare requests.
		refusals.noteOutcome(o.To, out, err)
	}
	delay := retryDelay(a.failures, a.failingFor(now), err)
	if refusals.isLong(now) {
		delay = l.takeTurn(a, out, now).Sub(now)
	}
	was := a.lastCause
	a.noteFailure(failedCall{order: o, outcome: out, err: err, refusals: refusals, retryAt: now.Add(delay)}, now)

	isCauseOpen := l.self.faultOf(causeClaim) == "" || l.selfTest.hasNewOption(o.IP, l.published.Load().decision)
	switch {
	case refusals.isLong(now):
		if out.Declined {
			l.tryNextTarget(o, err, now)
		}
	case isOwnFault(err) && isCauseOpen: // a self-test tells whether this node or the target is at fault
		l.selfTest.requestAfter(err, fsm.Refusal{IP: o.IP, Member: o.To}, now)
	}
	// Only its text tells what an operator's program has run into, and that text may have a time in it.
	hasNewOutput := was.Key == view.CauseOtherError && oneline.WithoutNumbers(a.lastCause.Text) != oneline.WithoutNumbers(was.Text)
	if a.lastCause.Key != was.Key || hasNewOutput {
		l.log.Warn("cannot move or verify the address", "ip", o.IP, "error", err, "own_fault", isOwnFault(err), "retry_in", delay)
	}
}

// retryDelay returns how long to wait after a failed call of the Claimer: 0.25, 0.5, 1 and 2 s, then 2 s for a minute, then
// up to 15 s, with jitter. It is never less than the cloud has asked for.
func retryDelay(failures int, failing time.Duration, err error) time.Duration {
	delay := clock.Backoff(250*time.Millisecond, 2*time.Second, failures)
	if failing > time.Minute {
		delay = min(2*time.Second+(failing-time.Minute)/8, 15*time.Second)
	}
	if failures > 3 {
		delay = time.Duration(float64(delay) * (0.9 + 0.2*rand.Float64()))
	}
	if cloudErr, ok := errors.AsType[*assigner.Error](err); ok {
		delay = max(delay, cloudErr.RetryAfter)
	}
	return delay
}

// isOwnFault reports whether err is the fault of this node or of the order's target, not of the cloud.
func isOwnFault(err error) bool { return assigner.ClassOf(err) == assigner.Own }
