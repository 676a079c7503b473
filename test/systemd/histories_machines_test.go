//go:build machines

package systemd

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file do to the machines what rented machines suffer: lost and oversized packets, pauses, and stalled storage.

// amongMembers matches the packets that another member has sent.
const amongMembers = "input ip saddr 10.114.0.2-10.114.0.9"

// losePackets makes m drop this share of the packets from the other members, at random.
func (m *machine) losePackets(percent int) {
	m.addFirewallRules(fmt.Sprintf("%s numgen random mod 100 < %d drop", amongMembers, percent))
}

// pause stops all processes of the machine for the time d, as a live migration does.
func (m *machine) pause(d time.Duration) {
	m.t.Helper()
	freeze := fmt.Sprintf("/mnt/%s%d-%s/cgroup.freeze", groupPrefix, os.Getpid(), m.name)
	m.must(os.WriteFile(freeze, []byte("1"), 0o644))
	time.Sleep(d)
	m.must(os.WriteFile(freeze, []byte("0"), 0o644))
}

// setUpLayer2 sets up the machines of s without a cloud, and waits until they are at rest.
func setUpLayer2(s *scene) *scene {
	s.t.Helper()
	s.bootOnLayer2()
	s.setUp()
	s.awaitGreen()
	return s
}

// wantNoHarm calls do, and fails the test if a request fails meanwhile, the address moves, or a daemon is restarted.
func (s *scene) wantNoHarm(do func()) {
	s.t.Helper()
	listPIDs := func() (pids []string) {
		for _, m := range s.machines {
			pids = append(pids, m.pid())
		}
		return pids
	}
	before, client := listPIDs(), startPollingClient(s.t, s.deliver)
	do()
	if moves := client.stop(); moves > 0 {
		s.t.Errorf("the address has moved %d times", moves)
	}
	if now := listPIDs(); !slices.Equal(now, before) {
		s.t.Errorf("the daemons were %v, and are %v", before, now)
	}
}

// TestHistoryPausesAndLossOnLayer2 has the provider with which each election costs requests.
func TestHistoryPausesAndLossOnLayer2(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1 := s.machines[0]
	term := lb1.currentStatus().Raft.Term
	for range 20 {
		lb1.pause(400 * time.Millisecond)
		time.Sleep(1130 * time.Millisecond) // The pauses must not always meet the heartbeats at the same point.
	}
	elections := lb1.currentStatus().Raft.Term - term
	t.Logf("the pauses have caused %d elections", elections)
	if elections > 0 && !hostHasStalled.Load() {
		t.Error("want none")
	}
	s.awaitGreen()
	for _, m := range s.machines {
		m.losePackets(2)
	}
	s.wantNoHarm(func() { time.Sleep(30 * time.Second) })
	s.machines[2].cutPower()
	s.machines = s.machines[:2]
	s.wantNoHarm(func() { time.Sleep(90 * time.Second) })
}

// TestHistoryPauseDuringRestart lets HAProxy pause while the holder's daemon runs its first check. A high fall makes
// the tolerated pause long enough for a busy host.
func TestHistoryPauseDuringRestart(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	s.setUp()
	lb1 := s.machines[0]
	lb1.run(`sed -i -E 's/^( *)- haproxy:/\1- fall: 30\n\1  haproxy:/' /etc/buoy/buoy.yaml
		grep 'fall: 30' /etc/buoy/buoy.yaml; buoy reload`)
	lb1.awaitHealthy("lb1")
	client := startPollingClient(t, s.deliver)
	lb1.run("pkill -STOP haproxy; systemctl restart buoy; sleep 1; pkill -CONT haproxy")
	s.awaitGreen()
	if moves := client.stop(); moves > 0 {
		t.Errorf("the address has moved %d times", moves)
	}
}

// TestHistorySmallPackets lets the private network drop large packets without notice, from before the members join.
func TestHistorySmallPackets(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	for _, m := range s.machines {
		m.runIP("link set eth1 gso_max_segs 1") // Otherwise the filter would see several segments as one packet.
		m.addFirewallRules(amongMembers + " meta length > 1280 drop")
	}
	s.setUp()
	s.machines[0].cutPower()
	s.awaitServedBy("lb2", "lb3")
}

// TestHistoryStalledDisksOnLayer2 stalls the disks in the ways in which no other member could do better, and then only the leader's.
func TestHistoryStalledDisksOnLayer2(t *testing.T) {
	s := setUpLayer2(newSceneWithSlowDisks(t))
	for _, stalled := range [][]*machine{s.machines, s.machines[1:]} {
		s.wantNoHarm(func() {
			for _, m := range stalled {
				m.setFsyncDelay(45 * time.Second)
			}
			time.Sleep(40 * time.Second)
			s.setFsyncDelay(0)
			time.Sleep(15 * time.Second)
		})
		s.awaitGreen()
	}
	holder := s.machines[0].currentStatus().Addresses[0].Holder
	others := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.name == holder })
	fsyncDelays.Store(holder, time.Minute)
	others[0].awaitStatus("another member has the address", func(v view.Status) bool {
		return v.Addresses[0].Holder != holder && v.Addresses[0].State == view.AddressClaimed
	})
	s.setFsyncDelay(0)
	s.awaitServedBy(others[0].name, others[1].name)
}

