//go:build machines

package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file play histories of test/walk, in which several rules meet, on machines that `buoy setup` has set up.

// Faults, as rules of nft(8).
const (
	closedFirewall = "input iifname eth1 tcp dport 80 drop"
	bannedMembers  = "input iifname eth1 tcp dport 80 ip saddr 10.114.0.2-10.114.0.4 drop"
	lostServers    = "output tcp dport 8080 reject with tcp reset"
	lostAPI        = "output tcp dport 443 drop"
	lostMetadata   = "output ip daddr " + metadata + " drop"
)

func TestHistoryRestartWithoutPublicLink(t *testing.T) {
	h := beginHistory(t, 110, 105, 100)
	h.lb1.addFirewallRules(closedFirewall, lostAPI, lostMetadata)
	h.awaitServedBy("lb2")
	h.lb1.run("systemctl restart buoy")
	h.stays()
	h.lb2.awaitWait(fsm.ReasonMayNotBeReached)
	h.lb1.removeFirewallRules()
	h.awaitServedBy("lb1")
	h.wantMoves(2)
}

func TestHistoryBlipAtTheHolder(t *testing.T) {
	h := beginHistory(t, 110, 105, 100)
	h.lb1.run("buoy drain")
	h.awaitServedBy("lb2")
	h.lb1.addFirewallRules(closedFirewall) // a mistake during the maintenance
	h.stays()
	h.lb1.run("buoy undrain")
	h.lb2.awaitWait(fsm.ReasonMayNotBeReached)
	h.lb2.addFirewallRules(bannedMembers)
	h.stays()
	h.lb2.removeFirewallRules()
	h.stays()
	h.wantMoves(1)
}

func TestHistoryOldSilenceThenNoServers(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb3.run("buoy drain")
	h.beginNullRoute()
	h.lb1.awaitOutput("the null route moves the address", "buoy history --json", "was unreachable on")
	h.endNullRoute()
	h.awaitServedBy("lb2")
	h.lb2.addFirewallRules(lostServers)
	h.awaitServedBy("lb1")
	h.wantMoves(2)
}

func TestHistoryNextHolderIsClosedToo(t *testing.T) {
	h := beginHistory(t, 110, 105, 100)
	h.lb1.addFirewallRules(closedFirewall)
	h.awaitServedBy("lb2")
	h.lb2.addFirewallRules(closedFirewall)
	if v := h.lb3.awaitWait(fsm.ReasonFailedTrial); v.Health != view.HealthDegraded || v.Addresses[0].Wait.Until == nil {
		t.Errorf("want a red status that says until when:\n%s", h.lb3.runIgnoringStatus("buoy status"))
	}
	h.awaitServedBy("lb3")
	h.wantMoves(2)
}

func TestHistoryStandbyOfAPairLosesTheAPI(t *testing.T) {
	h := beginHistory(t, 100, 100)
	h.lb2.addFirewallRules(lostAPI)
	h.lb2.awaitFindingCode(view.HealthWarning, view.CannotWrite, h.lb2)
	h.stays()
	h.lb2.removeFirewallRules()
	runOnHost(t, "ip", "link", "set", h.lb1.name, "down")
	h.awaitServedBy("lb2")
}

func TestHistoryRescueIsRefused(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb3.run("buoy drain")
	h.lb1.must(h.cloud.PendDroplet(firstDroplet+2, time.Now().Add(time.Hour)))
	began := time.Now()
	h.lb1.addFirewallRules(lostServers)
	h.lb1.awaitStatus("the cloud has refused", func(view.Status) bool { return len(h.cloud.Writes(began)) > 0 })
	h.stays()
	h.lb1.must(h.cloud.PendDroplet(firstDroplet+2, time.Now()))
	h.awaitServedBy("lb2")
	h.wantMoves(1)
}

func TestHistoryLeaderMissesTheOnlyStandby(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb3.run("buoy drain")
	h.lb1.addFirewallRules("input ip saddr "+h.lb2.address+" drop", "output ip daddr "+h.lb2.address+" drop", lostServers)
	h.awaitServedBy("lb2")
	h.wantMoves(1)
}

