//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// In these histories, an operator moves the address by hand: in the cloud's console, or with ip(8) on an own network.

func TestHistoryByHandInTheConsole(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	s.setUp()
	s.awaitGreen()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	cloud.RevokeToken("web")
	lb1.run("systemctl stop haproxy")
	lb1.awaitFinding("No balancer can write")

	lb1.must(cloud.Steal(floatingIP, firstDroplet+2))
	movedAt := time.Now()
	for _, m := range s.machines {
		m.awaitVerdict("Clients are served by lb2")
	}
	lb2.wantRefusal("buoy drain", "--force")
	wantWithin(t, "the verdict and the refusal", time.Since(movedAt), 40*time.Second)
	lb2.wantRefusal("buoy leave", "no member can write")

	lb1.run("systemctl start haproxy")
	lb1.awaitStatus("lb1 is MASTER, as the log says", view.Status.Master)
	lb1.awaitVerdict("Clients are served by lb2")
	lb1.runAndLog("buoy status")
	lb3.run("buoy drain; buoy undrain; buoy drain lb1; buoy undrain lb1")

	t.Log(lb2.run("buoy drain --force"))
	lb2.run("systemctl stop haproxy")
	lb1.awaitVerdict(notServed + ": " + floatingIP.String() + " is on lb2")
	lb2.run("systemctl start haproxy; buoy undrain")

	for _, m := range s.machines {
		m.addFirewallRules(lostMetadata)
	}
	lb3.awaitVerdict("Clients seem to be served: " + floatingIP.String() + " was last seen on lb1")
	lb1.run("systemctl stop haproxy")
	lb3.awaitVerdict(mayNotBeServed + ": " + floatingIP.String() + " was last seen on lb1")
	lb3.runAndLog("buoy status")
	for _, m := range s.machines {
		m.removeFirewallRules()
	}

	lb1.cutPower()
	lb3.cutPower()
	lb2.awaitFinding("no quorum")
	lb2.awaitVerdict("Clients are served by lb2")
}

// wantRefusal wants command to fail on m with a message that has text.
func (m *machine) wantRefusal(command, text string) {
	m.t.Helper()
	if said := m.runAndLog(command + " || echo status $?"); !strings.Contains(said, text) ||
		!strings.HasSuffix(said, "status 1") {
		m.t.Fatalf("want a refusal with %q", text)
	}
}

// wantWithin logs how long something took, and fails the test if that is over the limit.
func wantWithin(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s: %v", what, took.Round(time.Millisecond))
	if took > limit && !hostHasStalled.Load() {
		t.Errorf("want at most %v", limit)
	}
}

// manualScene is two balancers and a witness on an own network. lb1 is preferred.
type manualScene struct {
	*scene
	lb1, lb2, witness *machine
}

func setUpManualScene(t *testing.T) manualScene {
	t.Helper()
	s := manualScene{scene: onLayer2(t)}
	s.lb1, s.lb2, s.witness = s.machines[0], s.machines[1], s.machines[2]
	s.witness.run("apt purge --yes haproxy")
	s.setUp()
	s.lb1.run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	s.awaitGreen()
	return s
}

// loseAllButLB2 cuts the power of the witness, and then that of the holder lb1.
func (s manualScene) loseAllButLB2() {
	s.t.Helper()
	s.awaitServedBy("lb1")
	s.witness.cutPower()
	s.lb1.cutPower()
}

// addByHand types what the status on lb2 offers. The test's host stands for the router.
func (s manualScene) addByHand() {
	s.t.Helper()
	commands := s.lb2.awaitFinding("no other machine answers").Commands
	s.lb2.run(commands[slices.IndexFunc(commands, func(c string) bool { return strings.Contains(c, "ip address") })])
	s.lb2.awaitVerdict("Clients seem to be served by lb2")
	s.lb2.awaitFinding("clear its ARP")
	runOnHost(s.t, "ip", "neighbour", "flush", "10.114.0.100")
	s.awaitServedBy("lb2")
}

// hasManualEntry reports whether m has the floating IP without a lifetime.
func (s manualScene) hasManualEntry(m *machine) bool {
	ip, _ := s.deliver()
	return strings.Contains(m.run("ip -oneline address show to "+ip), "valid_lft forever")
}

