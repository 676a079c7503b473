package proxies

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	// minErrors is how many requests must fail before the failures count. A scanner causes fewer.
	minErrors = 5
	// recentWindow is how long a failed request counts. It is long because some sites have few clients.
	recentWindow = 2 * time.Minute

	// Servers answer steadily if they do so for steadyTime, without a gap of more than maxSteadyGap. steadyTime lies between
	// the first and the fifth reading.
	steadyTime   = 3500 * time.Millisecond
	maxSteadyGap = 2 * time.Second
	// busyRate is how many answers a second make a site busy.
	busyRate = 3
	// stoppedAfter is how long servers that answered steadily must be silent before their answers count as stopped.
	stoppedAfter = 10 * time.Second
	// maxClientGap is the longest gap between requests that still count as those of the same clients.
	maxClientGap = 4 * time.Second
)

// isWithin reports whether last is set, and is less than d before now.
func isWithin(d time.Duration, last, now time.Time) bool { return !last.IsZero() && now.Sub(last) < d }

// errorSeries is a number of errors that no answer has interrupted.
type errorSeries struct {
	count       int
	first, last time.Time
}

// addErrors adds n errors. The series begins again if the last error is not recent.
func (s *errorSeries) addErrors(n int, now time.Time) {
	if !isWithin(recentWindow, s.last, now) {
		*s = errorSeries{first: now}
	}
	if n > 0 {
		s.count += n
		s.last = now
	}
}

// isPersistent reports whether there were at least minErrors, and the first error was at least fsm.BrokenAfter before end.
func (s errorSeries) isPersistent(end time.Time) bool {
	return s.count >= minErrors && end.Sub(s.first) >= fsm.BrokenAfter
}

// errorTimes are the times of the last errors, the newest first.
type errorTimes [minErrors]time.Time

func (t *errorTimes) addErrors(n int, now time.Time) {
	for range min(n, len(t)) {
		copy(t[1:], t[:])
		t[0] = now
	}
}

func (t *errorTimes) newestTime() time.Time { return t[0] }

// hasEnoughWithin reports whether there were at least minErrors within d before now.
func (t *errorTimes) hasEnoughWithin(d time.Duration, now time.Time) bool {
	return isWithin(d, t[len(t)-1], now)
}

// stallDetector finds out whether answers have stopped: servers answered steadily, then no server did, and errors came
// instead. Errors alone prove nothing here, because any visitor can cause them.
type stallDetector struct {
	readAt time.Time

	// The last run of answers.
	beganAt, answeredAt time.Time
	answers             int
	backgroundErrors    int // errors during the run, up to its last reading
	lastErrors          int // errors in the run's last reading, which may be the first errors of the stall

	errors  errorSeries // errors since the run ended
	stopped bool

	isAwaited bool // a request that has got no answer came at the end of the run, or soon after it
}

// noteRequests forgets the run if the requests have ended with it: the clients have left, or they keep their connections. Call it
// before recordReading, where an error may come long after its request.
func (s *stallDetector) noteRequests(requests, answers, errors int) {
	switch {
	case answers > 0:
		s.isAwaited = requests > answers || errors > 0
	case s.readAt.Sub(s.answeredAt) <= maxClientGap:
		s.isAwaited = s.isAwaited || requests+errors > 0
	case !s.isAwaited:
		s.answers = 0
	}
}

// wasSteady reports whether the last run of answers was long enough for its end to mean something.
func (s *stallDetector) wasSteady() bool {
	return s.answers >= minErrors && s.answeredAt.Sub(s.beganAt) >= steadyTime
}

// wasBusyFor reports whether the last run of answers has lasted for d, at the rate of a busy site.
func (s *stallDetector) wasBusyFor(d time.Duration) bool {
	run := s.answeredAt.Sub(s.beganAt)
	return run >= d && float64(s.answers) >= busyRate*run.Seconds()
}

// isStopping reports whether only errors have followed a steady run of answers for askAfter.
func (s *stallDetector) isStopping(now time.Time) bool {
	return s.wasSteady() && s.errors.count > 1 && now.Sub(s.answeredAt) >= askAfter
}

// recordReading notes the answers and errors since the last reading. maxGap is the longest gap before and between the
// errors of a stall.
func (s *stallDetector) recordReading(answers, errors int, maxGap time.Duration, now time.Time) {
	previous := s.readAt
	s.readAt = now
	if answers > 0 {
		gap := previous.Sub(s.answeredAt)
		switch {
		case s.answers > 0 && gap <= maxSteadyGap:
			s.backgroundErrors += s.lastErrors + s.errors.count
		case s.answers > 0 && float64(s.errors.count) >= gap.Seconds()/2:
			s.beganAt = s.beganAt.Add(now.Sub(s.answeredAt)) // a stray answer among errors: the run counts as before
		default:
			*s = stallDetector{readAt: now, beganAt: now, isAwaited: s.isAwaited}
		}
		s.answeredAt = now
		s.answers += answers
		s.lastErrors = errors
		s.errors = errorSeries{}
		s.stopped = false
		return
	}
	idle := previous.Sub(s.answeredAt) > maxGap && previous.Sub(s.errors.last) > maxGap
	if idle && !s.stopped { // the clients have left
		s.answers = 0
	}
	s.errors.addErrors(errors, now)
	s.stopped = s.errors.count > 0 && (s.stopped || s.replacedByErrors(now))
}

// replacedByErrors reports whether errors have taken the place of a steady run of answers. The errors must be more
// than twice as frequent as during the run, because a scanner continues when the clients have left.
func (s *stallDetector) replacedByErrors(now time.Time) bool {
	run, silence := s.answeredAt.Sub(s.beganAt), now.Sub(s.answeredAt)
	return s.wasSteady() && silence >= stoppedAfter && s.errors.isPersistent(s.errors.last) &&
		float64(s.errors.count)/silence.Seconds() > 2*float64(s.backgroundErrors)/run.Seconds()
}
