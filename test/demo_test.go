package test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// demoCommand is `buoy demo` with its files in a folder of its own, by which everything
// that it leaves behind can be found. A test that fails shows what the demo complained of.
func demoCommand(t *testing.T, args ...string) (cmd *exec.Cmd, dir string) {
	t.Helper()
	if sandbox.FindHAProxy() == "" {
		t.Skip(sandbox.ErrNoHAProxy)
	}
	dir = t.TempDir()
	cmd = exec.CommandContext(t.Context(), testutil.ReleaseBuoy(t), append([]string{"demo"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+dir)
	stderr := new(bytes.Buffer)
	cmd.Stderr = stderr
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("standard error of buoy demo:\n%s", stderr)
		}
	})
	return cmd, dir
}

// processesOf lists the processes whose command line names dir.
func processesOf(t *testing.T, dir string) (found []string) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err == nil && bytes.Contains(line, []byte(dir)) { // an error: it has just ended
			found = append(found, string(bytes.ReplaceAll(line, []byte{0}, []byte{' '})))
		}
	}
	return found
}

// noProcesses waits until nothing is left running; what has been killed may take a
// moment to go.
func noProcesses(t *testing.T, dir string) {
	t.Helper()
	testutil.Eventually(t, "all processes to end", func(context.Context) error {
		if left := processesOf(t, dir); len(left) > 0 {
			return fmt.Errorf("%d are left: %q", len(left), left)
		}
		return nil
	})
}

func TestE2EDemoRecoversFromEverything(t *testing.T) {
	testutil.Slow(t)
	cmd, dir := demoCommand(t)
	out, err := cmd.Output()
	text := string(out)
	t.Logf("buoy demo:\n%s", text)
	if err != nil {
		t.Fatalf("buoy demo: %v", err)
	}
	rest := plain(text)
	for _, want := range []string{
		"buoy init on lb1", "→ lb1 holds", `"buoy leader" prints lb1`,
		"kill -9 HAProxy on lb1", "→ STANDBY serves", `"buoy leader" prints STANDBY`,
		"the leader's machine freezes", "→ STANDBY serves", `"buoy leader" prints STANDBY`,
		"STANDBY wakes up", "no write under its old term", "→ STANDBY serves",
		"failback", "→ lb1 serves", `"buoy leader" prints lb1`,
		"a script moves the address", "→ lb1 serves",
		"buoy bridge", "→ ", "every step recovered", "demo --keep",
	} {
		_, after, found := strings.Cut(rest, plain(want))
		if !found {
			t.Fatalf("%q is missing, or out of order", want)
		}
		rest = after
	}
	for _, line := range transcript(t) {
		if !strings.Contains(plain(text), plain(line)) {
			t.Errorf("the README shows what the demo does not say: %s", line)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Error("control characters where there is no terminal")
	}
	noProcesses(t, dir)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
}

// transcript is what the README shows of the demo, without what its client noticed.
func transcript(t *testing.T) (lines []string) {
	t.Helper()
	page, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "\nmake test\n```\n\n```\n")
	block, _, _ = strings.Cut(block, "\n```\n")
	for line := range strings.Lines(block + "\n") {
		if line, _, _ = strings.Cut(strings.TrimSpace(line), ";"); line != "" && line != "[…]" {
			lines = append(lines, line)
		}
	}
	if len(lines) < 3 {
		t.Fatalf("the README has no transcript of the demo: %q", lines)
	}
	return lines
}

// plain returns text without what differs between runs: times, terms, and which of the equal standbys takes over.
func plain(text string) string {
	text = regexp.MustCompile(`elect lb\d`).ReplaceAllString(text, "elect MEMBER")
	text = regexp.MustCompile(`lb[23]`).ReplaceAllString(text, "STANDBY")
	return regexp.MustCompile(`\b\d+`).ReplaceAllString(text, "N")
}

// A demo that is ended midway, politely or not, takes its processes with it.
func TestE2EDemoLeavesNothingRunning(t *testing.T) {
	testutil.Slow(t)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			cmd, dir := demoCommand(t)
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			for lines := bufio.NewScanner(stdout); lines.Scan(); {
				t.Log(lines.Text())
				if !strings.Contains(lines.Text(), `"buoy leader" prints lb1`) {
					continue
				}
				if running := processesOf(t, dir); len(running) != 6 {
					t.Errorf("%d processes, want 3 daemons and 3 HAProxies: %q", len(running), running)
				}
				if err := cmd.Process.Signal(sig); err != nil {
					t.Error(err)
				}
			}
			var exit *exec.ExitError
			if err := cmd.Wait(); !errors.As(err, &exit) || (sig != syscall.SIGKILL && exit.ExitCode() != 1) {
				t.Errorf("ended with %v, want exit code 1", err)
			}
			noProcesses(t, dir)
			if left, _ := os.ReadDir(dir); sig != syscall.SIGKILL && len(left) > 0 {
				t.Errorf("files are left: %v", left)
			}
		})
	}
}
