//go:build machines

package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file add and retire ports.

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

// TestHistoryPortChangesWithTheBridge follows docs/day-two.md to add a port and to retire it, first slowly and then as a script would.
func TestHistoryPortChangesWithTheBridge(t *testing.T) {
	s := newLossScene(t, false)
	order := append(slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == s.holder }), s.holder)
	const bridgeStart = "systemctl show --value --property InvocationID buoy-bridge"
	starts := map[*machine]string{}
	for _, m := range order {
		starts[m] = m.run(bridgeStart)
	}
	client := startPollingClient(t, s.deliver)
	for _, pause := range []time.Duration{20 * time.Second, 0} {
		for _, m := range order {
			m.addFrontend("shop", ":8443")
			time.Sleep(pause)
		}
		for _, m := range order {
			t.Log(m.typeBlock(readDayTwoPage(t).correctPorts, answerYes))
			m.run("grep -Fx 'ports: [80, 8443]' /etc/buoy/buoy.yaml")
		}
		s.awaitRest()
		s.holder.awaitOutput("the bridge relays the new port", "journalctl --unit buoy-bridge | grep 'use these ports' | tail -n 1", "8443")
		s.wantGreenFor(25 * time.Second)

		runOnAll(order, "sed -i 's/^ports: .*/ports: [80]/' /etc/buoy/buoy.yaml; buoy reload")
		for _, m := range order {
			m.editHAProxy("/^frontend shop/,$d")
			s.wantGreenFor(pause)
		}
		s.wantGreenFor(45 * time.Second)
	}
	if moves := client.stop(); moves > 0 {
		t.Errorf("the address has moved %d times", moves)
	}
	for _, m := range order {
		m.awaitContentDoctor()
		if log := m.run("journalctl --unit buoy-bridge"); strings.Contains(log, "bridge on") || m.run(bridgeStart) != starts[m] {
			t.Errorf("the bridge on %s has relayed clients, or was restarted:\n%s", m.name, log)
		}
	}
}

// wantGreenFor fails the test if the holder's status has a finding during the time d.
func (s *lossScene) wantGreenFor(d time.Duration) {
	s.t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Second) {
		if !hasNoFinding(s.holder.currentStatus()) {
			s.t.Fatalf("after %v:\n%s", time.Since(began), s.holder.runIgnoringStatus("buoy status"))
		}
	}
}