// TestHistoryCutOffLeaderOnLayer2 cuts the leader's links one after the other, and in the last rounds stalls its disk too.
func TestHistoryCutOffLeaderOnLayer2(t *testing.T) {
	s := setUpLayer2(newSceneWithSlowDisks(t))
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	for round := range 8 {
		s.awaitServedBy("lb1")
		if round >= 6 {
			lb1.setFsyncDelay(8 * time.Second)
			lb3.runIgnoringStatus("timeout 1 buoy drain") // raft's main loop now waits for the disk.
		}
		lb1.addFirewallRules("output ip daddr " + lb2.address + " drop")
		time.Sleep(time.Duration(round%6+2) * 50 * time.Millisecond)
		lb1.addFirewallRules("output ip daddr " + lb3.address + " drop")
		for deadline := time.Now().Add(waitLimit); !s.isCarriedBy(lb2) && !s.isCarriedBy(lb3); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("round %d: no standby has taken the address", round)
			}
		}
		if s.isCarriedBy(lb1) {
			t.Errorf("round %d: two machines have the address", round)
		}
		lb1.setFsyncDelay(0)
		lb1.removeFirewallRules()
		lb3.awaitOutput("lb1 has the address again", "buoy undrain; buoy transfer lb1 && echo done", "done")
	}
}

// isCarriedBy reports whether m has the floating IP of layer2 on its interface. It starts no process, so it takes microseconds.
func (s *scene) isCarriedBy(m *machine) bool {
	address, _ := s.deliver()
	routes, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/fib_trie", m.systemd.PID()))
	m.must(err)
	return strings.Contains(string(routes), " "+address+"\n")
}

func TestHistoryFourSecondsPerFsyncOnLayer2(t *testing.T) {
	s := setUpLayer2(newSceneWithSlowDisks(t))
	s.wantNoHarm(func() {
		s.setFsyncDelay(4 * time.Second)
		time.Sleep(90 * time.Second)
	})
	s.setFsyncDelay(0)
	s.awaitGreen()
}

// TestHistoryNewMACAddress changes the holder's MAC address, as a bond does.
func TestHistoryNewMACAddress(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1 := s.machines[0]
	s.awaitServedBy("lb1")
	lb1.runIP("link set eth1 address 02:00:00:00:01:01")
	s.awaitServedBy("lb1")
	lb1.wantNoFindingFor(45*time.Second, view.Unheld, view.Contested) // The address is verified in that time.
	s.awaitGreen()
	lb1.run("buoy transfer lb2; buoy transfer lb1; systemctl restart buoy")
	s.awaitGreen()
}

// TestHistoryLockedMemory shows that the daemon locks its program under the real unit, and runs where it may not.
func TestHistoryLockedMemory(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	lb2 := s.machines[1]
	readLockedKB := func() int {
		process := "/proc/" + strings.TrimSpace(lb2.pid())
		kB, err := strconv.Atoi(strings.TrimSpace(lb2.run("grep VmLck " + process + "/status | tr -dc 0-9")))
		lb2.must(err)
		t.Logf("the daemon has locked %d kB, of at most %s", kB, lb2.run("grep 'locked memory' "+process+"/limits"))
		return kB
	}
	restartWith := func(settings string) {
		lb2.run(`mkdir -p /etc/systemd/system/buoy.service.d; printf '[Service]\n` + settings + `\n' >/etc/systemd/system/buoy.service.d/test.conf
			systemctl daemon-reload; systemctl restart buoy`)
	}
	limit, err := strconv.Atoi(strings.TrimSpace(lb2.run("systemctl show --value --property LimitMEMLOCK buoy")))
	lb2.must(err)
	if lb2.runIgnoringStatus(fmt.Sprintf("prlimit --memlock=%d true", limit)) != "" {
		t.Log("this host cannot raise the limit, so the daemon gets the capability that waives it")
		restartWith(`CapabilityBoundingSet=CAP_IPC_LOCK\nAmbientCapabilities=CAP_IPC_LOCK`)
	}
	if kB := readLockedKB(); kB < 20_000 || kB > limit/1024 {
		t.Errorf("want the whole program, within the unit's %d bytes: %s", limit, lb2.runIgnoringStatus("journalctl --unit buoy | grep locked"))
	}
	// VmLck counts a range even if its pages are not in memory.
	const absent = `awk '/^[0-9a-f]+-/ { own = /buoy$/ } own && /^Size:/ { n += $2 } own && /^Rss:/ { n -= $2 } END { print n }' /proc/%s/smaps`
	if kB := strings.TrimSpace(lb2.run(fmt.Sprintf(absent, strings.TrimSpace(lb2.pid())))); kB != "0" {
		t.Errorf("%s kB of the program are not in memory", kB)
	}
	restartWith("LimitMEMLOCK=0")
	if readLockedKB() > 0 {
		t.Error("the limit has no effect")
	}
	s.awaitGreen()
}
