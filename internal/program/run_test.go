package program

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func sh(script string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", script, "sh"}, args...)
}

func TestRunPassesArgumentsAndEnvironment(t *testing.T) {
	t.Setenv("INHERITED", "yes")
	out, err := Run(t.Context(), sh(`printf '%s|' "$@" "$ADDED" "$INHERITED"; echo problem >&2`, "a b", `"c"`), []string{"ADDED=x y"})
	if want := `a b|"c"|x y|yes|`; err != nil || out.Stdout != want || out.Stderr != "problem\n" {
		t.Errorf("%+v, %v, want %+v", out, err, want)
	}
}

func TestRunReturnsTheExitStatus(t *testing.T) {
	_, err := Run(t.Context(), sh("exit 3"), nil)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("got %v", err)
	}
	if _, err := Run(t.Context(), []string{"/no/such/program"}, nil); !errors.Is(err, os.ErrNotExist) || !errors.Is(err, ErrNotStarted) {
		t.Errorf("got %v", err)
	}
}

func TestRunLimitsTheOutput(t *testing.T) {
	out, err := Run(t.Context(), sh("head -c 1000000 /dev/zero | tr '\\0' x"), nil)
	if err != nil || len(out.Stdout) != maxOutput {
		t.Errorf("%d bytes, %v", len(out.Stdout), err)
	}
}

// TestRunKillsTheWholeGroup: a script and its child both ignore SIGTERM, and both are killed.
func TestRunKillsTheWholeGroup(t *testing.T) {
	testutil.Slow(t)
	pids := filepath.Join(t.TempDir(), "pids")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := Run(ctx, sh(`trap "" TERM; (trap "" TERM; echo up >&2; while :; do sleep 1; done) & echo $! $$ >"$1.new"; mv "$1.new" "$1"; wait`, pids), nil)
		done <- err
	}()
	family := strings.Fields(written(t, pids))
	cancel()
	if err := <-done; err == nil {
		t.Error("no error for a program that was stopped")
	}
	for _, text := range family {
		pid, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		gone(t, pid)
	}
}

// TestRunGivesUpAStuckProgram: Run does not wait for a process that hangs in the kernel.
func TestRunGivesUpAStuckProgram(t *testing.T) {
	testutil.Slow(t)
	killSignal = syscall.SIGCONT
	defer func() { killSignal = syscall.SIGKILL }()
	ctx, cancel := context.WithCancel(t.Context())
	pids := filepath.Join(t.TempDir(), "pids")
	done := make(chan error, 1)
	go func() {
		_, err := Run(ctx, sh(`trap "" TERM; echo $$ >"$1.new"; mv "$1.new" "$1"; while :; do sleep 0.1; done`, pids), nil)
		done <- err
	}()
	pid, err := strconv.Atoi(strings.TrimSpace(written(t, pids)))
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := <-done; !errors.Is(err, errStuck) {
		t.Errorf("got %v", err)
	}
	(&Process{PID: pid}).Signal(syscall.SIGKILL)
	gone(t, pid)
}

// TestRunKillsBackgroundProcesses: Run neither waits for a child that outlives its program, nor leaves it running.
func TestRunKillsBackgroundProcesses(t *testing.T) {
	testutil.Slow(t)
	start := time.Now()
	out, err := Run(t.Context(), sh("sleep 300 & echo $!"), nil)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(out.Stdout))
	if err != nil {
		t.Fatal(err)
	}
	gone(t, pid)
	if took := time.Since(start); took > 60*time.Second {
		t.Errorf("took %v", took)
	}
}

// written waits until path exists and returns its content.
func written(t *testing.T, path string) string {
	t.Helper()
	var data []byte
	testutil.Eventually(t, path+" appears", func(context.Context) (err error) {
		data, err = os.ReadFile(path)
		return err
	})
	return string(data)
}

// gone waits until pid has ended. Init may reap it a moment later.
func gone(t *testing.T, pid int) {
	t.Helper()
	testutil.Eventually(t, fmt.Sprintf("process %d has ended", pid), func() bool {
		stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) || strings.Contains(string(stat), ") Z ")
	})
}
