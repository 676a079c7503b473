package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestCommandLine(t *testing.T) {
	absent := filepath.Join(t.TempDir(), "absent")
	for _, c := range []struct {
		args []string
		code int
		want string // in what it prints
	}{
		{[]string{"list"}, 0, "haproxy-killed"},
		{[]string{"run", "earthquake"}, 2, `no fault "earthquake"`},
		{[]string{"run", "--how"}, 2, "unknown flag: --how"},
		{[]string{"check"}, 2, "accepts 1 arg(s)"},
		{[]string{"check", absent}, 1, absent},
		{[]string{"report", absent}, 1, absent},
	} {
		cmd := root()
		out := new(bytes.Buffer)
		cmd.SetOut(out)
		cmd.SetErr(out)
		cmd.SetArgs(c.args)
		if code := run(t.Context(), cmd); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("buoy-lab %s: status %d, %q; want %d, %q", strings.Join(c.args, " "), code, out, c.code, c.want)
		}
	}
}

// bound is for a busy machine: what takes longer hangs.
const bound = 3 * time.Minute

// needLab skips a test that needs what only root has.
func needLab(t *testing.T) {
	t.Helper()
	testutil.Require(t, testutil.MakeNetworks)
	if sandbox.FindHAProxy() == "" {
		t.Skip(sandbox.ErrNoHAProxy)
	}
	for _, tool := range []string{"mkfs.ext4", "mount"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip(err)
	}
}

// programs builds buoy and buoy-lab beside one another.
func programs(t *testing.T) (labPath string) {
	t.Helper()
	dir := t.TempDir()
	for name, pkg := range map[string]string{"buoy": "../../../cmd/buoy", "buoy-lab": ".", "assign-ip": "../assign-ip"} {
		cmd := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", filepath.Join(dir, name), pkg)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", name, err, out)
		}
	}
	return filepath.Join(dir, "buoy-lab")
}

func command(t *testing.T, path string, args ...string) (*exec.Cmd, *bytes.Buffer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bound)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = t.TempDir() // for the record of a failure
	// The lab hands the signal on: kill -9 here would leave it without one.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	out := new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = out, out
	return cmd, out
}

// The benchmark measures a system of each kind and writes the report.
func TestE2EBenchReports(t *testing.T) {
	testutil.Slow(t)
	needLab(t)
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Skip(err)
	}
	path := programs(t)
	docs := t.TempDir()
	cmd, out := command(t, path, "bench", "--trials", "2", "--faults", "haproxy-killed", "--systems", "buoy,tuned",
		"--quiet", "0", "--docs", docs, "--results", filepath.Join(docs, "results.json"))
	if err := cmd.Run(); err != nil {
		t.Errorf("buoy-lab bench: %v", err)
	}
	t.Logf("%s", out)
	for file, wants := range map[string][]string{
		"benchmarks.md":  {"| HAProxy killed"},
		"benchmarks.svg": {"an advert every 250 ms"},
		"results.json":   {`"fault": "haproxy-killed"`},
	} {
		text, err := os.ReadFile(filepath.Join(docs, file))
		for _, want := range wants {
			if err != nil || !bytes.Contains(text, []byte(want)) {
				t.Errorf("%s: %v, want %q in\n%s", file, err, want, text)
			}
		}
	}
}

// Whatever way a lab ends, nothing of it is left, and the next one starts clean.
func TestE2ELabLeavesNothing(t *testing.T) {
	testutil.Slow(t)
	needLab(t)
	path := programs(t)
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			before := leftovers(t, path)
			cmd, out := command(t, path, "run", "haproxy-hung", "haproxy-hung", "haproxy-hung")
			cmd.Stdout, cmd.Stderr = nil, nil
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			buf := make([]byte, 4096)
			for !strings.Contains(out.String(), "hung (SIGSTOP)") {
				n, err := stdout.Read(buf)
				out.Write(buf[:n])
				if err != nil {
					t.Fatalf("it ended too early: %v\n%s", err, out)
				}
			}
			if during := leftovers(t, path); len(during) <= len(before) {
				t.Errorf("the lab runs nothing: %v", during)
			}
			if err := cmd.Process.Signal(sig); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); err == nil {
				t.Error("a lab that was ended says that all is well")
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			err = sandbox.Poll(ctx, "everything to be gone", func(context.Context) error {
				if left := leftovers(t, path); len(left) > len(before) {
					return errors.New(strings.Join(left, "\n"))
				}
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// leftovers are the processes of a lab, the named network namespaces, the lab's mounts,
// and the loop devices of its disks, as the rest of the machine sees them.
func leftovers(t *testing.T, path string) (found []string) {
	t.Helper()
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range lines {
		text, err := os.ReadFile(file)
		line := strings.ReplaceAll(string(text), "\x00", " ")
		if err == nil && (strings.Contains(line, "/run/buoy-lab/") || strings.HasPrefix(line, path)) { // an error: it has just ended
			found = append(found, line)
		}
	}
	for _, pattern := range []string{"/run/netns/w*-lb*", "/run/buoy-lab/*"} {
		names, _ := filepath.Glob(pattern)
		found = append(found, names...)
	}
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range loops {
		if text, err := os.ReadFile(file); err == nil && strings.Contains(string(text), "buoy-lab-disk") {
			found = append(found, fmt.Sprintf("%s: %s", file, strings.TrimSpace(string(text))))
		}
	}
	return found
}
