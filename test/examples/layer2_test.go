package examples

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

const dropIn = "buoy.service.d/layer2.conf"

// systemd takes the unit with the drop-in, and sees the two capabilities and no others.
func TestSystemdTakesTheDropIn(t *testing.T) {
	testutil.Slow(t)
	analyze := lookPath(t, "systemd-analyze")
	dir := t.TempDir()
	extra, err := os.ReadFile(dropIn)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "buoy.service.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"buoy.service": runnable(t), dropIn: extra} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	installed := filepath.Join(dir, "buoy.service")
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", installed).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("layer2.conf")) || bytes.Contains(out, []byte("buoy.service")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	out, err = exec.Command(analyze, "security", "--offline=true", "--threshold=30", "--no-pager", installed).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
	granted := 0
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "CapabilityBoundingSet=~CAP_") && strings.HasPrefix(line, "✗") {
			granted++
			if !strings.Contains(line, "CAP_NET_ADMIN") && !strings.Contains(line, "CAP_NET_(BIND_SERVICE|BROADCAST|RAW)") {
				t.Errorf("granted besides: %s", line)
			}
		}
	}
	if granted != 2 {
		t.Errorf("%d kinds of capabilities are granted, want 2:\n%s", granted, out)
	}
}
