//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
)

// noticedIn is how soon the status must show a fault, and its end.
const noticedIn = time.Minute

// The tests of this file cause a fault, wait for the finding, and type the command of buoy's own remedy.

// TestFindingsOfTheBridge changes what the bridge needs.
func TestFindingsOfTheBridge(t *testing.T) {
	s, _ := onDigitalOcean(t, 100*time.Millisecond)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	if out := lb1.run("buoy doctor"); strings.Contains(out, "warning") {
		t.Errorf("after the quick start:\n%s", out)
	}
	for _, m := range s.machines { // Each bridge has long failed to relay when the lines come.
		m.awaitOutput("its bridge has tried", "journalctl --no-pager --unit buoy-bridge", "cannot relay to this port")
	}
	lb1.run("sleep 10")
	s.applySetupAdvice()
	for range 20 {
		if v := lb1.awaitStatus("a status", func(view.Status) bool { return true }); !hasNoFinding(v) {
			t.Fatalf("just after setup --bridge: %s", v.Notices())
		}
	}
	for _, m := range s.machines {
		m.awaitOutput("its bridge is ready", "journalctl --no-pager --unit buoy", "the bridge is ready")
	}
	file := lb1.run("cat /etc/haproxy/haproxy.cfg")
	if other := lb2.run("cat /etc/haproxy/haproxy.cfg"); other != file {
		t.Errorf("the file cannot be copied from lb1:\n%s\nlb2 has:\n%s", file, other)
	}

	// A tool writes the file without the lines, and no daemon has seen them since its start.
	runOnAll(s.machines, "sed -i /expect-proxy/d /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	for _, m := range s.machines {
		m.run("systemctl restart buoy buoy-bridge")
		m.awaitOutput("it is back", "buoy status", "3 of 3 up")
	}
	for _, m := range s.machines {
		m.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.BridgeLines, m))
	}
	s.awaitGreen()

	lb2.run("systemctl stop buoy-bridge")
	lb2.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.BridgeStopped, lb2))
	s.awaitGreen()

	lb3.run("buoy leave")
	s.machines = s.machines[:2]
	for _, m := range s.machines {
		f := lb1.awaitFindingCode(view.HealthWarning, view.BridgeLines, m)
		if !strings.Contains(f.Text, "still accepts the PROXY protocol from "+lb3.address) {
			t.Errorf("after lb3 has left: %s", f.Text)
		}
		m.applyRemedy(f)
	}
	lb3.run("buoy setup --yes --join " + lb1.address)
	for _, m := range s.machines {
		m.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.BridgeLines, m))
	}
	s.machines = append(s.machines, lb3)
	s.awaitGreen()

	lb1.run("systemctl stop haproxy")
	lb1.awaitOutput("the bridge relays", "buoy history --json", `"bridge": 5`)
}

// TestFindingsOfHAProxy changes HAProxy, and the floating IP on the machine.
func TestFindingsOfHAProxy(t *testing.T) {
	s := onHetzner(t, 100*time.Millisecond)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]

	lb2.run("systemctl stop haproxy")
	f := lb1.awaitFindingCode(view.HealthWarning, view.FailedCheck, lb2)
	if f.Fact() != "HAProxy is not running on lb2" {
		t.Errorf("a stopped HAProxy: %s", f.Text)
	}
	lb2.applyRemedy(f)
	s.awaitGreen()

	lb2.run("pkill -STOP haproxy")
	lb3.run("systemctl stop haproxy; ip address del " + floatingIP.String() + "/32 dev lo")
	lb3.run("buoy setup --yes")
	lb2.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.FailedCheck, lb2))
	s.awaitGreen()

	lb2.runIP("address del " + floatingIP.String() + "/32 dev lo")
	lb3.run("sed -i /monitor-uri/d /etc/haproxy/haproxy.cfg; systemctl reload haproxy") // The site answers 200 to any path.
	lb2.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.AddressMissing, lb2))
	lb3.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.HAProxyLines, lb3))
	s.awaitGreen()

	addressUnit := "buoy-address@" + floatingIP.String() + ".service"
	lb3.run("systemctl disable " + addressUnit)
	lb3.awaitOutput("doctor names the unit", "buoy doctor | tr -s '\n ' ' '", "the next boot of lb3 would not start "+addressUnit)
	lb3.run("buoy setup --yes; systemctl is-enabled " + addressUnit)

	lb2.run("mv /etc/haproxy/errors/503.http .")
	if out := lb2.runIgnoringStatus("buoy doctor || buoy setup --yes"); strings.Count(out, "would not start again") != 2 || strings.Contains(out, "nothing is missing") {
		t.Errorf("a file of HAProxy is gone:\n%s", out)
	}
	lb2.run("mv 503.http /etc/haproxy/errors/")

	runOnAll(s.machines, "sed -i 's/bind :80$/bind :8000/' /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	lb1.awaitStatus("the red line begins with the new port", func(v view.Status) bool {
		return v.Health == view.HealthDegraded && strings.Contains(v.Problems[0].Text, " now serves clients at port 8000")
	})
	for _, m := range s.machines {
		m.run("buoy setup --yes")
	}
	s.awaitGreen()
	lb1.isSetUp()
}

