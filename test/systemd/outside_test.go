//go:build machines

package systemd

import (
	"testing"
	"time"
)

// TestOutside: on machines that `buoy setup` has set up, with the bridge and without privileges, the address leaves a holder
// that clients do not reach.
func TestOutside(t *testing.T) {
	s, _ := onDigitalOcean(t, 100*time.Millisecond)
	s.setUp()
	s.applySetupAdvice()
	first, second, third := s.machines[0], s.machines[1], s.machines[2]
	first.awaitHealthy("lb1")
	customer := startPollingClient(t, s.deliver)
	s.awaitServedBy("lb1")

	const statusLine = "buoy status --check | tr -s '\n ' ' '"
	anchorOnLoopback := anchor.String() + "/16 dev lo"
	second.runIP("address del " + anchorOnLoopback)
	first.awaitOutput("a standby is a warning", statusLine, " is on no interface")
	first.awaitOutput("the standby is no target", "buoy transfer lb2 2>&1 | tr -s '\n ' ' '", "is on no interface")

	first.awaitOutput("the probes have worked", "buoy status --json", "working_probes")
	first.awaitOutput("doctor says so", "buoy doctor", "members reach the holder's own public address")
	// This rule drops the answers of HAProxy, as a firewall would. Only the probes of the other members can see that.
	const firewall = "ipproto tcp sport 80 blackhole"
	first.runIP("rule add " + firewall)
	s.awaitServedBy("lb3")
	first.awaitOutput("the move has its reason", "buoy history --json", "no answer on port 80")
	first.awaitOutput("the log has the cause", "journalctl --unit buoy", "no answer on port 80")

	first.runIP("rule del " + firewall)
	second.runIP("address add " + anchorOnLoopback)
	first.awaitHealthy("lb3")
	third.runIP("address del " + anchorOnLoopback)
	s.awaitServedBy("lb1", "lb2")
	first.awaitOutput("this move has its reason", "buoy history --json", "is on no interface")

	customer.end()
	customer.done.Wait()
	if customer.moves != 2 {
		t.Errorf("%d moves, want 2:\n%s", customer.moves, first.run("buoy history"))
	}
}
