//go:build machines

package systemd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file migrate a site with an inside and an outside address, and then break it.

// The floating IPs on the inside switch. The test process is the client there, and no router is.
const (
	insideIPv4 = "10.116.0.100"
	insideIPv6 = "fd01::100"
)

// twoSidedSite is a switchedScene whose balancers also have a card on an inside switch. The witness has only eth1.
type twoSidedSite struct {
	*switchedScene
	guide           *guide
	outside, inside string            // the floating IPs
	insideCards     map[string]string // by the balancer's name
}

// twoSidedInstance is a vrrp_instance with the name, the interface, the priority, the router ID and the address left
// open.
const twoSidedInstance = `vrrp_instance %s {
    interface %s
    state BACKUP
    priority %d
    virtual_router_id %d
    virtual_ipaddress {
        %s
    }
    track_interface {
        eth2
        %s
    }
}
`

// prepareTwoSidedSite boots the machines, and starts keepalived with head and an instance for each address. lb2 calls
// its inside card otherCard. insidePreferred is the balancer that keepalived prefers for the inside address.
func prepareTwoSidedSite(t *testing.T, outside, inside, head, otherCard, insidePreferred string) *twoSidedSite {
	t.Helper()
	root := requireImage(t)
	sweepGroups(t)
	newNetwork(t)
	s := &twoSidedSite{
		switchedScene: &switchedScene{scene: &scene{t: t}}, guide: readGuide(t), outside: outside, inside: inside,
		insideCards: map[string]string{"lb1": "eth3", "lb2": otherCard},
	}
	for i := range 3 {
		m := bootMachine(t, root, i+1)
		m.configureNetwork()
		s.machines = append(s.machines, m)
	}
	s.lb1, s.lb2, s.witness, s.guide.machines = s.machines[0], s.machines[1], s.machines[2], s.machines
	for _, m := range s.machines {
		m.awaitBoot()
		m.copyToHome(findBuiltPackage(t, ".deb"))
	}
	s.witness.run("apt purge --yes haproxy keepalived")
	s.startRouter()
	runOnHost(t, "sh", "-ec", `ip link add inside type bridge mcast_snooping 0; ip link set inside up
		ip address add 10.116.0.1/24 dev inside; ip address add fd01::1/64 dev inside nodad`)
	for i, m := range s.machines[:2] {
		s.plugIn(m, i+2)
		s.plugInInside(m, i+2)
		s.startHAProxy(m)
		card, priority, insidePriority := s.insideCards[m.name], 110-10*i, 100
		if m.name == insidePreferred {
			insidePriority = 110
		}
		m.writeFile("/etc/keepalived/keepalived.conf", head+
			fmt.Sprintf(twoSidedInstance, "INSIDE", card, insidePriority, 52, inside, card)+
			fmt.Sprintf(twoSidedInstance, "OUTSIDE", "eth2", priority, 51, outside, card))
		m.run("systemctl enable --now keepalived")
	}
	return s
}

// plugInInside connects the inside card of m to the inside switch, and gives it this host number.
func (s *twoSidedSite) plugInInside(m *machine, host int) {
	s.t.Helper()
	card := s.insideCards[m.name]
	runOnHost(s.t, "sh", "-ec", fmt.Sprintf(`ip link add %[1]si type veth peer name %[3]s netns %[2]d
		ip link set %[1]si master inside up`, m.name, m.systemd.PID(), card))
	m.run(fmt.Sprintf(`ip link set %[1]s up
		ip address add 10.116.0.%[2]d/24 dev %[1]s; ip address add fd01::%[2]d/64 dev %[1]s nodad`, card, host))
}

// startHAProxy gives m a frontend on each floating IP, and a database's port only on the inside one.
func (s *twoSidedSite) startHAProxy(m *machine) {
	s.t.Helper()
	const site = `
frontend www
	bind %s transparent
	default_backend app

frontend intranet
	bind %s transparent
	default_backend app

listen database
	mode tcp
	bind %s transparent
	server one %[4]s:8080 check

backend app
	server one %[4]s:8080 check
`
	m.writeFile("/root/site", fmt.Sprintf(site,
		net.JoinHostPort(s.outside, "80"), net.JoinHostPort(s.inside, "80"), net.JoinHostPort(s.inside, "3306"),
		backend1))
	m.run(`sed -i '/log \/dev\/log/d' /etc/haproxy/haproxy.cfg
		cat site >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy`)
}

// setInsidePorts sets the ports of these balancers on the inside switch "down" or "up".
func (s *twoSidedSite) setInsidePorts(state string, balancers ...*machine) {
	s.t.Helper()
	for _, m := range balancers {
		runOnHost(s.t, "ip", "link", "set", m.name+"i", state)
	}
}

