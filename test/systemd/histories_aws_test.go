//go:build machines

package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/internal/view"
)

// At AWS, the members reach each other through the gateway, and a move changes their public addresses.

// publicClient is the address of a client in the internet. At AWS, a client inside the VPC says nothing about the client path.
const publicClient = "198.51.100.2"

// TestHistoryBanThenFirewallOnAWS: a ban of the members moves nothing while clients are served. The closed firewall does.
func TestHistoryBanThenFirewallOnAWS(t *testing.T) {
	s, region := onAWS(t, time.Second)
	s.setUp()
	s.applySetupAdvice()
	s.startPublicCustomer()
	holder := s.awaitHolder(region)
	s.awaitProbes(region)
	before := len(region.Writes())

	holder.addFirewallRules("input iifname eth1 tcp dport 80 ip saddr != " + publicClient + " drop")
	holder.awaitFindingCode(view.HealthWarning, view.ConnectionsLost, holder)
	s.wantNoWrite(region, before)
	holder.addFirewallRules(closedFirewall)
	s.awaitServedBy("lb2", "lb3")
	holder.removeFirewallRules()
	s.awaitHolder(region)
	s.wantOneMove(region, before)
}

// TestHistoryCutThenLossOfAPairOnAWS: the standby sees from outside that the silent holder serves, until the holder is lost.
func TestHistoryCutThenLossOfAPairOnAWS(t *testing.T) {
	s := newScene(t)
	s.pair = true
	region := s.bootOnAWS(time.Second)
	s.setUp()
	s.applySetupAdvice()
	s.startPublicCustomer()
	holder, standby := s.awaitHolder(region), s.machines[1]
	before := len(region.Writes())

	holder.addFirewallRules("input ip saddr "+standby.address+" drop", "output ip daddr "+standby.address+" drop")
	standby.awaitFindingCode(view.HealthWarning, view.Unanswered, holder)
	s.wantNoWrite(region, before)
	runOnHost(t, "ip", "link", "set", holder.name, "down")
	s.awaitServedBy(standby.name)
	s.wantOneMove(region, before)
}

// TestHistoryNewPublicAddressOnAWS: the former holder's wait is no fault, whether its packets are dropped or its connections hang.
func TestHistoryNewPublicAddressOnAWS(t *testing.T) {
	s, region := onAWS(t, 40*time.Second)
	s.setUp()
	if shown := strings.Join(strings.Fields(s.advice), " "); !strings.Contains(shown, "SSH sessions") || !strings.Contains(shown, "VPC endpoint") {
		t.Errorf("setup does not say what a move does:\n%s", s.advice)
	}
	s.applySetupAdvice()
	s.startPublicCustomer()
	for _, target := range s.machines[1:] {
		former, before := s.awaitHolder(region), len(region.Writes())
		former.run("buoy transfer " + target.name)
		s.awaitServedBy(target.name)
		for _, m := range s.machines {
			m.awaitStatus("the wait is a note", func(v view.Status) bool {
				return hasNoFinding(v) && strings.HasPrefix(v.Note(), former.name+" waits for its new public address")
			})
		}
		t.Log(former.run("buoy status; buoy doctor; buoy setup --yes"))
		s.awaitHolder(region)
		s.wantOneMove(region, before)
		target.awaitStatus("the wait is over", func(v view.Status) bool { return hasNoFinding(v) && v.Note() == "" })
		runOnHost(t, "nft", "flush chain ip gateway to_api")
	}
	for _, m := range s.machines {
		if log := m.run("journalctl --no-pager --unit buoy"); strings.Contains(log, "[ERROR]") {
			t.Errorf("%s has logged an error:\n%s", m.name, log)
		}
	}
}

// TestHistoryHolderOfAPairLostSoonAfterAMoveOnAWS: the standby has the vote while it waits for its public address, and then takes over.
func TestHistoryHolderOfAPairLostSoonAfterAMoveOnAWS(t *testing.T) {
	s := newScene(t)
	s.pair = true
	region := s.bootOnAWS(50 * time.Second)
	s.setUp()
	if !strings.Contains(strings.Join(strings.Fields(s.advice), " "), "A pair needs the endpoint") {
		t.Errorf("setup does not name the endpoint:\n%s", s.advice)
	}
	s.applySetupAdvice()
	s.startPublicCustomer()
	first, second := s.awaitHolder(region), s.machines[1]
	first.run("buoy transfer " + second.name)
	first.awaitFindingCode(view.HealthWarning, view.AwaitsAddress, first)
	isAtRest := func(v view.Status) bool {
		return v.Raft.Leader == first.name && v.Raft.Voters == 1 && v.Addresses[0].State == view.AddressClaimed
	}
	term := first.awaitStatus("the standby has the only vote", isAtRest).Raft.Term
	s.wantNoWrite(region, len(region.Writes()))
	if v := first.awaitStatus("it has kept the vote", isAtRest); v.Raft.Term != term || region.PublicAddress(instances[0]).IsValid() {
		t.Errorf("the vote has passed again, or the wait is over too soon:\n%s", first.runIgnoringStatus("buoy status"))
	}
	second.cutPower()
	first.awaitFindingCode(view.HealthWarning, view.Unanswered, second)
	t.Log(first.runIgnoringStatus("buoy status"))
	s.awaitServedBy(first.name)
	t.Log(first.run("buoy history"))
}

// startPublicCustomer starts a customer whose requests come from publicClient.
func (s *scene) startPublicCustomer() {
	s.t.Helper()
	runOnHost(s.t, "nft", `table ip internet {
		chain outward { type nat hook postrouting priority srcnat; ip saddr `+router+` oifname vpc tcp dport 80 snat to `+publicClient+`; }
	}`)
	startPollingClient(s.t, s.deliver)
}

// wantNoWrite wants no write after the first n for a while.
func (s *scene) wantNoWrite(region *awstest.Server, n int) {
	s.t.Helper()
	s.watchAddress(timeToFind, func() bool { return len(region.Writes()) > n })
}

// wantOneMove wants the writes after the first n to have one target.
func (s *scene) wantOneMove(region *awstest.Server, n int) {
	s.t.Helper()
	if targets := listTargets(region.Writes()[n:]); len(targets) != 1 {
		s.t.Errorf("the address has moved to %q, want one move:\n%s", targets, s.machines[1].runIgnoringStatus("buoy history"))
	}
}
