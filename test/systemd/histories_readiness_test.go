//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file change, while all is quiet, something that only the next failover would need.

// TestHistoryFirewallClosesTheMembersPort lets established connections pass, as most firewalls do.
func TestHistoryFirewallClosesTheMembersPort(t *testing.T) { newLossScene(t, false).closeMembersPort() }

func TestHistoryFirewallClosesThePortOfAPair(t *testing.T) { newLossScene(t, true).closeMembersPort() }

func (s *lossScene) closeMembersPort() {
	s.t.Helper()
	client := startPollingClient(s.t, s.deliver)
	for _, m := range s.machines {
		m.addFirewallRules("input tcp dport 7400 tcp flags syn / syn,ack drop")
	}
	deadline := time.Now().Add(5 * time.Minute)
	for _, m := range s.machines {
		for _, about := range s.machines {
			f := m.awaitFindingUntil(deadline, view.PortClosed, about)
			if !strings.Contains(f.Text, "port 7400") || !strings.Contains(f.Command, "7400") {
				s.t.Errorf("the warning does not name the port, or has no command: %s", f.Text)
			}
		}
	}
	s.t.Log(s.holder.runIgnoringStatus("buoy status"))
	for _, m := range s.machines {
		m.removeFirewallRules()
	}
	s.awaitGreen()
	if moves := client.stop(); moves > 0 {
		s.t.Errorf("the address has moved %d times", moves)
	}
}

// The firewalls of these histories stop new connections to the API on the standbys, and let established connections pass.
func TestHistoryNoNewConnectionToDigitalOcean(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.closeWayToAPI()
}

func TestHistoryNoNewConnectionToHetzner(t *testing.T) { onHetzner(t, time.Second).closeWayToAPI() }

func TestHistoryNoNewConnectionToAWS(t *testing.T) {
	s, _ := onAWS(t, time.Second)
	s.closeWayToAPI()
}

func (s *scene) closeWayToAPI() {
	s.t.Helper()
	s.setUp()
	s.awaitGreen()
	standbys := s.machines[1:]
	s.wantNoHarm(func() {
		for _, m := range standbys {
			m.addFirewallRules("output tcp dport 443 tcp flags syn / syn,ack drop")
		}
		deadline := time.Now().Add(6 * time.Minute)
		for _, m := range s.machines {
			for _, about := range standbys {
				m.awaitFindingUntil(deadline, view.CannotWrite, about)
			}
		}
		s.t.Log(s.machines[0].runIgnoringStatus("buoy status"))
		for _, m := range standbys {
			m.removeFirewallRules()
		}
		s.awaitGreen()
	})
	s.machines[0].cutPower()
	s.awaitServedBy("lb2", "lb3")
}

// TestHistoryStandbyLosesDNS wants a warning, and a failover through the addresses that the standbys remember.
func TestHistoryStandbyLosesDNS(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	standbys := s.machines[1:]
	runOnAll(standbys, "grep -v digitalocean /etc/hosts >hosts; ! cmp --quiet hosts /etc/hosts; cat hosts >/etc/hosts")
	deadline := time.Now().Add(6 * time.Minute)
	for _, m := range s.machines {
		for _, about := range standbys {
			m.awaitFindingUntil(deadline, view.DNS, about)
		}
	}
	s.machines[0].cutPower()
	s.awaitServedBy("lb2", "lb3")
}

// The histories of this group stop new connections on each other path that a failover needs.
func TestHistoryOtherPathsOnDigitalOcean(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.closeOtherPaths()
}

func TestHistoryOtherPathsOnHetzner(t *testing.T) { onHetzner(t, time.Second).closeOtherPaths() }

func TestHistoryOtherPathsOnAWS(t *testing.T) {
	s, _ := onAWS(t, time.Second)
	s.closeOtherPaths()
}

func TestHistoryOtherPathsOnLayer2(t *testing.T) { onLayer2(t).closeOtherPaths() }

// closeOtherPaths wants a finding about lb3 for each path on which its firewall lets only established connections pass.
func (s *scene) closeOtherPaths() {
	s.t.Helper()
	s.setUp()
	lb1, lb3 := s.machines[0], s.machines[2]
	s.wantNoHarm(func() {
		for _, path := range []struct {
			packets string
			code    view.Code
		}{
			{"input iifname lo tcp dport 80", view.FailedCheck},
			{"output tcp dport 8080", view.FailedCheck},
			{"input tcp dport 7400", view.PortClosed},
		} {
			s.awaitGreen()
			lb3.addFirewallRules(path.packets + " tcp flags syn / syn,ack drop")
			lb1.awaitFindingUntil(time.Now().Add(3*time.Minute), path.code, lb3)
			lb3.removeFirewallRules()
		}
	})
}

// awaitFindingUntil is awaitFindingCode for a warning that takes longer than noticedIn.
func (m *machine) awaitFindingUntil(deadline time.Time, code view.Code, about *machine) view.Finding {
	m.t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		v, _ := m.readStatus() // Without a status, there is no finding.
		if i := slices.IndexFunc(v.Problems, func(f view.Finding) bool { return f.Code == code && f.Member == about.name }); i >= 0 {
			m.t.Logf("%s, after %v: %s", m.name, time.Since(began).Round(time.Second), v.Problems[i].Text)
			return v.Problems[i]
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("%s has no finding %s about %s:\n%s", m.name, code, about.name, m.runIgnoringStatus("buoy status"))
		}
	}
}

// wantNoFindingFor fails the test if the machine's status has one of these codes during the time d.
func (m *machine) wantNoFindingFor(d time.Duration, codes ...view.Code) {
	m.t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Second) {
		v, _ := m.readStatus() // Without a status, there is no finding.
		if slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return slices.Contains(codes, f.Code) }) {
			m.t.Fatalf("after %v:\n%s", time.Since(began), m.runIgnoringStatus("buoy status"))
		}
	}
}

// TestHistoryRestartsCloseNoPort restarts and reboots a standby for longer than two tests of its port take.
func TestHistoryRestartsCloseNoPort(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb3 := s.machines[0], s.machines[2]
	for _, restart := range []string{"systemctl restart buoy", "systemctl kill --signal KILL buoy || true", "systemctl stop buoy; sleep 5; systemctl start buoy"} {
		for began := time.Now(); time.Since(began) < 30*time.Second; {
			lb3.run(restart)
			lb1.wantNoFindingFor(2*time.Second, view.PortClosed, view.HandshakeFails)
		}
	}
	lb3.shutDown()
	lb1.wantNoFindingFor(30*time.Second, view.PortClosed, view.HandshakeFails)
	lb3.switchOn()
	lb1.wantNoFindingFor(20*time.Second, view.PortClosed, view.HandshakeFails)
	for _, m := range s.machines[:2] {
		m.run("if journalctl --unit buoy | grep -e port_closed -e handshake_fails; then exit 1; fi")
	}
}
