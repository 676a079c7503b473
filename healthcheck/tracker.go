package healthcheck

import (
	"cmp"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// undecidedInterval is the time between two runs of an added check until it is decided.
const undecidedInterval = time.Second

// tracker computes the status of one check from its results. It is a value: applyResult returns the next tracker.
//
// The counter is keepalived's (vrrp_scheduler.c, v2.4.3): 0..rise+fall-1, and the check passes from rise upwards. A
// success adds one below rise-1, and otherwise sets the highest value. A failure subtracts one above rise, and
// otherwise sets 0. So rise and fall are numbers of consecutive results.
type tracker struct {
	spec  Spec
	count int
	soft  softCondition

	// failuresLeft is the number of hard failures after which an added check is decided as failing. It is 0 once the check
	// is decided.
	failuresLeft int
	// firstTimeouts is the number of timeouts that have been ignored before the first status: see mayBePauseAtStart.
	firstTimeouts int

	agreedAt time.Time // when the last result agreed with the status

	status Status
}

// newTracker returns the state before the first result, as in keepalived (initialise_track_script_state): the check
// fails, and passes after one success, or after Rise with InitFail. Only with InitFail does a weight count until
// then.
func newTracker(spec Spec) tracker {
	spec.Rise, spec.Fall = max(1, spec.Rise), max(1, spec.Fall)
	t := tracker{spec: spec, count: spec.Rise - 1}
	if spec.InitFail {
		t.count = 0
	}
	t.status = Status{Name: spec.Name, Fault: spec.Weight == 0}
	if _, isHAProxy := spec.Checker.(*HAProxy); isHAProxy && !spec.Reverse {
		t.status.Service = &fsm.Service{Overdue: true} // a member without a Service would be mistaken for a balancer that is no HAProxy
	}
	if spec.InitFail {
		t.status.Weight = t.computeStatus(time.Time{}).Weight
	}
	return t
}

// newAddedTracker returns the state of a check that is added to a running Monitor. It is undecided until Rise healthy or
// Fall hard failures in a row.
func newAddedTracker(spec Spec) tracker {
	t := newTracker(spec)
	t.count = 0
	t.failuresLeft = t.spec.Fall
	return t
}

// newReplacement returns the state of a check that replaces t and begins with its status.
func (t tracker) newReplacement(spec Spec, now time.Time) tracker {
	n := newTracker(spec)
	ok := t.isPassing() != t.spec.Reverse
	switch {
	case t.isUndecided():
		return newAddedTracker(spec)
	case !t.status.Known:
		return n
	case ok != spec.Reverse:
		n.count = n.spec.Rise + n.spec.Fall - 1
	case ok:
		n.count = 0
	}
	n.soft, n.agreedAt, n.status = t.soft, t.agreedAt, t.status
	n.status = n.computeStatus(now)
	if !n.status.Equal(t.status) {
		n.status.Since = now
		n.status.Detect = 0
	}
	return n
}

// isUndecided reports whether an added check has no status yet.
func (t tracker) isUndecided() bool { return t.failuresLeft > 0 }

// retryDelay returns the time until the next run after r, or 0 if the regular interval applies.
func (t tracker) retryDelay(r Result) time.Duration {
	switch {
	case r.Inconclusive:
		return r.RetryAfter
	case t.isUndecided():
		return undecidedInterval
	case t.isFailurePending(), !t.status.Known: // The status is unknown after an ignored timeout.
		return r.RetryAfter
	}
	return 0
}

// applyResult returns the tracker after the result r of a run that ended at now.
func (t tracker) applyResult(r Result, now time.Time) tracker {
	if r.Inconclusive {
		return t
	}
	if t.mayBePauseAtStart(r) {
		t.firstTimeouts++
		return t
	}
	t.count = t.nextCount(r)
	t.soft = t.nextCondition(r, now)
	t.failuresLeft = t.nextFailuresLeft(r)
	if t.isUndecided() {
		return t
	}

	old := t.status
	t.status = t.computeStatus(now)
	t.status.Output = r.Output
	t.status.NoServer = r.NoServer || r.Cause == fsm.CauseNoBackends
	t.status.Process = cmp.Or(r.Process, old.Process)
	t.status.Cause = t.nextCause(r, old.Cause)
	if r.State == HardFailure || t.isPassing() { // Until Rise results have passed, the former kind of failure stays.
		t.status.TimedOut = r.TimedOut && !t.isPassing() && !t.spec.Reverse
	}
	t.status.Missing, t.status.MissingTotal = r.Missing, r.MissingTotal
	t.status.Service = t.completeService(r)
	if !t.status.Equal(old) {
		t.status.Since = now
		t.status.Unit = r.Unit
		t.status.Detect = 0
		switch {
		case !r.EndedAt.IsZero():
			t.status.Detect = now.Sub(r.EndedAt)
		case t.status.Warn && !old.Warn:
			t.status.Detect = now.Sub(t.soft.since)
		case !t.agreedAt.IsZero():
			t.status.Detect = now.Sub(t.agreedAt)
		}
	}
	if (r.State != HardFailure) == t.isPassing() {
		t.agreedAt = now
	}
	return t
}

// mayBePauseAtStart reports whether r is a timeout of HAProxy that is too early to give the check its first status. A
// hang takes Fall timeouts at the start too. Otherwise a short pause during a restart of buoy would move the address.
func (t tracker) mayBePauseAtStart(r Result) bool {
	_, isHAProxy := t.spec.Checker.(*HAProxy)
	isStarting := !t.status.Known && !t.isUndecided()
	return isHAProxy && isStarting && r.TimedOut && t.firstTimeouts+1 < t.spec.Fall
}

// nextCause returns why a check of HAProxy fails or warns after the result r. Until Rise results have passed, the former
// cause stays.
func (t tracker) nextCause(r Result, former string) string {
	if _, isHAProxy := t.spec.Checker.(*HAProxy); !isHAProxy || t.spec.Reverse {
		return ""
	}
	switch {
	case !t.isPassing() && r.State == HardFailure:
		return r.Cause
	case !t.isPassing():
		return former
	case t.status.Warn:
		return t.soft.cause
	}
	return ""
}

// completeService returns a copy of r.Service with the fields that depend on earlier results.
func (t tracker) completeService(r Result) *fsm.Service {
	if r.Service == nil || t.spec.Reverse {
		return nil
	}
	s := *r.Service
	s.Dead = !t.isPassing()
	s.Lowered = t.status.Warn && t.soft.weight != 0
	s.MonitorFails = s.MonitorFails && s.Lowered // a reload may cause a short 503
	return &s
}

// isPassing reports whether the check passes, before Reverse is applied.
func (t tracker) isPassing() bool { return t.count >= t.spec.Rise }

// isFailurePending reports whether a passing check has failed, but not yet Fall times.
func (t tracker) isFailurePending() bool {
	return t.isPassing() && t.count < t.spec.Rise+t.spec.Fall-1
}

// nextCount returns the counter after r. A soft failure counts as a success.
func (t tracker) nextCount(r Result) int {
	rise, fall := t.spec.Rise, t.spec.Fall
	switch {
	case r.State != HardFailure && t.count < rise-1:
		return t.count + 1
	case r.State != HardFailure:
		return rise + fall - 1
	case t.count > rise && !r.Certain:
		return t.count - 1
	default:
		return 0
	}
}

// nextFailuresLeft returns the value of failuresLeft after the result r.
func (t tracker) nextFailuresLeft(r Result) int {
	switch {
	case t.failuresLeft == 0 || t.isPassing() || r.Certain:
		return 0
	case r.State == HardFailure:
		return t.failuresLeft - 1
	}
	return t.failuresLeft
}

// computeStatus returns the status for the counter and the soft condition. A positive weight counts while the check passes,
// a negative weight while it fails. Reverse changes the sign (keepalived, vrrp_track.c). Output, Since and Detect do not
// change.
func (t tracker) computeStatus(now time.Time) Status {
	pass, w := t.isPassing(), t.spec.Weight
	s := t.status
	s.Known = true
	s.OK = pass != t.spec.Reverse
	s.Weight = 0
	s.AllServersDown = t.soft.cause == fsm.CauseNoBackends && now.Sub(t.soft.since) >= allServersDownDelay
	s.Fault = w == 0 && !s.OK
	if pass == (w > 0) {
		s.Weight = w
	}
	if t.spec.Reverse {
		s.Weight = -s.Weight
	}
	s.Warn = t.soft.hasLastedSoftDelay(now)
	if s.Warn {
		s.Weight += t.soft.weight
		s.OK = s.OK && t.soft.weight == 0
	}
	return s
}

// nextCondition returns the soft condition after r. A hard failure does not change it until the check fails.
func (t tracker) nextCondition(r Result, now time.Time) softCondition {
	isSameCause := r.Cause == t.soft.cause || (isAboutServers(r.Cause) && isAboutServers(t.soft.cause))
	switch {
	case r.State == Healthy || !t.isPassing():
		return softCondition{}
	case r.State == HardFailure:
		return t.soft
	case isSameCause && !t.soft.since.IsZero():
		return softCondition{r.Cause, t.soft.since, r.Weight} // the monitor URL shows a failure before the table explains it
	default:
		return softCondition{r.Cause, now, r.Weight}
	}
}

// isAboutServers reports whether a soft condition with this cause says that servers are missing.
func isAboutServers(cause string) bool {
	return cause == fsm.CauseNoBackends || cause == fsm.CauseNoChecked || cause == fsm.CauseMonitorFail
}

// softCondition is the current soft condition; the zero value is none.
type softCondition struct {
	cause  string
	since  time.Time
	weight int
}

// hasLastedSoftDelay reports whether the condition has lasted SoftDelay.
func (c softCondition) hasLastedSoftDelay(now time.Time) bool {
	return !c.since.IsZero() && now.Sub(c.since) >= SoftDelay
}
