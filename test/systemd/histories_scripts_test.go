//go:build full

package systemd

import "testing"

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
