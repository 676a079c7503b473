//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// change is a new version of haproxy.cfg.
type change struct {
	name   string
	script string // for sed(1)
	lost   string // what the holder's drain names if the standbys have the change already; "" if nothing
	ports  string // what buoy.yaml lists after the deployment; "" if that stays
}

var changes = []change{
	{name: "green replaces app", script: `s/default_backend app/default_backend green/; /^backend app/,/^$/d`, lost: "backend app"},
	{
		name:   "blue replaces green, which is disabled",
		script: `s/default_backend green/default_backend blue/; /^backend green/,/^$/s/ check/ check disabled/`, lost: "backend green",
	},
	{name: "a new port", script: `$a frontend shop\n\tbind :8443\n\tdefault_backend blue`, ports: "[80, 8443]"},
	{name: "a retired port", script: `/^frontend shop/,$d`, lost: "port 8443", ports: "[80]"},
}

// TestHistoryDeploymentsBeginAtTheStandbys: when the holder is drained, no standby has its old backend or port any more.
func TestHistoryDeploymentsBeginAtTheStandbys(t *testing.T) {
	newLossScene(t, false).deployChanges(false)
}

// TestHistoryDeploymentsBeginAtTheHolder: the address moves from balancer to balancer, and then returns to the preferred one.
func TestHistoryDeploymentsBeginAtTheHolder(t *testing.T) {
	s := newLossScene(t, false)
	s.machines[0].run("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	s.deployChanges(true)
}

// deployChanges deploys each of the changes by drain, install, restart and undrain. No command may fail, and no request to port 80.
func (s *lossScene) deployChanges(isHolderFirst bool) {
	s.t.Helper()
	for _, name := range []string{"green", "blue"} {
		runOnAll(s.machines, `printf '\nbackend `+name+`\n\tserver s1 `+backend1+`:8080 check\n\n' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`)
	}
	client := startPollingClient(s.t, s.deliver)
	for _, c := range changes {
		s.awaitRest()
		if backend, isBackend := strings.CutPrefix(c.lost, "backend "); isBackend {
			s.holder.awaitOutput("clients use the old backend", "buoy status --json", `"name": "`+backend+`"`)
		}
		order := append(slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == s.holder }), s.holder)
		if isHolderFirst {
			slices.Reverse(order)
		}
		for _, m := range order {
			mustNameLoss := m == s.holder && !isHolderFirst && c.lost != ""
			if mustNameLoss {
				m.awaitStatus("the standbys have reported their restart", func(v view.Status) bool {
					next := v.Addresses[0].Succession
					return next != nil && (next.Obstacle != "" || next.Loss != "")
				})
			}
			out := m.run(`buoy drain
				sed '` + c.script + `' /etc/haproxy/haproxy.cfg >new.cfg
				install -m 644 new.cfg /etc/haproxy/haproxy.cfg
				systemctl restart haproxy
				buoy undrain`)
			s.t.Logf("%s, on %s:\n%s", c.name, m.name, out)
			if mustNameLoss && !strings.Contains(out, "cannot serve "+c.lost) {
				s.t.Errorf("the drain does not name %s", c.lost)
			}
		}
		if c.ports != "" {
			runOnAll(s.machines, "sed -i 's/^ports: .*/ports: "+c.ports+"/' /etc/buoy/buoy.yaml; buoy reload; buoy setup --yes")
		}
	}
	s.awaitRest()
	client.stop()
}

// TestHistoryPortOnTwoBalancers: lb3 would be next, but lacks a port that buoy.yaml does not list. The advice of a drain and of a leave
// gets the address back.
func TestHistoryPortOnTwoBalancers(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb1.addFrontend("shop", ":8443")
	lb3.awaitFindingUntil(time.Now().Add(2*time.Minute), view.PortMissing, lb3)
	for _, step := range []string{"buoy drain", "buoy leave"} {
		out := lb1.run(step)
		t.Log(out)
		if step == "buoy drain" { // After the leave, no member has the port, so it counts as retired.
			lb3.wantFailure("buoy status --check", "8443")
		}
		_, wayBack, _ := strings.Cut(out, "get the address back: ")
		if !strings.Contains(out, "lb3 cannot serve port 8443") || wayBack == "" {
			t.Fatalf("%s names no port, or no way back", step)
		}
		lb1.run(wayBack)
		s.awaitServedBy("lb1")
	}

	lb2.addFrontend("shop", ":8443")
	lb1.awaitOutput("lb2 is next", "buoy status", "ahead of lb3 because lb3 cannot serve port 8443")
	lb1.cutPower()
	s.awaitServedBy("lb2")
}

// TestHistoryPlannedStepsAtOnce: lb3 has no servers. Drains in parallel, even during a pause, leave lb1 or lb2 in service.
func TestHistoryPlannedStepsAtOnce(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	client := startPollingClient(t, s.deliver)
	lb3.editHAProxy(breakServers)
	lb1.awaitFindingCode(view.HealthWarning, view.FailedCheck, lb3)
	drained := lb1.start("buoy drain")
	lb2.wantFailure("until buoy status | grep -qi drained; do sleep 0.02; done; buoy drain", "waiting up to 20 s", "behind lb3")
	t.Log(drained())

	lb1.run("buoy undrain; buoy pause")
	if out := lb2.run("buoy drain"); !strings.Contains(out, `"buoy resume" would move `+floatingIP.String()+" to lb1") {
		t.Errorf("the drain during the pause has printed: %s", out)
	}
	lb1.wantFailure("buoy drain", "lb2 is giving up", "behind lb3")
	lb1.wantFailure("buoy leave", "nothing was changed", "lb2 is giving up")

	// With the servers of the last good standby in maintenance, the drain of the holder must be forced.
	lb2.run("buoy undrain")
	lb1.editHAProxy(`s/ check$/ check disabled/`)
	lb2.awaitFindingCode(view.HealthWarning, view.FailedCheck, lb1)
	lb2.wantFailure("buoy drain", "no standby can serve", "--force")
	out := lb2.run("buoy drain --force")
	if t.Log(out); !strings.Contains(out, "although") {
		t.Error("the drain does not say that clients would fail after the pause")
	}
	client.stop()
}

// TestHistoryRetiredCertificate: only the preferred balancer still has the certificate of a site that closed a year ago.
func TestHistoryRetiredCertificate(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUpHTTPS()
	lb1, lb3 := s.machines[0], s.machines[2]
	lb3.installCertificate("z-closed", time.Now().Add(-365*day))
	lb1.awaitOutput("lb2 is next", "buoy status", "lb3 serves more expired certificates")
	lb3.run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	lb1.awaitOutput("the wait says where to look", "buoy status | tr -s '\n ' ' '", `"sudo buoy doctor" on lb3 names them`)
	out := lb3.run("buoy doctor")
	if t.Log(out); !strings.Contains(out, "/etc/haproxy/certs/z-closed.example.com.pem") {
		t.Error("the doctor does not name the certificate")
	}
	lb3.run("rm /etc/haproxy/certs/z-closed*; systemctl reload haproxy")
	s.awaitAddressAt("lb3")
}
