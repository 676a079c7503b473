package proxies

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	// fewErrors is how many failed requests count. A scanner causes fewer.
	fewErrors = 5
	// recent is how long a failed request counts. Some sites have few clients.
	recent = 2 * time.Minute

	// Servers answer steadily if they do so for steadyTime, without a pause of more than steadyPause. steadyTime lies between
	// the first and the fifth reading.
	steadyTime  = 3500 * time.Millisecond
	steadyPause = 2 * time.Second
	// stoppedAfter is how long they must then be silent.
	stoppedAfter = 10 * time.Second
)

// within reports whether something that last happened at last has happened within d before now.
func within(d time.Duration, last, now time.Time) bool { return !last.IsZero() && now.Sub(last) < d }

// errorSeries is a number of errors that no answer has interrupted.
type errorSeries struct {
	count       int
	first, last time.Time
}

// add adds n errors. The series begins again if the last error is not recent.
func (s *errorSeries) add(n int, now time.Time) {
	if !within(recent, s.last, now) {
		*s = errorSeries{first: now}
	}
	if n > 0 {
		s.count, s.last = s.count+n, now
	}
}

// lasts reports whether there were enough errors, and the first one was at least fsm.BrokenAfter before end.
func (s errorSeries) lasts(end time.Time) bool {
	return s.count >= fewErrors && end.Sub(s.first) >= fsm.BrokenAfter
}

// errorTimes are the times of the last errors, the newest first.
type errorTimes [fewErrors]time.Time

func (t *errorTimes) add(n int, now time.Time) {
	for range min(n, len(t)) {
		copy(t[1:], t[:])
		t[0] = now
	}
}

func (t *errorTimes) newest() time.Time { return t[0] }

// several reports whether there were fewErrors within d before now.
func (t *errorTimes) several(d time.Duration, now time.Time) bool { return within(d, t[len(t)-1], now) }

// stall finds out whether answers have stopped: servers answered steadily, then none did, and errors came instead. Errors
// alone prove nothing here, because any visitor can cause them.
type stall struct {
	readAt time.Time

	// The last run of answers.
	began, answered time.Time
	answers         int
	background      int // errors during the run, up to its last reading
	lastErrors      int // errors in that reading: they may be the first ones of the stall

	errors  errorSeries // since the run
	stopped bool
}

// add notes the answers and errors since the last reading. patience is the longest pause before and between the errors of a
// stall.
func (s *stall) add(answers, errors int, patience time.Duration, now time.Time) {
	previous := s.readAt
	s.readAt = now
	if answers > 0 {
		switch pause := previous.Sub(s.answered); {
		case s.answers > 0 && pause <= steadyPause:
			s.background += s.lastErrors + s.errors.count
		case s.answers > 0 && float64(s.errors.count) >= pause.Seconds()/2:
			s.began = s.began.Add(now.Sub(s.answered)) // a stray answer among errors: the run counts as before
		default:
			*s = stall{readAt: now, began: now}
		}
		s.answered, s.answers, s.lastErrors = now, s.answers+answers, errors
		s.errors, s.stopped = errorSeries{}, false
		return
	}
	paused := previous.Sub(s.answered) > patience && previous.Sub(s.errors.last) > patience
	if paused && !s.stopped { // the clients have left
		s.answers = 0
	}
	s.errors.add(errors, now)
	s.stopped = s.errors.count > 0 && (s.stopped || s.replacedByErrors(now))
}

// replacedByErrors reports whether errors have taken the place of a steady run of answers. They must be at least twice as
// frequent as during the run: a scanner goes on when the clients have left.
func (s *stall) replacedByErrors(now time.Time) bool {
	run, silence := s.answered.Sub(s.began), now.Sub(s.answered)
	return s.answers >= fewErrors && run >= steadyTime && silence >= stoppedAfter && s.errors.lasts(s.errors.last) &&
		float64(s.errors.count)/silence.Seconds() > 2*float64(s.background)/run.Seconds()
}
