//go:build full

package systemd

import (
	"strings"
	"testing"
)

// TestHistoryRollingRestartWithSpread restarts each HAProxy under a drain, with two addresses on three balancers. The only spare
// is the balancer that has just been restarted.
func TestHistoryRollingRestartWithSpread(t *testing.T) {
	s := newLossScene(t, false)
	lb1, second := s.machines[0], floatingIP.Next()
	lb1.must(s.cloud.AddReservedIP(second, "nyc3", 0))
	runOnAll(s.machines, `sed -i 's/^floating_ips:.*/floating_ips: [`+floatingIP.String()+", "+second.String()+`]\nspread: true/' /etc/buoy/buoy.yaml
		systemctl restart buoy`)
	lb1.awaitOutput("two balancers hold an address", "buoy status | grep -c MASTER", "2")
	s.awaitGreen()
	for range 2 {
		for _, m := range s.machines {
			t.Log(m.run("buoy drain; systemctl restart haproxy; buoy undrain"))
		}
	}
	if out := lb1.run("buoy --config /etc/buoy/buoy.yaml --socket /var/run/buoy/buoy.sock history 2>&1 >/dev/null"); out != "" {
		t.Errorf("with both --config and --socket: %s", out)
	}
}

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