func TestHistoryWeightedCheckAgainstLostBackend(t *testing.T) {
	h := beginHistory(t, 100, 100, 100)
	h.lb3.run("buoy drain")
	// A second backend keeps working, so that no balancer lowers its own priority.
	runOnAll(h.machines, `printf 'backend tool\n\tserver s1 `+router+`:80 check\n' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`)
	h.lb2.run(`sed -i 's|^checks:.*|&\n  - {name: disk, command: [/bin/false], weight: -5}|' /etc/buoy/buoy.yaml; buoy reload`)
	h.lb1.awaitOutput("the check fails", "buoy status", "disk")
	h.lb1.addFirewallRules(lostServers)
	h.awaitServedBy("lb2")
	h.stays()
	h.wantMoves(1)
}

// history is a cluster with the bridge and a customer. lb1 has the address at first. A pair has no lb3.
type history struct {
	*scene
	cloud         *dotest.Server
	lb1, lb2, lb3 *machine
}

// beginHistory sets up three machines with these priorities, or a pair, and waits until the probes work.
func beginHistory(t *testing.T, priorities ...int) *history {
	t.Helper()
	h := &history{scene: newScene(t)}
	h.pair = len(priorities) == 2
	h.cloud = h.bootOnDigitalOcean(time.Second)
	if h.pair {
		routeReservedIP(t, h.cloud) // Otherwise the standby warns that it cannot reach the holder from outside.
	}
	h.setUp()
	h.applySetupAdvice()
	for i, m := range h.machines {
		m.run(fmt.Sprintf("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo priority: %d >>/etc/buoy/buoy.yaml; buoy reload", priorities[i]))
	}
	h.lb1, h.lb2 = h.machines[0], h.machines[1]
	if !h.pair {
		h.lb3 = h.machines[2]
	}
	startPollingClient(t, h.deliver)
	h.lb1.awaitHealthy("lb1")
	for _, kind := range []fsm.ProbeKind{fsm.ProbePublicAddress, fsm.ProbeAPIFromFloatingIP} {
		h.lb1.awaitOutput("the probes have worked", "buoy status --json | tr -d '\n ' | grep -o 'working_probes[^]]*'", string(kind))
	}
	return h
}

func (h *history) beginNullRoute() {
	runOnHost(h.t, "nft", formatFaults("input ip saddr "+anchor.String()+" drop", "output ip daddr "+anchor.String()+" drop"))
}

func (h *history) endNullRoute() { runOnHost(h.t, "nft", "delete table inet fault") }

// timeToFind is longer than any fault takes to be found.
const timeToFind = 20 * time.Second

// stays wants no move for timeToFind.
func (h *history) stays() {
	h.t.Helper()
	h.staysFor(timeToFind)
}

// watchAddress wants hasMoved to stay false for the time d.
func (s *scene) watchAddress(d time.Duration, hasMoved func() bool) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if hasMoved() {
			s.t.Fatalf("the address has moved:\n%s", s.machines[1].runIgnoringStatus("buoy history"))
		}
	}
}

// wantMoves wants the history to have n moves after the first claim.
func (h *history) wantMoves(n int) {
	h.t.Helper()
	h.machines[1].awaitOutput("the moves", `echo "<$(buoy history --json | grep -c '"to":')>"; buoy history`, fmt.Sprintf("<%d>", n+1))
}

// awaitWait returns the status on m as soon as it says that the address waits for the reason code.
func (m *machine) awaitWait(code fsm.Code) view.Status {
	m.t.Helper()
	v := m.awaitStatus("the wait "+string(code), func(v view.Status) bool { return v.Addresses[0].Wait != nil && v.Addresses[0].Wait.Code == code })
	m.t.Log(m.runIgnoringStatus("buoy status"))
	return v
}

// addFirewallRules causes a network fault on the machine by adding nft(8) rules, such as closedFirewall.
func (m *machine) addFirewallRules(rules ...string) { m.nft(formatFaults(rules...)) }

// removeFirewallRules removes all rules that addFirewallRules has added.
func (m *machine) removeFirewallRules() { m.nft("delete table inet fault") }

// formatFaults returns the commands that make nft(8) apply these rules.
func formatFaults(rules ...string) string {
	commands := "add table inet fault"
	for _, hook := range []string{"input", "output"} {
		commands += fmt.Sprintf("; add chain inet fault %s { type filter hook %[1]s priority 0; }", hook)
	}
	return commands + "; add rule inet fault " + strings.Join(rules, "; add rule inet fault ")
}
