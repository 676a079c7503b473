//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// setupTimingLine gives a node the timers of a cluster that `buoy setup` has formed.
const setupTimingLine = "timing: {heartbeat: 900ms}"

// TestHistoryJoinWithOtherTimers: in a cloud, such a node joins and takes over, and the warning names the line to set.
func TestHistoryJoinWithOtherTimers(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb3.leaveWithTiming("timing: lan")
	lb3.run("buoy join " + lb1.address)
	if f := lb1.awaitFindingCode(view.HealthWarning, view.Differs, lb3); !strings.Contains(f.Remedy, setupTimingLine) {
		t.Errorf("the remedy is %q", f.Remedy)
	}
	t.Log(lb3.run("buoy status"))
	lb3.wantFailure("buoy doctor", setupTimingLine)
	lb2.leaveWithTiming("timing: lan") // Now both standbys have other timers than the holder.
	lb2.run("buoy join " + lb1.address)
	s.wantHolderAndMoves("lb1", 1)

	lb1.run("systemctl stop haproxy")
	holder := s.awaitAddressAt("lb2", "lb3")
	lb1.run("systemctl start haproxy")
	for _, m := range []*machine{lb2, lb3} {
		m.restartWithTiming(setupTimingLine)
		m.awaitOwnReturn()
	}
	s.awaitGreen()
	s.wantHolderAndMoves(holder, 2)
}

// TestHistoryJoinWithOtherTimersOnLayer2: the join is refused, and succeeds with the line that the error names, and
// without the key.
func TestHistoryJoinWithOtherTimersOnLayer2(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1, lb3 := s.machines[0], s.machines[2]
	lb3.leaveWithTiming("timing: lan")
	lb3.wantFailure("buoy join "+lb1.address, setupTimingLine)
	lb3.restartWithTiming(setupTimingLine)
	lb3.run("buoy join " + lb1.address)
	s.awaitGreen()
	lb3.leaveWithTiming("")
	lb3.run("buoy join " + lb1.address)
	s.awaitGreen()
}

// TestHistoryPausesWithoutTiming: the default timers tolerate short pauses of the holder's machine.
func TestHistoryPausesWithoutTiming(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	s.setUp()
	for _, m := range slices.Backward(s.machines) {
		m.restartWithTiming("")
		m.awaitOwnReturn()
	}
	s.awaitGreen()
	lb1 := s.machines[0]
	t.Log(lb1.run("cat /etc/buoy/buoy.yaml; buoy check"))
	before := len(lb1.readMoves())
	for range 5 {
		holder := s.awaitAddressAt("lb1", "lb2", "lb3")
		s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == holder })].
			pause(350 * time.Millisecond)
		time.Sleep(6130 * time.Millisecond) // After a pause, silence means nothing for a few seconds.
	}
	moves := len(lb1.readMoves()) - before
	t.Logf("%d moves", moves)
	if moves > 1 || (moves == 1 && !hostHasStalled.Load()) { // A stall of this host can prolong a pause.
		t.Errorf("the pauses have caused %d moves:\n%s", moves, lb1.run("buoy history"))
	}
	for _, command := range []string{"buoy check", "buoy doctor"} {
		lb1.run(command + " | grep 'heartbeat 900ms, election 900ms, lease 450ms'")
	}
}

// TestHistoryCutOffLeaderBesideThePreviousRelease cuts off a leader of this release while other members run the
// previous one: in an upgrade, in a rollback, and if it alone has been upgraded.
func TestHistoryCutOffLeaderBesideThePreviousRelease(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	deb := packPreviousRelease(t, "released.deb")
	for _, m := range s.machines {
		m.copyToHome(deb)
	}
	install := func(file string, machines ...*machine) {
		for _, m := range machines {
			m.installPackage(file)
		}
	}
	install("released.deb", lb3)
	s.cutOffAfterFailbacks(4)
	install("released.deb", lb2)
	s.cutOffAfterFailbacks(4)
	install("released.deb", lb1)
	install("buoy_*.deb", lb1)
	s.cutOffAfterFailbacks(12)
	install("buoy_*.deb", lb3, lb2)
	s.awaitGreen()
	s.cutOffAfterFailbacks(2)
}

// cutOffAfterFailbacks cuts lb1 off from the other members just after it has got the address back, and each fourth time
// some seconds later. lb1 must have given the address up when another machine takes it.
func (s *scene) cutOffAfterFailbacks(rounds int) {
	s.t.Helper()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	await := func(what string, isDone func() bool) {
		for deadline := time.Now().Add(waitLimit); !isDone(); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				s.t.Fatalf("%s:\n%s", what, lb3.runIgnoringStatus("buoy status"))
			}
		}
	}
	isAtStandby := func() bool { return s.isCarriedBy(lb2) || s.isCarriedBy(lb3) }
	for round := range rounds {
		lb3.awaitOutput("lb2 has the address", "buoy transfer lb2 && echo done", "done")
		lb1.awaitOwnReturn()
		// The leader refuses the first attempt if a poll from the last cut has just timed out. The next cut may make
		// either attempt fail.
		const transfer = "timeout 5 buoy transfer lb1"
		transferred := lb3.start(transfer + " || { sleep 1; " + transfer + "; } || true")
		await("lb1 has not got the address", func() bool { return s.isCarriedBy(lb1) && !isAtStandby() })
		if round%4 == 3 {
			time.Sleep(4 * time.Second)
		}
		lb1.addFirewallRules("output ip daddr { "+lb2.address+", "+lb3.address+" } drop", amongMembers+" drop")
		await("no standby has taken the address", isAtStandby)
		if s.isCarriedBy(lb1) {
			s.t.Errorf("round %d of %d: two machines have the address", round, rounds)
		}
		transferred()
		lb1.removeFirewallRules()
	}
	lb3.awaitOutput("lb1 has the address again", "buoy transfer lb1 && echo done", "done")
}

// installPackage upgrades or downgrades m to the package in root's home, and waits until it is back in the cluster.
func (m *machine) installPackage(file string) {
	m.t.Helper()
	m.run("apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./" + file)
	m.awaitOwnReturn()
}

// leaveWithTiming makes m a node without a cluster, whose buoy.yaml has line in place of its key timing.
func (m *machine) leaveWithTiming(line string) {
	m.t.Helper()
	m.run("buoy leave")
	m.restartWithTiming(line)
}

// restartWithTiming replaces the key timing in buoy.yaml with line, which may be empty, and restarts the daemon.
func (m *machine) restartWithTiming(line string) {
	m.t.Helper()
	m.run("sed -i /^timing:/d /etc/buoy/buoy.yaml; echo '" + line + "' >>/etc/buoy/buoy.yaml; systemctl restart buoy")
}
