package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// ExitStatus is an error that only sets the exit status of the process. It has no text, because the message has been
// printed already, for example by the daemon under Supervise.
type ExitStatus int

func (ExitStatus) Error() string { return "" }

// Supervise runs this program again, as the only child of process 1 of a container. It forwards signals, reaps the
// orphans of checks and hooks, and returns the daemon's ExitStatus unless that is 0.
//
// The daemon cannot reap orphans itself: wait4(-1) would take the exit status of its checks from os/exec.
func Supervise() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals)
	cmd := exec.CommandContext(context.Background(), self, os.Args[1:]...) // Only signals end the child.
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a terminal's Ctrl-C arrives only once
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the daemon as a child of process 1: %w", err)
	}
	go func() { // This goroutine runs until the process ends.
		for s := range signals {
			switch s {
			case syscall.SIGCHLD, syscall.SIGURG, syscall.SIGPIPE:
			// These signals concern process 1 itself.
			default:
				_ = cmd.Process.Signal(s) // The child may just have ended.
			}
		}
	}()
	return reapChildren(cmd.Process.Pid)
}

// reapChildren collects the exit status of every child, and returns when the process daemonPID has ended.
func reapChildren(daemonPID int) error {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("wait for the daemon: %w", err)
		case pid != daemonPID:
			continue // The child was an orphan of a check or a hook.
		case status.Signaled():
			return ExitStatus(128 + int(status.Signal()))
		case status.ExitStatus() != 0:
			return ExitStatus(status.ExitStatus())
		default:
			return nil
		}
	}
}
