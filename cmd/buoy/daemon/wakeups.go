package daemon

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/processors"
)

// timerSlack is how late the kernel may wake this process for a timer.
const timerSlack = time.Millisecond

// ReduceWakeups makes a process that mostly waits cheaper: the kernel and Go's scheduler wake fewer of its threads.
func ReduceWakeups() {
	processors.Set(1) // With more, the scheduler wakes a second thread for most events.
	// Go's scheduler rounds its waits down to whole milliseconds. Without timer slack, it therefore wakes up twice for most
	// timers. The call fails in a program with cgo, which then merely wakes up more often.
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
