package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// maxComm is the length to which the kernel cuts the name of a process (TASK_COMM_LEN - 1).
const maxComm = 15

// Process is the kind `process`: a process exists, even if it hangs. Its end is an event.
type Process struct {
	name    string
	pidFile string

	// Reverse is as in Spec. If it is set, a process that /proc hides counts as absent.
	Reverse bool

	events
	watch *processWatch // of the process found last; used by Check and Close only
}

var _ eventSource = (*Process)(nil)

// errHidden is returned if /proc does not show whether the process exists.
var errHidden = errors.New("/proc hides the processes of other users from buoy (hidepid, ProtectProc=), so nothing is checked: give pidfile without name, or another kind of check")

// NewProcess returns a check for any process with this name (comm, cut to 15 bytes). With a pidFile it checks the
// process whose PID is in that file, and its name unless name is empty.
func NewProcess(name, pidFile string) *Process {
	return &Process{name: name[:min(len(name), maxComm)], pidFile: pidFile, events: make(events, 1)}
}

// Close stops watching. It returns nil.
func (p *Process) Close() error {
	p.watch.close()
	p.watch = nil
	return nil
}

// Check reports whether the process exists. It searches /proc only if the process that it found last has ended.
func (p *Process) Check(context.Context) Result {
	if p.watch.isRunning() {
		return newRunningResult(p.watch.pid)
	}
	end, ended := p.watch.exitTime()
	last := p.watch
	pid, err := p.findPID()
	if err == nil {
		p.watch.close()
		p.watch, err = watchPID(pid, p.events)
		if errors.Is(err, errors.ErrUnsupported) { // Linux before 5.3
			r := newRunningResult(pid)
			r.Output += "; its exit is noticed only by polling: " + err.Error()
			return r
		}
	}
	if err == nil && p.watch.isRunning() {
		return newRunningResult(pid)
	}
	r := Result{Cause: "gone", Output: fmt.Sprintf("process %d has ended", pid)}
	if err != nil {
		r.Output = err.Error()
	}
	switch {
	case ended:
		r.Certain = true
		r.EndedAt, r.Unit = end, last.unit
	case errors.Is(err, errHidden) && !p.Reverse: // a hard failure would probably make all nodes ineligible
		r.State, r.Cause = SoftFailure, "hidden"
	}
	return r
}

func newRunningResult(pid int) Result {
	return Result{State: Healthy, Output: fmt.Sprintf("process %d runs", pid)}
}

// findPID returns the PID of the process.
func (p *Process) findPID() (int, error) {
	if p.pidFile == "" {
		return findPIDByName(p.name)
	}
	data, err := textfile.Read(p.pidFile, textfile.MaxPID)
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil || pid <= 0 {
		return 0, fmt.Errorf("pid file %s: found %q, want one number", p.pidFile,
			formatOneLine(redact.Text(string(data))))
	}
	name := proc.Of(pid).Name()
	exists := name != "" || unix.Kill(pid, 0) != unix.ESRCH
	switch {
	case !exists:
		return 0, fmt.Errorf("pid file %s: no process %d", p.pidFile, pid)
	case p.name == "" || p.name == name:
		return pid, nil
	case name == "":
		return 0, errHidden
	}
	return 0, fmt.Errorf("pid file %s: process %d is %q, want %q", p.pidFile, pid, name, p.name)
}

// findPIDByName returns the PID of a process with this name that is not a zombie.
func findPIDByName(name string) (int, error) {
	for _, p := range proc.All() {
		if p.Runs(name) {
			return p.ID(), nil
		}
	}
	if proc.Of(1).Name() == "" { // process 1 always exists
		return 0, errHidden
	}
	return 0, fmt.Errorf("no process named %q in /proc", name)
}
