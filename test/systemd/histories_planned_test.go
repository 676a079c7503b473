//go:build machines

package systemd

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestHistoryRollingRestartWithoutSpread: all standbys may just have been restarted when the holder is drained.
func TestHistoryRollingRestartWithoutSpread(t *testing.T) {
	newLossScene(t, false).restartAllUnderDrains()
}

// TestHistoryRollingRestartWithSpread has two addresses on three balancers. The only spare is the balancer that has just been
// restarted.
func TestHistoryRollingRestartWithSpread(t *testing.T) {
	s := newLossScene(t, false)
	lb1, second := s.machines[0], floatingIP.Next()
	lb1.must(s.cloud.AddReservedIP(second, "nyc3", 0))
	runOnAll(s.machines, `sed -i 's/^floating_ips:.*/floating_ips: [`+floatingIP.String()+", "+second.String()+`]\nspread: true/' /etc/buoy/buoy.yaml
		systemctl restart buoy`)
	lb1.awaitOutput("two balancers hold an address", "buoy status | grep -c MASTER", "2")
	s.awaitGreen()
	client := s.pollHolderOf(second)
	s.restartAllUnderDrains()
	client.stop()
	if out := lb1.run("buoy --config /etc/buoy/buoy.yaml --socket /var/run/buoy/buoy.sock history 2>&1 >/dev/null"); out != "" {
		t.Errorf("with both --config and --socket: %s", out)
	}
}

// pollHolderOf starts a client for a further floating IP. Only the first is routed, so it connects to the holder's private address.
func (s *lossScene) pollHolderOf(ip netip.Addr) *pollingClient {
	return startPollingClient(s.t, func() (at, via string) { return s.machines[s.cloud.Holder(ip)-firstDroplet-1].address, "" })
}

// restartAllUnderDrains drains, restarts and undrains each balancer ten times without a pause. No command and no request may fail.
// Every second round restarts buoy too.
func (s *lossScene) restartAllUnderDrains() {
	s.t.Helper()
	client := startPollingClient(s.t, s.deliver)
	for round := range 10 {
		for _, m := range s.machines {
			s.t.Log(m.run("buoy drain; systemctl restart " + []string{"haproxy", "haproxy buoy"}[round%2] + "; buoy undrain"))
		}
	}
	client.stop()
}

// These scripts for editHAProxy point all servers at a closed port, and back.
const (
	breakServers  = `s/^\(\s*server [^ ]*\) \(.*\)/\1 127.0.0.1:1 check # \2/`
	repairServers = `s/127.0.0.1:1 check # //`
)

// TestHistoryStandbysWithoutServers: no planned step hands the site to them, and a much higher priority does not keep the address
// on a holder without servers.
func TestHistoryStandbysWithoutServers(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb1.run("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo 'priority: 200' >>/etc/buoy/buoy.yaml; buoy reload")
	client := startPollingClient(t, s.deliver)
	term := lb1.currentStatus().Raft.Term

	// The drain follows the restarts at once, before any check of the servers has failed.
	for _, m := range []*machine{lb2, lb3} {
		m.run("sed -i '" + breakServers + "' /etc/haproxy/haproxy.cfg; systemctl restart haproxy")
	}
	lb1.wantFailure("buoy drain", "waiting up to 20 s", "behind lb2", "behind lb3", "--force")
	lb1.wantFailure("buoy leave", "nothing was changed", "behind lb2", "buoy drain --force")
	lb1.run("buoy drain lb2; buoy undrain lb2")
	if v := lb1.currentStatus(); v.Raft.Term != term || !v.Master() {
		t.Errorf("the refused commands have changed something:\n%s", lb1.runIgnoringStatus("buoy status"))
	}

	// A standby that recovers during the wait gets the address.
	drained := lb1.start("buoy drain")
	lb2.editHAProxy(repairServers)
	if out := drained(); !strings.Contains(out, "lb2 holds the address") {
		t.Errorf("the drain has printed: %s", out)
	}
	lb1.run("buoy undrain")
	s.awaitAddressAt("lb1")
	client.stop()

	startPollingClient(t, s.deliver) // A backend counts only if clients use it.
	lb1.editHAProxy(breakServers)
	s.awaitAddressAt("lb2")
	s.awaitServedBy("lb2")
	lb2.run("buoy drain --force")
	t.Log(lb2.runIgnoringStatus("buoy status; buoy history"))
}

// TestHistoryExpiredBesideValid: lb3 would be next, but the site's certificate has expired there, next to a valid one. Both the
// bridge and the failover must choose lb2.
func TestHistoryExpiredBesideValid(t *testing.T) {
	s, _ := onDigitalOcean(t, 3*time.Second)
	s.setUpHTTPS()
	s.applySetupAdvice()
	lb1, lb3 := s.machines[0], s.machines[2]
	lb3.writeCertificate("placeholder", time.Now().Add(60*day))
	lb3.installCertificate("www", time.Now().Add(-day))
	lb1.awaitOutput("lb2 is next", "buoy status", "ahead of lb3 because lb3 serves more expired certificates")
	lb1.awaitStatus("the bridge is ready", func(v view.Status) bool { return v.Members[0].UsesBridge })
	for _, m := range s.machines[1:] { // Setup has only just made their HAProxy accept relayed clients.
		for _, port := range []string{":80", ":443"} {
			lb1.awaitOutput("the bridge can use "+m.name, "journalctl --unit buoy-bridge | grep -F 'address="+m.address+port+"' | tail -1", "again")
		}
	}
	lb1.awaitFindingCode(view.HealthWarning, view.Certificate, lb3)

	lb1.run("systemctl stop haproxy")
	targets := map[string]bool{}
	lb1.awaitStatus("the address is on lb2", func(v view.Status) bool {
		if bridge := v.Members[0].Bridge; bridge != nil {
			targets[bridge.Target] = true
		}
		return v.Addresses[0].Holder == "lb2" && v.Addresses[0].State == view.AddressClaimed
	})
	if got := fmt.Sprint(targets); got != "map[lb2:true]" {
		t.Errorf("the bridge has relayed to %s, want only lb2:\n%s", got, lb1.run("journalctl --unit buoy-bridge --unit buoy --lines 60 --output short-precise"))
	}
}