// TestFindingsOfTheNetwork stops daemons, and switches firewalls on.
func TestFindingsOfTheNetwork(t *testing.T) {
	s := onLayer2(t)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]

	runOnAll(s.machines[1:], "systemctl kill --signal KILL buoy; systemctl stop buoy")
	f := lb1.awaitFindingCode(view.HealthDegraded, view.NoLeader, nil)
	if !strings.Contains(f.Text, "no machine has the address") || strings.Contains(lb1.run("ip address"), "10.114.0.100") {
		t.Errorf("without a majority: %s", f.Text)
	}
	lb2.applyRemedy(f)
	lb3.applyRemedy(lb1.awaitFindingCode(view.HealthWarning, view.Unanswered, lb3))
	s.awaitGreen()

	// Connections that are open pass the firewall, so the daemon is restarted.
	const enableFirewall = "ufw allow 80/tcp; ufw --force enable; systemctl restart buoy"
	lb2.run(enableFirewall)
	lb2.awaitOutput("it names its own port", "buoy status --check | tr -s '\n ' ' '", "The others cannot reach this machine on port 7400")
	lb2.awaitOutput("so does the doctor", "buoy doctor | tr -s '\n ' ' '", "The others cannot reach this machine on port 7400")
	lb2.applyRemedy(lb2.awaitStatus("a finding", func(v view.Status) bool { return len(v.Problems) > 0 }).Problems[0])
	s.awaitGreen()

	runOnAll(s.machines, "ufw --force reset; "+enableFirewall)
	lb1.awaitFindingCode(view.HealthDegraded, view.NoLeader, nil)
	// One open port is enough for a leader, whose own port is then the last to be missed.
	for _, m := range s.machines {
		v := m.awaitStatus("the command for its firewall", func(v view.Status) bool { return firewallFinding(v).Command != "" })
		if first := v.Notices()[0]; first.IsUnexplained {
			t.Errorf("%s begins with a finding that has no remedy: %s", m.name, v.Notices())
		}
		m.applyRemedy(firewallFinding(v))
	}
	s.awaitGreen()
	s.awaitServedBy("lb1", "lb2", "lb3")
}

// firewallFinding returns the finding whose remedy opens a port; the zero Finding if there is none.
func firewallFinding(v view.Status) view.Finding {
	for _, f := range v.Problems {
		if strings.Contains(f.Command, "ufw") {
			return f
		}
	}
	return view.Finding{}
}

// awaitStatus reads `buoy status --json` on the machine until wanted accepts the status, and returns that status. It ends the
// test after noticedIn, with what as the description.
func (m *machine) awaitStatus(what string, wanted func(view.Status) bool) (v view.Status) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), noticedIn)
	defer cancel()
	m.must(sandbox.Poll(ctx, m.name+": "+what, func(context.Context) error {
		v = view.Status{}
		out := m.runIgnoringStatus("sleep 0.5; buoy status --json 2>/dev/null")
		if json.Unmarshal([]byte(out), &v) != nil || !wanted(v) {
			return fmt.Errorf("%s", m.runIgnoringStatus("buoy status"))
		}
		return nil
	}))
	return v
}

// awaitFindingCode waits until the machine's status has this health and a finding with this code, and returns the finding. Unless
// about is nil, the finding must concern that machine.
func (m *machine) awaitFindingCode(health view.Health, code view.Code, about *machine) (found view.Finding) {
	m.t.Helper()
	m.awaitStatus(fmt.Sprint(health, " ", code), func(v view.Status) bool {
		for _, f := range v.Problems {
			if f.Code == code && (about == nil || f.Member == about.name) {
				found = f
				return v.Health == health
			}
		}
		return false
	})
	m.t.Logf("%s: %s", found.Health, found.Text)
	return found
}

// applyRemedy runs the command that finding recommends, in a terminal on the machine, and answers yes to its questions.
func (m *machine) applyRemedy(finding view.Finding) {
	m.t.Helper()
	if finding.Command == "" || !strings.Contains(finding.Text, `"`+finding.Command+`"`) {
		m.t.Fatalf("no command in: %s", finding.Text)
	}
	m.runInTerminal(finding.Command, answerYes)
}

// awaitGreen waits until no machine's status has a finding. If the test host has frozen briefly, it tolerates the resulting
// warning about frequent elections.
func (s *scene) awaitGreen() {
	s.t.Helper()
	for _, m := range s.machines {
		m.awaitStatus("no finding", hasNoFinding)
	}
}
