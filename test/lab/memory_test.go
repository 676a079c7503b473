package lab

import (
	"bufio"
	"os/exec"
	"testing"

	"github.com/buoy-lb/buoy/internal/proc"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

// Two processes of one program each have memory of their own, but share the program's pages, as daemon and bridge do.
func TestSharedMemoryCountsOnce(t *testing.T) {
	processes := []proc.Process{startIdleShell(t), startIdleShell(t)}
	one, err := measureMemory(processes[:1])
	if err != nil || one.own == 0 || one.files == 0 {
		t.Fatalf("one process uses %+v: %v", one, err)
	}
	both, err := measureMemory(processes)
	if err != nil || both.own < one.own*3/2 || both.files > one.files*3/2 {
		t.Errorf("one process uses %+v, and two use %+v: %v", one, both, err)
	}
}

// startIdleShell returns a shell that has started, and waits for input until the test ends.
func startIdleShell(t *testing.T) proc.Process {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "echo; read line")
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // It is killed.
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return proc.Of(cmd.Process.Pid)
}
