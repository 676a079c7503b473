package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/redact"
)

// Grace is the time between SIGTERM and SIGKILL.
const Grace = 2 * time.Second

// ErrNotStarted is wrapped by the error of a program that could not be started.
var ErrNotStarted = errors.New("cannot be run")

// errStuck is the error of a process that hangs in the kernel.
var errStuck = errors.New("does not end after SIGKILL: it waits for a disk or a network file system")

// Run runs argv to its end, with env added to this process's own environment. When ctx ends it stops the
// program; see [Process.Stop]. Children that are still in its process group when it has ended are killed too.
//
// The error is nil for exit status 0, an *exec.ExitError for another one, or [ErrNotStarted] with the
// cause. If ctx has ended the program, it is never nil.
func Run(ctx context.Context, argv, env []string) (Output, error) {
	if err := ctx.Err(); err != nil {
		return Output{}, err
	}
	p, err := Start(argv, append(os.Environ(), env...), Grace)
	if err != nil {
		return Output{}, err
	}
	select {
	case <-p.Ended:
		p.Signal(syscall.SIGKILL) // children that are left behind
		return p.Output(), p.Err
	case <-ctx.Done():
		err = p.Stop()
		return p.Output(), cmp.Or(err, ctx.Err())
	}
}

// Process is a program that was started, with its process group.
type Process struct {
	PID   int
	Ended <-chan struct{} // closed when the program has ended
	Err   error           // nil for exit status 0, else an *exec.ExitError; valid once Ended is closed

	stdout, stderr cappedBuffer
}

// Start starts argv with the environment env. A child that the program leaves behind may keep the output open for
// outputDelay.
func Start(argv, env []string, outputDelay time.Duration) (*Process, error) {
	redact.RememberLabelled(fmt.Sprintf("%q", argv)) // The program may print an argument without its label.
	ended := make(chan struct{})
	p := &Process{Ended: ended}
	//nolint:noctx // a context would kill the program alone, and at once; Stop ends its group
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = env
	cmd.Stdout, cmd.Stderr = &p.stdout, &p.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = outputDelay
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	p.PID = cmd.Process.Pid
	resetOOMScore(fmt.Sprintf("/proc/%d/oom_score_adj", p.PID))
	go func() { // until the program has ended
		defer close(ended)
		if err := cmd.Wait(); !errors.Is(err, exec.ErrWaitDelay) { // ErrWaitDelay means that the program itself has succeeded.
			p.Err = err
		}
	}()
	return p, nil
}

// Running reports whether the program has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.Ended:
		return false
	default:
		return true
	}
}

// killSignal is a variable for the test, which cannot create a process that survives SIGKILL.
var killSignal = syscall.SIGKILL

// Stop sends SIGTERM to the process group and, after [Grace], SIGKILL. It returns the program's error once the program has
// ended. If the program still runs [Grace] after SIGKILL, Stop returns an error that says so.
func (p *Process) Stop() error {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, killSignal} {
		p.Signal(sig)
		select {
		case <-p.Ended:
			p.Signal(syscall.SIGKILL) // children that are left behind
			return p.Err
		case <-time.After(Grace):
		}
	}
	return errStuck
}

// Signal sends sig to the processes that are left in the process group. The kernel does not reuse the group's
// number while one of them lives, nor right after, because it assigns numbers in ascending order.
func (p *Process) Signal(sig syscall.Signal) { _ = syscall.Kill(-p.PID, sig) } // the group may be empty
