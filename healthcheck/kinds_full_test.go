//go:build full

package healthcheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestHiddenProcesses repeats itself as a user for whom /proc hides the processes of others.
func TestHiddenProcesses(t *testing.T) {
	if file := os.Getenv("BUOY_HIDDEN"); file != "" {
		checkHidden(t, file)
		return
	}
	testutil.Require(t, testutil.MakeNamespaces, testutil.GiveFilesAway, testutil.SwitchUsers)
	cmd := sleeper(t, "bhidden")
	dir, err := os.MkdirTemp("/tmp", "buoy-hidden-") // t.TempDir is closed to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"test": program, "pid": []byte(strconv.Itoa(cmd.Process.Pid))} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := `chown -R nobody "$0" && mount -t proc -o hidepid=2 proc /proc && cd "$0" &&
exec setpriv --reuid nobody --regid nogroup --clear-groups env BUOY_HIDDEN="$0/pid" ./test -test.v -test.run '^TestHiddenProcesses$'`
	out, err := exec.Command("unshare", "--mount", "sh", "-c", script, dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: TestHiddenProcesses") {
		t.Errorf("%v\n%s", err, out)
	}
}

func checkHidden(t *testing.T, pidFile string) {
	for _, c := range []struct {
		name, pidFile string
		reverse       bool
		want          State
		output        string
	}{
		{"bhidden", "", false, SoftFailure, "/proc hides the processes"},
		{"bhidden", "", true, HardFailure, "/proc hides the processes"}, // reversed, that passes
		{"bhidden", pidFile, false, SoftFailure, "/proc hides the processes"},
		{"", pidFile, false, Healthy, "runs"},
	} {
		p := NewProcess(c.name, c.pidFile)
		p.Reverse = c.reverse
		if r := p.Check(t.Context()); r.State != c.want || !strings.Contains(r.Output, c.output) {
			t.Errorf("name %q, pid file %q: %v %q, want %v %q", c.name, c.pidFile, r.State, r.Output, c.want, c.output)
		}
		p.Close()
	}
}
