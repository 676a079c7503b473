//go:build full

package keepalived

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// excused matches messages of keepalived about the test environment, and about intended errors in testdata.
var excused = regexp.MustCompile(`SECURITY VIOLATION|[Dd]isabling (track|notify) script|unsafe|nsecure|not executable|not found/accessible|` +
	`No VIP specified|no kernel support for track_process|^$`)

// keepalived itself accepts all of testdata.
func TestCorpusIsKeepalived(t *testing.T) {
	keepalived, err := exec.LookPath("keepalived")
	if err != nil {
		keepalived = "/usr/sbin/keepalived" // not in everybody's PATH
	}
	if _, err := os.Stat(keepalived); err != nil {
		t.Skip("keepalived is not installed; the Makefile sees to that as root")
	}
	if out, err := exec.CommandContext(t.Context(), "unshare", "-rn", "true").CombinedOutput(); err != nil {
		t.Skipf("no network namespace for us: %v %s", err, out)
	}
	// A separate network with the interfaces of the configurations.
	const script = `ip link add eth0 type veth peer name eth1
		ip address add 192.168.1.2/24 dev eth0
		ip address add 10.114.0.2/20 dev eth1
		ip link set eth0 up
		ip link set eth1 up
		program=$1; shift
		for file; do echo "== $file"; "$program" -t -i lb1 -f "$file" 2>&1 || true; done`
	args := append([]string{"-rn", "sh", "-ec", script, "sh", keepalived}, configurations(t, corpus(t))...)
	out, err := exec.CommandContext(t.Context(), "unshare", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	file := ""
	for line := range strings.Lines(string(out)) {
		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "== "); ok {
			file = filepath.Base(name)
		} else if !excused.MatchString(line) {
			t.Errorf("%s: keepalived says: %s", file, line)
		}
	}
	if !strings.HasSuffix(file, ".conf") {
		t.Errorf("no configuration was looked at: %s", out)
	}
}