// awaitFailback waits until only lb1 has the address, and wants two machines to have had it for under 2 s.
func (s manualScene) awaitFailback() {
	s.t.Helper()
	var bothSince time.Time
	var both time.Duration
	for end := time.Now().Add(waitLimit); ; time.Sleep(10 * time.Millisecond) {
		isOnLB1, isOnLB2 := s.isCarriedBy(s.lb1), s.isCarriedBy(s.lb2)
		if isOnLB1 && isOnLB2 && bothSince.IsZero() {
			bothSince = time.Now()
		}
		if isOnLB1 && !isOnLB2 {
			break
		}
		if !bothSince.IsZero() {
			both = time.Since(bothSince)
		}
		if time.Now().After(end) {
			s.t.Fatalf("the address has not left lb2:\n%s", s.lb2.runIgnoringStatus("buoy status"))
		}
	}
	wantWithin(s.t, "two machines had the address", both, 2*time.Second)
}

// wantNextFailovers wants the cluster to come to rest, and each balancer's failure to move the address.
func (s manualScene) wantNextFailovers() {
	s.t.Helper()
	s.awaitGreen()
	s.awaitServedBy("lb1")
	s.lb1.runAndLog("buoy history --faults")
	s.lb1.run("systemctl stop haproxy")
	s.awaitServedBy("lb2")
	s.lb1.run("systemctl start haproxy")
	s.lb2.run("systemctl stop haproxy")
	s.awaitServedBy("lb1")
	if s.hasManualEntry(s.lb2) {
		s.t.Error("lb2 still has the operator's entry")
	}
}

func TestHistoryByHandAndAllReturn(t *testing.T) {
	s := setUpManualScene(t)
	mails := watchOutages(s.scene, nil, s.sendAlertsByMail())
	began := time.Now()
	s.loseAllButLB2()
	mails.awaitMail("the outage", began, isBeginning)
	s.addByHand()
	mails.awaitMail("the end", began, matching("added by hand on lb2"))
	s.lb2.run("systemctl restart buoy")
	s.lb2.awaitVerdict("Clients seem to be served by lb2")
	s.lb2.runAndLog("buoy doctor")

	switchOnTogether([]*machine{s.lb1, s.witness})
	s.awaitFailback()
	s.wantNextFailovers()
}

func TestHistoryByHandAndTheWitnessReturnsFirst(t *testing.T) {
	s := setUpManualScene(t)
	s.loseAllButLB2()
	s.addByHand()
	gap := s.measureGap(func() {
		switchOnTogether([]*machine{s.witness})
		s.lb2.awaitStatus("lb2 is MASTER", view.Status.Master)
		testutil.Eventually(t, "lb2 takes the entry over", func() bool { return !s.hasManualEntry(s.lb2) })
	})
	wantWithin(t, "clients waited during the takeover", gap, time.Second)

	switchOnTogether([]*machine{s.lb1})
	s.awaitFailback()
	s.wantNextFailovers()
}

// TestHistoryByHandBesideAHolder has the cases in which buoy must not, or cannot, remove the operator's entry.
func TestHistoryByHandBesideAHolder(t *testing.T) {
	s := setUpManualScene(t)
	const add = "ip address add 10.114.0.100/20 dev eth1"
	s.lb2.run(add)
	s.awaitFailback()

	s.lb1.run("buoy pause")
	s.lb2.run(add)
	s.witness.awaitVerdict(mayNotBeServed + ": 10.114.0.100 is on lb1 and lb2")
	s.lb2.run("systemctl restart buoy")
	time.Sleep(reactionTime)
	if !s.hasManualEntry(s.lb2) {
		t.Fatal("the entry was removed during the pause")
	}
	s.lb1.run("buoy resume")
	s.awaitFailback()

	s.lb2.run("systemctl stop buoy; " + add)
	s.lb1.awaitVerdict(mayNotBeServed + ": 10.114.0.100 is on lb1 and lb2")
	s.lb2.run(s.lb1.awaitFinding("at once").Command)
	s.lb1.awaitVerdict("Clients are served by lb1")
	s.awaitServedBy("lb1")

	s.lb2.run("ip address add 10.114.0.100/32 dev lo")
	s.lb2.wantRefusal("systemctl start buoy", "status 1")
	s.lb2.awaitOutput("the daemon says why", "journalctl -u buoy", "is already on lo")
	s.lb2.run("ip address del 10.114.0.100/32 dev lo; systemctl reset-failed buoy; systemctl restart buoy")
	s.wantNextFailovers()
}
