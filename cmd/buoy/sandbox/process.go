package sandbox

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"syscall"
)

// Process is a child process that cannot outlive its parent. A nil Process counts as ended.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed once the child has been reaped
}

// startProcess starts name with its output appended to logPath.
func startProcess(logPath, name string, args ...string) (*Process, error) {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	return startLoggingTo(log, name, args...)
}

// startLoggingTo starts name with log as its output. The caller may close log.
func startLoggingTo(log *os.File, name string, args ...string) (*Process, error) {
	// No context ends the child: that is up to the caller, or to the end of this process.
	cmd := exec.CommandContext(context.Background(), name, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, filterEnvironment()
	return StartProcess(cmd, nil)
}

// foreignVariable matches buoy's variables, which may name a real daemon, and those with which systemd addresses a service.
var foreignVariable = regexp.MustCompile(`^(BUOY_|WATCHDOG_|NOTIFY_SOCKET=|CREDENTIALS_DIRECTORY=)`)

// filterEnvironment returns the environment of this process without the variables that are not meant for the sandbox.
func filterEnvironment() []string {
	return slices.DeleteFunc(os.Environ(), foreignVariable.MatchString)
}

// StartProcess starts cmd, whose output must be a file or nothing, in its own process group: Ctrl-C on a terminal does
// not reach it. prepare, if not nil, runs first on the thread that starts the child, and only there: the child inherits
// the thread's namespace and priority.
func StartProcess(cmd *exec.Cmd, prepare func() error) (*Process, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	started := make(chan error, 1)
	go p.startAndWait(prepare, started)
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	return p, nil
}

// startAndWait starts the child and waits for it on one locked thread. The kernel sends the parent-death signal when the
// thread that forked ends, not when the process ends (golang/go#27505).
func (p *Process) startAndWait(prepare func() error, started chan<- error) {
	runtime.LockOSThread()
	defer close(p.done)
	if prepare == nil {
		defer runtime.UnlockOSThread()
	} else if err := prepare(); err != nil {
		started <- err
		return
	}
	err := p.cmd.Start()
	started <- err
	if err == nil {
		_ = p.cmd.Wait() // The child's log shows how it ended.
	}
}

// PID returns the child's process ID, also after its end.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Running reports whether the child has not been reaped yet.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends sig, unless the process has ended.
func (p *Process) Signal(sig os.Signal) {
	if p.Running() {
		_ = p.cmd.Process.Signal(sig) // This fails only if the process has just ended.
	}
}

// Kill ends the process at once and waits until it is gone.
func (p *Process) Kill() {
	if p == nil {
		return
	}
	p.Signal(syscall.SIGKILL)
	<-p.done
}

// Wait waits until the process has ended.
func (p *Process) Wait(ctx context.Context) error {
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for %s (pid %d) to end: %w", p.cmd.Path, p.PID(), ctx.Err())
	}
}

// Stop ends the process with SIGTERM and waits. If ctx ends first, it kills the process and returns an error.
func (p *Process) Stop(ctx context.Context) error {
	p.Signal(syscall.SIGTERM)
	if err := p.Wait(ctx); err != nil {
		p.Kill()
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}
