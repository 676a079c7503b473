package test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EDemoKeep types the suggestions of --keep in their order. Neither the steps nor the suggestions may run into a trial
// or damping.
func TestE2EDemoKeep(t *testing.T) {
	testutil.Slow(t)
	cmd, dir := demoCommand(t, "--keep")
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exports, commands := readSuggestions(t, dir, bufio.NewScanner(stdout))
	run := func(ctx context.Context, command string) (string, error) {
		out, err := exec.CommandContext(ctx, "sh", "-c", "export no_proxy='*'\n"+exports+command).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%s: %w\n%s", command, err, out)
		}
		if strings.Contains(string(out), "systemctl") {
			t.Fatalf("%s advises a command for the host's own services:\n%s", command, out)
		}
		return string(out), err
	}
	for _, command := range commands {
		// The test types faster than a person, so a command may meet the election that the previous command has caused.
		var out string
		testutil.Eventually(t, command, func(ctx context.Context) (err error) {
			out, err = run(ctx, strings.Replace(command, " --watch", "", 1))
			if err != nil && strings.Contains(out, "no buoy daemon answers") {
				t.Fatalf("a suggestion has killed the daemon that the others talk to: %v", err)
			}
			return err
		})
		if strings.HasPrefix(command, "curl") && !strings.Contains(out, "X-Served-By: lb1") {
			t.Errorf("lb1 has not taken over:\n%s", out)
		}
	}
	wantNoTrialOrDamping(t, dir)
	testutil.Eventually(t, "the demo to restart the killed processes", func(ctx context.Context) error {
		_, err := run(ctx, "buoy status --check")
		return err
	})

	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("ended with %v, want exit code 0 after Ctrl-C", err)
	}
	noProcesses(t, dir)
}

// readSuggestions reads the demo's output up to the end of its suggestions. It returns the lines that set variables, and the
// other commands. It checks the status after each line, because a trial may be over before the demo is.
func readSuggestions(t *testing.T, dir string, lines *bufio.Scanner) (exports string, commands []string) {
	t.Helper()
	for lines.Scan() {
		line := lines.Text()
		t.Log(line)
		wantNoTrialOrDamping(t, dir)
		switch {
		case strings.HasPrefix(line, "  export "):
			exports += line + "\n"
		case strings.HasPrefix(line, "  "):
			commands = append(commands, strings.TrimSpace(line))
		case len(commands) > 0:
			return exports, commands
		}
	}
	t.Fatal("the demo has ended without suggestions")
	return "", nil
}

// wantNoTrialOrDamping fails the test if the status of the demo in dir shows a trial or damping.
func wantNoTrialOrDamping(t *testing.T, dir string) {
	t.Helper()
	var status view.Status
	testutil.Eventually(t, "the status of lb1", func(ctx context.Context) error {
		sockets, err := filepath.Glob(dir + "/*/lb1/buoy.sock")
		if len(sockets) == 0 {
			return errors.Join(errors.New("lb1 has no socket"), err)
		}
		status, err = api.NewLocal(sockets[0]).Status(ctx)
		return err
	})
	for _, address := range status.Addresses {
		if w := address.Wait; w != nil && (w.Code == fsm.ReasonOnTrial || w.Code == fsm.ReasonFailedTrial) {
			t.Fatalf("the demo has run into a trial: %s", w.Reason)
		}
	}
	for _, problem := range status.Problems {
		if problem.Code == view.Damped {
			t.Fatalf("the demo has run into damping: %s", problem.Text)
		}
	}
}
