package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestSystemdTakesEachDropIn has systemd judge the unit with each of them.
func TestSystemdTakesEachDropIn(t *testing.T) {
	testutil.Slow(t)
	analyze := lookPath(t, "systemd-analyze")
	dropIns, err := filepath.Glob("buoy.service.d/*.conf")
	if err != nil || len(dropIns) < 5 {
		t.Fatalf("%q, %v; want all drop-ins", dropIns, err)
	}
	unit := runnable(t)
	for _, path := range dropIns {
		dir := t.TempDir()
		installed := filepath.Join(dir, "buoy.service")
		if err := os.WriteFile(installed, unit, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(installed+".d", 0o700); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, path), text, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", installed).CombinedOutput()
		if err != nil || strings.Contains(string(out), filepath.Base(path)) {
			t.Errorf("%s: %v\n%s", path, err, out)
		}
	}
}
