package healthcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/buoy-lb/buoy/internal/proc"
)

// Activity is what the threads of a process do. It distinguishes a hung process from a busy process.
type Activity struct {
	Running bool   // a thread runs, or waits for a processor or the disk
	Ran     uint64 // the nanoseconds that all threads have spent running or waiting for a processor
}

// ReadActivity returns the activity of the process pid so far. If the process has ended, the error is fs.ErrNotExist. Any
// other error means that /proc hides it.
func ReadActivity(pid int) (a Activity, err error) {
	threads := proc.Of(pid).Threads()
	for _, thread := range threads {
		running := thread.Runnable()
		text, err := os.ReadFile(string(thread) + "/schedstat")
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // this thread has ended
		}
		var used, waited uint64
		if _, scanErr := fmt.Sscan(string(text), &used, &waited); scanErr != nil {
			return a, errors.Join(err, scanErr)
		}
		a.Running = a.Running || running
		a.Ran += used + waited
	}
	switch {
	case threads != nil:
		return a, nil
	case errors.Is(syscall.Kill(pid, 0), syscall.ESRCH):
		return a, fs.ErrNotExist
	}
	return a, fs.ErrPermission
}
