package healthcheck

import (
	"cmp"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// undecidedPause is the time between two runs of an added check until it is decided.
const undecidedPause = time.Second

// tracker computes the status of one check from its results. It is a value: step returns the next one.
//
// The counter is keepalived's (vrrp_scheduler.c, v2.4.3): 0..rise+fall-1, and the check passes from rise upwards. A
// success adds one below rise-1, and otherwise sets the highest value. A failure subtracts one above rise, and
// otherwise sets 0. So rise and fall are numbers of consecutive results.
type tracker struct {
	spec  Spec
	count int
	soft  condition

	// failuresLeft is the number of hard failures after which an added check is decided: it fails. 0: it is decided.
	failuresLeft int

	agreed time.Time // when the last result agreed with the status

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
	if _, asksHAProxy := spec.Checker.(*HAProxy); asksHAProxy && !spec.Reverse {
		t.status.Service = &fsm.Service{Overdue: true} // a member without any would pass for an older build
	}
	if spec.InitFail {
		t.status.Weight = t.judge(time.Time{}).Weight
	}
	return t
}

// newAddedTracker returns the state of a check that is added to a running Monitor. It is undecided until Rise healthy or
// Fall hard failures in a row.
func newAddedTracker(spec Spec) tracker {
	t := newTracker(spec)
	t.count, t.failuresLeft = 0, t.spec.Fall
	return t
}

// replacement returns the state of a check that replaces t and begins with its status.
func (t tracker) replacement(spec Spec, now time.Time) tracker {
	n := newTracker(spec)
	switch ok := t.passing() != t.spec.Reverse; {
	case t.undecided():
		return newAddedTracker(spec)
	case !t.status.Known:
		return n
	case ok != spec.Reverse:
		n.count = n.spec.Rise + n.spec.Fall - 1
	case ok:
		n.count = 0
	}
	n.soft, n.agreed, n.status = t.soft, t.agreed, t.status
	n.status = n.judge(now)
	if !n.status.Equal(t.status) {
		n.status.Since, n.status.Detect = now, 0
	}
	return n
}

// undecided reports whether an added check has no status yet.
func (t tracker) undecided() bool { return t.failuresLeft > 0 }

// again returns the time until the next run after r; 0: at the next tick.
func (t tracker) again(r Result) time.Duration {
	switch {
	case r.Doubtful:
		return r.RetryAfter
	case t.undecided():
		return undecidedPause
	case t.pending():
		return r.RetryAfter
	}
	return 0
}

// step returns the tracker after the result r of a run that ended at now.
func (t tracker) step(r Result, now time.Time) tracker {
	if r.Doubtful {
		return t
	}
	t.count = t.nextCount(r)
	t.soft = t.nextCondition(r, now)
	if t.failuresLeft = t.nextFailuresLeft(r); t.undecided() {
		return t
	}

	old := t.status
	t.status = t.judge(now)
	t.status.Output, t.status.NoServer = r.Output, r.NoServer || r.Cause == fsm.CauseNoBackends
	t.status.Process, t.status.Cause = cmp.Or(r.Process, old.Process), t.cause(r, old.Cause)
	t.status.Missing, t.status.MissingTotal, t.status.Service = r.Missing, r.MissingTotal, t.service(r)
	if !t.status.Equal(old) {
		t.status.Since, t.status.Unit, t.status.Detect = now, r.Unit, 0
		switch {
		case !r.EndedAt.IsZero():
			t.status.Detect = now.Sub(r.EndedAt)
		case t.status.Warn && !old.Warn:
			t.status.Detect = now.Sub(t.soft.since)
		case !t.agreed.IsZero():
			t.status.Detect = now.Sub(t.agreed)
		}
	}
	if (r.State != HardFailure) == t.passing() {
		t.agreed = now
	}
	return t
}

// cause returns why a check of HAProxy fails or warns after the result r. Until Rise results have passed, the former cause
// stays.
func (t tracker) cause(r Result, former string) string {
	if _, asksHAProxy := t.spec.Checker.(*HAProxy); !asksHAProxy || t.spec.Reverse {
		return ""
	}
	switch {
	case !t.passing() && r.State == HardFailure:
		return r.Cause
	case !t.passing():
		return former
	case t.status.Warn:
		return t.soft.cause
	}
	return ""
}

// service returns the Service of r, with what follows from the series of results.
func (t tracker) service(r Result) *fsm.Service {
	if r.Service == nil || t.spec.Reverse {
		return nil
	}
	s := *r.Service
	s.Dead = !t.passing()
	s.Lowered = t.status.Warn && t.soft.weight != 0
	s.MonitorFails = s.MonitorFails && s.Lowered // a reload may cause a short 503
	return &s
}

// passing reports whether the check passes, before Reverse is applied.
func (t tracker) passing() bool { return t.count >= t.spec.Rise }

// pending reports whether a passing check has failed, but not yet Fall times.
func (t tracker) pending() bool {
	return t.passing() && t.count < t.spec.Rise+t.spec.Fall-1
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

// nextFailuresLeft returns failuresLeft after r.
func (t tracker) nextFailuresLeft(r Result) int {
	switch {
	case t.failuresLeft == 0 || t.passing() || r.Certain:
		return 0
	case r.State == HardFailure:
		return t.failuresLeft - 1
	}
	return t.failuresLeft
}

// judge returns the status for the counter and the soft condition. A positive weight counts while the check passes, a
// negative one while it fails. Reverse changes the sign (keepalived, vrrp_track.c). Output, Since and Detect stay.
func (t tracker) judge(now time.Time) Status {
	pass, w := t.passing(), t.spec.Weight
	s := t.status
	s.Known, s.OK, s.Weight = true, pass != t.spec.Reverse, 0
	s.AllServersDown = t.soft.cause == fsm.CauseNoBackends && now.Sub(t.soft.since) >= unservedDelay
	s.Fault = w == 0 && !s.OK
	if pass == (w > 0) {
		s.Weight = w
	}
	if t.spec.Reverse {
		s.Weight = -s.Weight
	}
	if s.Warn = t.soft.due(now); s.Warn {
		s.Weight += t.soft.weight
		s.OK = s.OK && t.soft.weight == 0
	}
	return s
}

// nextCondition returns the soft condition after r. A hard failure does not change it until the check fails.
func (t tracker) nextCondition(r Result, now time.Time) condition {
	switch {
	case r.State == Healthy || !t.passing():
		return condition{}
	case r.State == HardFailure:
		return t.soft
	case (r.Cause == t.soft.cause || aboutServers(r.Cause) && aboutServers(t.soft.cause)) && !t.soft.since.IsZero():
		return condition{r.Cause, t.soft.since, r.Weight} // the monitor URL shows a failure before the table explains it
	default:
		return condition{r.Cause, now, r.Weight}
	}
}

// aboutServers reports whether a soft condition with this cause says that servers are missing.
func aboutServers(cause string) bool {
	return cause == fsm.CauseNoBackends || cause == fsm.CauseNoChecked || cause == fsm.CauseMonitorFail
}

// condition is the current soft condition; the zero value is none.
type condition struct {
	cause  string
	since  time.Time
	weight int
}

// due reports whether the condition has lasted SoftDelay.
func (c condition) due(now time.Time) bool {
	return !c.since.IsZero() && now.Sub(c.since) >= SoftDelay
}
