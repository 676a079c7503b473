//go:build full

package examples

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// runnable is the unit with a program that this machine has, so that systemd judges the rest.
func runnable(t *testing.T) []byte {
	t.Helper()
	unit, err := os.ReadFile("buoy.service")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(unit, []byte("ExecStart=/usr/bin/buoy run\n")) {
		t.Fatal("the unit does not start /usr/bin/buoy run")
	}
	return bytes.ReplaceAll(unit, []byte("=/usr/bin/buoy "), []byte("=/bin/true "))
}

// 1.5 of 10 is what a daemon costs
// that needs the network and a look at the processes of others.
func TestSystemdTakesItsUnit(t *testing.T) {
	analyze := lookPath(t, "systemd-analyze")
	installed := filepath.Join(t.TempDir(), "buoy.service")
	if err := os.WriteFile(installed, runnable(t), 0o600); err != nil {
		t.Fatal(err)
	}
	// It reads the units that this one names, too; their faults are not ours.
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", installed).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("buoy.service")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	if out, err := exec.Command(analyze, "security", "--offline=true", "--threshold=15", installed).CombinedOutput(); err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}
