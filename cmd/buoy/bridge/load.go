package bridge

import (
	"time"

	"github.com/buoy-lb/buoy/internal/proc"
)

// cpuLoad shows whether a process is so busy that the detector should poll less often.
type cpuLoad struct {
	used time.Duration // the processor time of all its threads; 0 if it is not known
	at   time.Time     // when used was read
	high bool
}

// measureProcess sets high if the process pid has used an eighth of a processor or more since the last measurement.
func (l *cpuLoad) measureProcess(pid int, now time.Time) {
	passed := now.Sub(l.at)
	if passed < busyPollInterval {
		return
	}
	used := proc.Of(pid).ProcessorTime()
	l.high = l.used != 0 && used-l.used >= passed/8
	l.used, l.at = used, now
}
