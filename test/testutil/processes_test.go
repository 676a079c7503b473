package testutil

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// leaveProcesses starts processes that are hard to find again, and prints a line when they run. They all inherit its output.
const leaveProcesses = `env -i setsid sh -c 'sleep 600 & sleep 600 & kill -STOP $!; echo started'`

// TestProcessesEndWithAKilledTest runs itself again, and kills that run together with its process group.
func TestProcessesEndWithAKilledTest(t *testing.T) {
	if os.Getenv("BUOY_TEST_IS_VICTIM") != "" {
		leaveProcessesAndWait(t)
		return
	}
	victim := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	victim.Env = append(os.Environ(), "BUOY_TEST_IS_VICTIM=1")
	victim.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, victimsEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	victim.Stdout = victimsEnd
	if _, err := victim.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	startWithoutMark(t, victim)
	victimsEnd.Close()
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "started\n" {
		t.Fatalf("the victim has printed %q: %v", line, err)
	}

	_ = syscall.Kill(-victim.Process.Pid, syscall.SIGKILL)
	_ = victim.Wait()
	Eventually(t, "all processes of the victim to end", func() bool {
		state := []unix.PollFd{{Fd: int32(output.Fd())}}
		_, _ = unix.Poll(state, 0)
		return state[0].Revents&unix.POLLHUP != 0 // No process has the pipe's other end any more.
	})
}

func leaveProcessesAndWait(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", leaveProcesses)
	cmd.Stdout = os.Stdout
	if err := cmd.Run(); err != nil {
		fmt.Println(err)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// startWithoutMark starts cmd as `go test` would, so that it needs a reaper of its own.
func startWithoutMark(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	var own unix.Rlimit
	if err := unix.Prlimit(0, unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}, &own); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_LOCKS, &own)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
}
