//go:build machines

package systemd

import (
	"testing"
	"time"
)

// TestHistoryClientsSwitchReturns turns the clients' switch off for a moment, for a few seconds, and for so long that
// the self-test is repeated only once a minute.
func TestHistoryClientsSwitchReturns(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4, switchedIPv6)
	for _, off := range []time.Duration{1500 * time.Millisecond, 4 * time.Second, 50 * time.Second} {
		t.Logf("the switch is off for %v", off)
		s.setSwitch("down")
		time.Sleep(off)
		s.setSwitch("up")
		s.wantAllServedWithin(3*time.Second, switchedIPv4, switchedIPv6)
		s.awaitGreen()
	}
}

// TestHistoryOnlySwitchReturns also cuts the members off from each other, so that they need an election.
func TestHistoryOnlySwitchReturns(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4)
	s.setSwitch("down")
	time.Sleep(10 * time.Second) // Both balancers find out that they cannot claim.
	for _, m := range s.machines {
		m.addFirewallRules("input iifname eth1 tcp dport 7400 drop", "input iifname eth1 tcp sport 7400 drop")
	}
	time.Sleep(40 * time.Second)
	for _, m := range s.machines {
		m.removeFirewallRules()
	}
	s.setSwitch("up")
	s.wantServedWithin(5*time.Second, switchedIPv4)
	s.awaitGreen()
}

// wantAllServedWithin is wantServedWithin for several addresses. The limit counts from now for all.
func (s *switchedScene) wantAllServedWithin(limit time.Duration, ips ...string) {
	s.t.Helper()
	deadline := time.Now().Add(limit)
	for _, ip := range ips {
		s.wantServedWithin(time.Until(deadline), ip)
	}
}
