package healthcheck

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// events is a channel that holds one signal. Further signals are dropped until the first is received.
type events chan struct{}

// Events delivers when a watched process has ended.
func (e events) Events() <-chan struct{} { return e }

// signal sends a signal, unless one is pending already.
func (e events) signal() { wakeup.Send(e) }

// processWatch observes a process through a pidfd, which unlike a PID never refers to another process later. It needs Linux
// 5.3, and the process must be in the same PID namespace.
type processWatch struct {
	pid  int
	unit string // the systemd service of the process; "" if there is none, or if buoy runs in it too
	file *os.File
	done chan struct{} // closed when the goroutine has ended

	endedAt atomic.Pointer[time.Time] // when the end of the process was observed; nil before that
}

// watchPID observes the process pid and signals e when it ends. A zombie has ended.
func watchPID(pid int, e events) (*processWatch, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, fmt.Errorf("pidfd_open process %d: %w", pid, err)
	}
	// os.NewFile adds only a non-blocking file to the runtime's poller. PIDFD_NONBLOCK would need Linux 5.10.
	if err := unix.SetNonblock(fd, true); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("pidfd of process %d: %w", pid, err)
	}
	w := &processWatch{pid: pid, unit: proc.Of(pid).SeparateService(), file: os.NewFile(uintptr(fd), "pidfd"), done: make(chan struct{})}
	conn, _ := w.file.SyscallConn() // cannot fail for an open file
	w.pollExit(uintptr(fd))
	go func() {
		defer close(w.done)
		if conn.Read(w.pollExit) == nil { // otherwise close was called
			e.signal()
		}
	}()
	return w, nil
}

// pollExit polls the pidfd without blocking. If the process has ended, pollExit stores the time and returns true.
func (w *processWatch) pollExit(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, 0)
	if err != nil || n == 0 {
		return false
	}
	now := time.Now()
	w.endedAt.CompareAndSwap(nil, &now)
	return true
}

// exitTime returns when the end of the process was observed. It returns false if the process still runs, or if w is nil.
func (w *processWatch) exitTime() (time.Time, bool) {
	if w == nil || w.endedAt.Load() == nil {
		return time.Time{}, false
	}
	return *w.endedAt.Load(), true
}

// isRunning reports whether w is not nil and its process has not ended.
func (w *processWatch) isRunning() bool {
	_, ended := w.exitTime()
	return w != nil && !ended
}

// close ends the observation. w may be nil.
func (w *processWatch) close() {
	if w != nil {
		w.file.Close()
		<-w.done
	}
}