// migrate follows the guide until buoy has the addresses on lb1. No request may fail.
func (s *twoSidedSite) migrate(keeps bool) {
	s.t.Helper()
	s.awaitAllOn(s.lb1)
	keepAnswer := answer{question: regexp.MustCompile(`without a majority\? \[y/N\]$`)}
	if keeps {
		keepAnswer.text = "y"
	}
	code := ""
	s.wantGaps("the migration", maxGapForward, true, func() {
		s.guide.walk("1. ", func(m *machine, script string) {
			address := answer{question: regexp.MustCompile(`^\[1\]$`), text: m.address}
			codeAnswer := answer{question: codeQuestion, text: code, secret: code != ""}
			shown := m.runInTerminal(script, address, codeAnswer, keepAnswer, answerYes)
			m.fits(shown)
			code = cmp.Or(codePattern.FindString(shown), code)
			if strings.Contains(shown, "will talk on") || strings.Contains(shown, "missing there") {
				s.t.Errorf("setup on %s warns without a reason", m.name)
			}
		})
		s.witness.awaitStatus("buoy watches", func(v view.Status) bool {
			return v.Paused != nil && v.Raft.Tolerates == 1 && len(v.Problems) == 1 &&
				v.Addresses[0].Holder == "lb1" && v.Addresses[1].Holder == "lb1"
		})
		s.guide.walk("Hand over without a gap", (*machine).runs)
		s.awaitAtRestOn(s.lb1)
	})
	for _, m := range s.machines[:2] {
		m.runAndLog("cat /etc/buoy/buoy.yaml; buoy status; buoy doctor")
		if binds := m.run("grep 'bind.*3306' /etc/haproxy/haproxy.cfg"); strings.Count(binds, "\n") != 1 {
			s.t.Errorf("setup has opened the inside port elsewhere on %s:\n%s", m.name, binds)
		}
	}
	s.lb1.awaitOutput("doctor has no warning", "buoy doctor | grep -c '^warning' || true", "0")
}

// awaitAllOn waits until holder has each address on its card, and there is no other entry on any balancer.
func (s *twoSidedSite) awaitAllOn(holder *machine) {
	s.t.Helper()
	for ip, card := range map[string]string{s.outside: "eth2", s.inside: s.insideCards[holder.name]} {
		testutil.Eventually(s.t, "only "+holder.name+" has "+ip, func(context.Context) error {
			var entries string
			for _, m := range s.machines[:2] {
				entries += m.run("ip -oneline address show to " + ip +
					" | while read index name rest; do echo " + m.name + " $name; done")
			}
			if entries != holder.name+" "+card+"\n" {
				return fmt.Errorf("it is on: %q", entries)
			}
			return nil
		})
	}
}

func (s *twoSidedSite) awaitAtRestOn(holder *machine) {
	s.t.Helper()
	s.awaitAllOn(holder)
	holder.awaitStatus("all is well", func(v view.Status) bool {
		return hasNoFinding(v) && v.IsSettled() && v.Raft.Tolerates == 1
	})
}

// wantGaps calls do, and fails the test if the client on either side waits for longer than limit, or if a request fails
// although none may.
func (s *twoSidedSite) wantGaps(what string, limit time.Duration, isLossless bool, do func()) {
	s.t.Helper()
	ips := []string{s.outside, s.inside}
	for i, result := range measureGaps(s.t, ips, do) {
		s.t.Logf("%s: %s: no answer for %v; %d requests have failed",
			what, ips[i], result.gap.Round(time.Millisecond), result.failed)
		if (result.gap > limit || (isLossless && result.failed > 0)) && !hostHasStalled.Load() {
			s.t.Errorf("%s: want at most %v", what, limit)
		}
	}
}

// playFaults breaks each of the holder's carriers, the inside switch, and HAProxy. lb1 has the addresses before each
// fault.
func (s *twoSidedSite) playFaults() {
	s.t.Helper()
	s.wantGaps("the inside carrier is lost", 4*time.Second, false, func() {
		s.setInsidePorts("down", s.lb1)
		s.awaitAllOn(s.lb2)
	})
	s.wantNamedInterface("lb1 has no carrier on eth3")
	s.setInsidePorts("up", s.lb1)
	s.awaitAtRestOn(s.lb1)

	s.playInsideSwitch()

	s.wantGaps("the outside carrier is lost", 4*time.Second, false, func() {
		s.setPort(s.lb1, "down")
		s.awaitAllOn(s.lb2)
	})
	s.setPort(s.lb1, "up")
	s.witness.awaitStatus("lb1 is back", func(v view.Status) bool { return len(v.Members[0].NoCarrier) == 0 })
	s.lb1.awaitOutput("lb1 has the addresses", "buoy transfer lb1 2>&1 || true", "holds the address")
	s.awaitAtRestOn(s.lb1)

	s.wantGaps("HAProxy dies", time.Second, false, func() {
		s.lb1.killHAProxyForGood()
		s.awaitAllOn(s.lb2)
	})
}

