package bridge

import (
	"errors"
	"io/fs"
	"time"

	"github.com/buoy-lb/buoy/healthcheck"
	"golang.org/x/sys/unix"
)

const (
	// staleAfter is the age from which a reading of the activity proves nothing about the last moments.
	staleAfter = 3 * pollInterval
	// blindCheckTimeout is how long HAProxy may take to answer if /proc does not show whether it is busy.
	blindCheckTimeout = 500 * time.Millisecond
)

// activityObserver distinguishes a hung HAProxy from a busy HAProxy: the threads of a hung process do not run while clients
// wait.
type activityObserver struct {
	pid  int // the worker's process ID; 0 if it is not known yet
	last healthcheck.Activity
	at   time.Time // when last was read
}

// activityState is what a process has done since the previous sample of an activityObserver.
type activityState int

const (
	unknown activityState = iota // there is no recent sample to compare with
	idle                         // no thread has run or waited for a processor
	busy
	ended  // the process has ended; a new process may serve by now
	hidden // /proc does not show the process
)

// sampleActivity reads the activity of the process pid, and compares it with the previous sample.
func (o *activityObserver) sampleActivity(pid int, now time.Time) activityState {
	a, err := healthcheck.ReadActivity(pid)
	old := o.last
	fresh := o.pid == pid && now.Sub(o.at) < staleAfter
	o.pid, o.last, o.at = pid, a, now
	switch {
	case errors.Is(err, fs.ErrNotExist) && pid != 0:
		return ended
	case pid == 0 || err != nil:
		return hidden
	case a.Running:
		return busy
	case !fresh:
		return unknown
	case a.Ran != old.Ran:
		return busy
	}
	return idle
}

// cpuLoad shows whether a process is so busy that the detector should poll less often.
type cpuLoad struct {
	used time.Duration // the processor time of all its threads
	at   time.Time     // when used was read
	high bool
}

// measureProcess sets high if the process pid has used an eighth of a processor or more since the last measurement.
func (l *cpuLoad) measureProcess(pid int, now time.Time) {
	passed := now.Sub(l.at)
	if passed < busyPollInterval {
		return
	}
	var clock unix.Timespec
	if pid == 0 || unix.ClockGettime(processClock(pid), &clock) != nil {
		*l = cpuLoad{}
		return
	}
	used := time.Duration(clock.Nano())
	l.high = !l.at.IsZero() && used-l.used >= passed/8
	l.used, l.at = used, now
}

// processClock returns the ID of the clock that counts the processor time of a process, as clock_getcpuclockid(3) does.
func processClock(pid int) int32 {
	const scheduler = 2 // counts nanoseconds, not ticks
	return int32(^pid)<<3 | scheduler
}
