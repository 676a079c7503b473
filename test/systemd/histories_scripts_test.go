//go:build machines

package systemd

import (
	"strings"
	"testing"
)

// TestHistoryCommandsWhileForming runs a command right after systemd has started the last daemon of a cluster with
// bootstrap_expect, as configuration management does. Each round begins with empty data directories.
func TestHistoryCommandsWhileForming(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb3 := s.machines[0], s.machines[2]
	peers := []string{formatPrivateAddress(0), formatPrivateAddress(1), formatPrivateAddress(2)}
	runOnAll(s.machines, `printf 'bootstrap_expect: 3\npeers: [`+strings.Join(peers, ", ")+`]\n' >>/etc/buoy/buoy.yaml`)
	for _, round := range []struct {
		last            *machine
		command, output string
	}{
		{lb3, "pause", "paused"},
		{lb3, "resume", "not paused"},
		{lb1, "drain", "lb1 is drained"},
		{lb1, "undrain lb3", "lb3 was not drained"},
		{lb1, "transfer lb3", "lb3"},
		{lb3, "remove --force lb2", "lb2 is no longer a member"},
	} {
		runOnAll(s.machines, "systemctl stop buoy; find /var/lib/buoy -mindepth 1 -delete")
		for _, m := range s.machines {
			if m != round.last {
				m.run("systemctl start buoy")
			}
		}
		if out := round.last.run("systemctl start buoy; buoy " + round.command); !strings.Contains(out, round.output) {
			t.Errorf("buoy %s has printed %q, want %q in it", round.command, out, round.output)
		}
	}
}
