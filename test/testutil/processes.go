package testutil

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A test's cleanup does not run if its binary is killed, times out or panics in another goroutine. So importing this package
// starts a reaper, which kills all descendants of the test binary when that binary ends in any way.
//
// The reaper recognises descendants by a mark: a random value of RLIMIT_LOCKS, which Linux does not enforce. Unlike a process
// group, a parent-death signal or a variable, a limit survives fork, setsid, a change of user and an empty environment.
func init() {
	if !testing.Testing() {
		return
	}
	if err := startReaper(); err != nil {
		panic(fmt.Errorf("start the reaper of this test's processes: %w", err))
	}
}

// reaperScript waits in the background until file 3 ends. It then kills the processes with the mark $1 until none is left, because
// they may still fork. A killed process keeps its mark until its parent has waited for it, so the rounds are limited.
const reaperScript = `PATH=$PATH:/usr/bin:/bin
{
	read -r _ <&3
	for _ in 1 2 3 4 5; do
		marked=$(grep -ls "^Max file locks  *$1 " /proc/[0-9]*/limits | cut -d / -f 3)
		[ -n "$marked" ] || break
		kill -KILL $marked
	done
} &`

// lifeline is the other end of the reaper's file 3. The kernel closes it when this process ends, and the variable keeps the garbage
// collector from closing it earlier.
var lifeline *os.File //nolint:unused // It only has to exist.

// startReaper starts the reaper, and marks this process. It does nothing in a process that has a mark already, such as a test
// binary that runs itself again.
func startReaper() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_LOCKS, &limit); err != nil || limit.Cur != unix.RLIM_INFINITY {
		return err
	}
	limit.Cur = 1<<40 + rand.Uint64N(1<<40)
	reapersEnd, ownEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reapersEnd.Close()
	lifeline = ownEnd
	reaper := exec.CommandContext(context.Background(), "/bin/sh", "-c", reaperScript, "reaper", fmt.Sprint(limit.Cur))
	reaper.ExtraFiles = []*os.File{reapersEnd}
	reaper.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C and a kill of the process group must not reach it.
	if err := reaper.Run(); err != nil {
		return err
	}
	return unix.Setrlimit(unix.RLIMIT_LOCKS, &limit) // This comes last, so that the reaper has no mark.
}
