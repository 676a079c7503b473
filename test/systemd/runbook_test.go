//go:build machines

package systemd

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file type the steps of docs/failures.md, from the outage until all is normal again.

// readSectionBlocks returns the code blocks between a heading of a page and the next heading. It wants count of them.
func readSectionBlocks(t *testing.T, page, heading string, count int) []string {
	t.Helper()
	_, section, _ := strings.Cut(readManualPage(t, page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	blocks := findBlocks(section)
	if len(blocks) != count {
		t.Fatalf("%q in docs/%s has %d blocks, and this test follows %d", heading, page, len(blocks), count)
	}
	return blocks
}

// setUpPreferringLB1 sets the machines up, so that the priorities would undo a move by hand.
func (s *scene) setUpPreferringLB1() (lb1, lb2, lb3 *machine) {
	s.t.Helper()
	s.setUp()
	s.machines[0].run("echo 'priority: 110' >>/etc/buoy/buoy.yaml; buoy reload")
	s.awaitGreen()
	return s.machines[0], s.machines[1], s.machines[2]
}

// moveByHand types the steps for a failed API, with lb1 down. useConsole points the address at lb2, and repair ends all
// faults. From the move on, no request may fail, and the address must stay on lb2.
func (s *scene) moveByHand(useConsole, repair func()) {
	s.t.Helper()
	steps := readSectionBlocks(s.t, "failures.md", "Move the address by hand", 2)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb3.awaitStatus("an outage", func(status view.Status) bool { return status.Health == view.HealthDegraded })
	s.t.Log(lb3.runIgnoringStatus("buoy status"))

	lb3.typeBlock(steps[0])
	useConsole()
	s.awaitServedBy("lb2")
	client := startPollingClient(s.t, s.deliver)
	time.Sleep(reactionTime)
	s.t.Log(lb3.runIgnoringStatus("buoy status"))

	repair()
	lb1.awaitStatus("lb1 could take the address back", func(status view.Status) bool {
		own, _ := status.Own()
		return own.Eligible
	})
	lb3.typeBlock(steps[1])
	lb2.awaitStatus("lb2 is MASTER", view.Status.Master)
	s.awaitGreen()
	time.Sleep(reactionTime)
	if moves := client.stop(); moves > 0 {
		s.t.Errorf("%d moves after the move by hand", moves)
	}

	lb2.run("systemctl stop haproxy")
	s.awaitServedBy("lb1")
}

func TestHistoryRunbookForARevokedToken(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	lb1, _, lb3 := s.setUpPreferringLB1()
	cloud.RevokeToken("web")
	lb1.run("systemctl stop haproxy")
	lb3.awaitFinding("No balancer can write")
	s.moveByHand(func() {
		lb1.must(cloud.Steal(floatingIP, firstDroplet+2))
		lb3.awaitVerdict("Clients are served by lb2")
	}, func() {
		lb1.run("systemctl start haproxy")
		cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
		for _, m := range s.machines {
			m.writeFile("/root/token", nextToken+"\n")
			m.typeBlock(readDayTwoPage(t).installToken)
		}
	})
}

func TestHistoryRunbookForAFailedAPI(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	lb1, _, _ := s.setUpPreferringLB1()
	endFault := cloud.Inject(apiIsDown)
	lb1.cutPower()
	s.moveByHand(func() { lb1.must(cloud.Steal(floatingIP, firstDroplet+2)) }, func() {
		switchOnTogether([]*machine{lb1})
		endFault()
	})
}

// TestHistoryRunbookAtHetzner has a cloud whose metadata does not show the move.
func TestHistoryRunbookAtHetzner(t *testing.T) {
	s := newScene(t)
	project := s.bootOnHetzner(time.Second)
	lb1, _, _ := s.setUpPreferringLB1()
	project.DeleteToken(token)
	lb1.run("systemctl stop haproxy")
	s.moveByHand(func() { lb1.must(project.Steal(floatingIP, firstServer+1)) }, func() {
		lb1.run("systemctl start haproxy")
		s.renewToken()
	})
}

// returnToNormal switches the lost machines on, and types the last step for a lost majority on survivor.
func (s *scene) returnToNormal(survivor *machine, lost ...*machine) {
	s.t.Helper()
	switchOnTogether(lost)
	s.awaitServedBy("lb1")
	s.awaitGreen()
	survivor.typeBlock(readSectionBlocks(s.t, "failures.md", "Return to normal", 1)[0])
}

func TestHistoryRunbookForALostMajorityInACloud(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	lb1, lb2, lb3 := s.setUpPreferringLB1()
	lb3.cutPower()
	lb1.cutPower()
	lb2.awaitFinding("no quorum")
	lb2.typeBlock(readSectionBlocks(t, "failures.md", "In a cloud", 1)[0])
	s.awaitServedBy("lb2")
	lb2.awaitFirstWarning("has been moved to lb2")
	s.returnToNormal(lb2, lb1, lb3)
}

func TestHistoryRunbookForALostMajorityOnLayer2(t *testing.T) {
	s := setUpManualScene(t)
	steps := readSectionBlocks(t, "failures.md", "On your own network", 2)
	// The test's host stands for the router. It trusts its entry for hours, so only an announcement can change it.
	runOnHost(t, "sh", "-ec", "echo 14400000 | tee /proc/sys/net/ipv4/neigh/*/base_reachable_time_ms")
	s.loseAllButLB2()
	offered := s.lb2.awaitFinding("no other machine answers").Commands
	if !slices.Contains(offered, strings.TrimSpace(steps[0])) {
		t.Errorf("the status offers %q, and the page has %q", offered, steps[0])
	}
	s.lb2.typeBlock(steps[0])
	s.lb2.typeBlock(steps[1])
	s.awaitServedBy("lb2")
	s.lb2.awaitVerdict("Clients seem to be served by lb2")
	s.returnToNormal(s.lb2, s.lb1, s.witness)
	s.wantNextFailovers()
}

func TestHistoryRunbookForARouterThatDoesNotFollow(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4)
	steps := readSectionBlocks(t, "failures.md", "Clients get nothing after a move", 2)
	onThisNetwork := strings.NewReplacer("10.114.0.100", switchedIPv4, "eth1", "eth2")
	findMAC := regexp.MustCompile(`(?:[0-9a-f]{2}:){5}[0-9a-f]{2}`).FindString
	s.pinRouterTo(s.lb1)
	s.lb1.run("buoy transfer lb2; buoy transfer lb1")
	s.awaitServedBy("lb1")

	startPollingClient(t, s.deliver)
	time.Sleep(regularTime)
	s.lb1.run("systemctl stop haproxy")
	s.wantMissingClientsOn(s.lb2)
	ofHolder := findMAC(s.lb2.typeBlock(onThisNetwork.Replace(steps[0])))
	atRouter := findMAC(s.runOnRouter(onThisNetwork.Replace(steps[1])))
	if ofHolder == "" || atRouter == "" || ofHolder == atRouter {
		t.Errorf("want two different MAC addresses: %q on the holder, and %q at the router", ofHolder, atRouter)
	}
	s.awaitServedBy("lb2")

	s.lb1.run("systemctl start haproxy")
	s.awaitGreen()
	for _, target := range []string{"lb1", "lb2"} {
		s.lb1.run("buoy transfer " + target)
		s.awaitServedBy(target)
	}
}
