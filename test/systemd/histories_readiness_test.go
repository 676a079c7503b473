//go:build full

package systemd

import (
	"fmt"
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

// addFrontend adds a frontend of the site at this address, and reloads HAProxy.
func (m *machine) addFrontend(name, bind string) {
	m.t.Helper()
	m.run(fmt.Sprintf(`printf '\nfrontend %s\n\tbind %s\n\tdefault_backend app\n' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`, name, bind))
}

// TestHistoryPortOnlyOnTheHolder adds a frontend on the holder alone, and later follows docs/day-two.md.
func TestHistoryPortOnlyOnTheHolder(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb1.addFrontend("shop", ":8443")
	deadline := time.Now().Add(2 * time.Minute)
	lb3.awaitFindingUntil(deadline, view.PortMissing, lb2)
	lb1.awaitFindingUntil(deadline, view.PortMissing, lb3)
	t.Log(lb1.runIgnoringStatus("buoy status"))

	const differs, ports = "HAProxy serves clients at port 80, 8443, but buoy tests port 80", "grep ^ports: /etc/buoy/buoy.yaml"
	lb1.awaitOutput("the doctor compares the ports", "buoy doctor | tr -s '\n ' ' '", differs)
	if out := lb1.run("buoy setup --yes; buoy setup </dev/null; " + ports); !strings.Contains(out, "ports: [80]\n") {
		t.Errorf("setup has changed the ports without a person's answer:\n%s", out)
	}
	for _, m := range []*machine{lb2, lb3} {
		m.addFrontend("shop", ":8443")
	}
	for _, m := range s.machines {
		t.Log(m.typeBlock(readDayTwoPage(t).correctPorts, answerYes))
		m.run(ports + " | grep -F '[80, 8443]'")
	}
	s.awaitGreen()

	// The port is retired without the first step of the manual.
	for _, m := range slices.Backward(s.machines) {
		m.editHAProxy("/^frontend shop/,$d")
	}
	lb1.awaitStatus("the closed port is noticed", func(v view.Status) bool { return v.Health != view.HealthOK })
	time.Sleep(5 * time.Second)
	t.Log(lb1.runIgnoringStatus("buoy status"))
	for _, m := range s.machines {
		t.Log(m.typeBlock(readDayTwoPage(t).correctPorts, answerYes))
		m.run(ports + " | grep -F '[80]'")
	}
	s.awaitGreen()
}

// TestHistoryPortsThatNeedNoWarning has a stats page and a local listener on the holder, and a deployment that takes a minute.
func TestHistoryPortsThatNeedNoWarning(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	lb1 := s.machines[0]
	lb1.run(`printf '\nlisten stats\n\tbind :8404\n\tstats enable\n\tstats uri /\n' >>/etc/haproxy/haproxy.cfg`)
	lb1.addFrontend("local", "127.0.0.1:8081")
	lb1.addFrontend("shop", ":8443")
	lb1.wantNoFindingFor(58*time.Second, view.PortMissing)
	for _, m := range s.machines[1:] {
		m.addFrontend("shop", ":8443")
	}
	lb1.wantNoFindingFor(65*time.Second, view.PortMissing)
}