// playInsideSwitch turns the inside switch off for 15 s.
func (s *twoSidedSite) playInsideSwitch() {
	s.t.Helper()
	history := s.lb1.run("buoy history --json")
	outside := measureGaps(s.t, []string{s.outside}, func() {
		s.setInsidePorts("down", s.lb1, s.lb2)
		returnsAt := time.After(15 * time.Second)
		s.wantNamedInterface("lb1 has no carrier on eth3")
		s.lb1.awaitFindingCode(view.HealthDegraded, view.ClientsCutOff, s.lb1)
		<-returnsAt
		s.setInsidePorts("up", s.lb2, s.lb1)
		s.wantServedWithin(3*time.Second, s.inside)
		s.awaitAtRestOn(s.lb1)
	})[0]
	if outside.failed > 0 && !hostHasStalled.Load() {
		s.t.Errorf("%d outside requests have failed", outside.failed)
	}
	if now := s.lb1.run("buoy history --json"); now != history {
		s.t.Errorf("an address has moved:\n%s", s.lb1.run("buoy history"))
	}
}

// wantNamedInterface waits until the status has text. Neither it nor doctor on lb1 may call the inside interface
// public.
func (s *twoSidedSite) wantNamedInterface(text string) {
	s.t.Helper()
	shown := s.witness.awaitStatusText(text) + s.lb1.runIgnoringStatus("buoy doctor | grep -A3 -E '^(warning|problem)'")
	s.t.Log(shown)
	if strings.Contains(shown, "public") || strings.Contains(shown, "from outside") {
		s.t.Errorf("the inside interface counts as public")
	}
}

const syncGroup = "vrrp_sync_group WEB {\n    group {\n        OUTSIDE\n        INSIDE\n    }\n}\n"

func TestMigrationOfASyncGroup(t *testing.T) {
	s := prepareTwoSidedSite(t, switchedIPv4, insideIPv4, syncGroup, "eth3", "lb1")
	s.migrate(false)
	s.playFaults()
}

// TestMigrationOfASyncGroupWithIPv6 also has another name for the inside card on lb2.
func TestMigrationOfASyncGroupWithIPv6(t *testing.T) {
	s := prepareTwoSidedSite(t, switchedIPv6, insideIPv6, syncGroup, "ens5", "lb1")
	s.migrate(false)
	s.playFaults()
}

func TestMigrationOfASyncGroupWithKeeping(t *testing.T) {
	s := prepareTwoSidedSite(t, switchedIPv4, insideIPv4, syncGroup, "eth3", "lb1")
	s.migrate(true)
	s.wantGaps("the members are cut off", maxGapForward, true, func() {
		runOnHost(t, "sh", "-ec", "ip link set lb2 nomaster; ip link set lb3 nomaster")
		s.lb2.awaitStatus("lb2 knows whose inside address answers", func(v view.Status) bool {
			return v.Raft.Leader == "" && v.Addresses[0].Kept && v.Addresses[1].Kept && v.Addresses[1].Holder == "lb1"
		})
		runOnHost(t, "sh", "-ec", "ip link set lb2 master vpc; ip link set lb3 master vpc")
		s.awaitAtRestOn(s.lb1)
	})
	s.playFaults()
}

// TestMigrationOfAnActiveActiveSite follows the advice of the refusal.
func TestMigrationOfAnActiveActiveSite(t *testing.T) {
	s := prepareTwoSidedSite(t, switchedIPv4, insideIPv4, "", "eth3", "lb2")
	s.lb2.awaitOutput("lb2 has the inside address", "ip -brief address", insideIPv4)
	refusal := s.lb1.runIgnoringStatus("apt install ./buoy_*.deb >/dev/null 2>&1; " +
		"buoy convert /etc/keepalived/keepalived.conf 2>&1")
	if !strings.Contains(refusal, "from-keepalived.md#active-active") {
		t.Fatalf("the refusal is: %s", refusal)
	}
	for i, m := range s.machines[:2] {
		m.run(fmt.Sprintf("sed -i 's/priority .*/priority %d/' /etc/keepalived/keepalived.conf", 110-10*i))
		m.run(s.guide.back("systemctl reload keepalived"))
	}
	s.migrate(false)
	s.playInsideSwitch()
}
