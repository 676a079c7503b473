//go:build machines

package systemd

import (
	"testing"
	"time"
)

// TestBackends: on machines that `buoy setup` has set up, with the bridge, the address follows what clients get.
func TestBackends(t *testing.T) {
	s, _ := onDigitalOcean(t, 100*time.Millisecond)
	s.setUp()
	s.applySetupAdvice()
	for _, m := range s.machines {
		m.run(`printf 'backend tool\n\tserver s1 ` + backend1 + `:8080 check\n' >>/etc/haproxy/haproxy.cfg
			sed -i 's/^\tbind :80$/&\n\tbind :8000/' /etc/haproxy/haproxy.cfg; systemctl reload haproxy
			sed -i 's/^ports: .*/ports: [80, 8000]/' /etc/buoy/buoy.yaml; buoy reload; systemctl restart buoy-bridge
			cp /etc/haproxy/haproxy.cfg good.cfg`)
	}
	first := s.machines[0]
	first.awaitHealthy("lb1")
	customer := startPollingClient(t, s.deliver)
	s.awaitServedBy("lb1")

	const withoutSite = "sed -i '/server app/d' /etc/haproxy/haproxy.cfg; systemctl reload haproxy"
	s.machines[2].run(withoutSite)
	first.awaitOutput("a standby is a warning", "buoy status --check | tr -s '\n ' ' '", "lb3 cannot serve backend app")
	first.run(withoutSite)
	s.awaitServedBy("lb2")
	first.awaitOutput("the move has its reason", "buoy history --json", "could not serve backend app")

	for _, m := range []*machine{first, s.machines[2]} {
		m.run("cp good.cfg /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	}
	first.awaitHealthy("lb2")
	s.machines[1].run("sed -i '/bind :8000/d' /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	s.awaitServedBy("lb1", "lb3")
	first.awaitOutput("this move has its reason", "buoy history --json", "could not serve port 8000")

	customer.end()
	customer.done.Wait()
	if customer.moves > 2 {
		t.Errorf("%d moves, want 2:\n%s", customer.moves, first.run("buoy history"))
	}
}
