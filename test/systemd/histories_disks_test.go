//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file have slow disks. TestFiguresOfSlowDisks measures how long the failovers take.

// ordinaryElection is how long a survivor may still say OK after the leader was lost, with a reserve for a busy host.
const ordinaryElection = 4 * time.Second

// TestHistoryVerySlowDisks wants a warning while each fsync takes 250 ms, and a failover all the same.
func TestHistoryVerySlowDisks(t *testing.T) {
	s := setUpWithFsyncDelay(t, 0)
	s.setFsyncDelay(250 * time.Millisecond)
	for _, m := range s.machines {
		s.machines[0].awaitFindingCode(view.HealthWarning, view.SlowDisk, m)
		if !m.doctorWarnsOfSlowDisk() {
			t.Errorf("%s: the doctor does not warn of the disk:\n%s", m.name, m.runIgnoringStatus("buoy doctor"))
		}
	}
	stopWatching := s.cutPowerAndWatchChecks()
	s.awaitServedBy("lb2", "lb3")
	stopWatching()

	s.setFsyncDelay(0)
	s.machines[0].switchOn()
	for _, m := range s.machines {
		m.awaitStatus("the warning has ended", func(v view.Status) bool { return v.Raft.Tolerates == 1 && !warnsOfSlowDisk(v) })
		if m.doctorWarnsOfSlowDisk() {
			t.Errorf("%s: the doctor warns of a fast disk:\n%s", m.name, m.runIgnoringStatus("buoy doctor"))
		}
	}
}

// TestHistoryTolerablySlowDisks installs buoy on disks whose fsync takes 100 ms. That is no reason for a warning.
func TestHistoryTolerablySlowDisks(t *testing.T) {
	s := setUpWithFsyncDelay(t, 100*time.Millisecond)
	for began := time.Now(); time.Since(began) < noticedIn; time.Sleep(time.Second) {
		if warnsOfSlowDisk(s.machines[0].currentStatus()) {
			t.Fatalf("the status warns of a disk:\n%s", s.machines[0].runIgnoringStatus("buoy status"))
		}
	}
	for _, m := range s.machines {
		m.awaitContentDoctor()
	}
	stopWatching := s.cutPowerAndWatchChecks()
	s.awaitServedBy("lb2", "lb3")
	stopWatching()
}

// TestHistoryDisksProlongAnElection makes the disks slow at the moment of a power cut. So no warning about them hides a survivor
// that would say OK while it votes.
func TestHistoryDisksProlongAnElection(t *testing.T) {
	s := setUpWithFsyncDelay(t, 0)
	s.awaitGreen()
	s.setFsyncDelay(250 * time.Millisecond)
	stopWatching := s.cutPowerAndWatchChecks()
	time.Sleep(4 * ordinaryElection)
	stopWatching()
	s.setFsyncDelay(0)
	s.awaitServedBy("lb2", "lb3")
}

// TestHistorySharedStorageStalls stalls all disks for 9 s, as when a SAN fails over. Each stall meets the test writes at another point.
func TestHistorySharedStorageStalls(t *testing.T) {
	s := setUpWithFsyncDelay(t, 0)
	s.awaitGreen()
	for round := range 10 {
		s.machines[1+round%2].run("systemctl restart buoy") // After a stall, all members would test their disks at the same time.
		s.awaitGreen()
		s.wantNoHarm(func() {
			time.Sleep(time.Duration(round) * time.Second)
			end := time.Now().Add(9 * time.Second)
			for left := time.Until(end); left > 0; left = time.Until(end) {
				s.setFsyncDelay(left)
				time.Sleep(20 * time.Millisecond)
			}
			s.setFsyncDelay(0)
			time.Sleep(12 * time.Second)
		})
	}
	s.wantNoHarm(func() { time.Sleep(2 * time.Minute) })
	t.Logf("stalls that the holder has noticed: %s", s.machines[0].runIgnoringStatus("journalctl --unit buoy | grep -c 'cannot write to the data'"))
	s.awaitGreen()
}

// TestHistoryFailoverAfterFailedFailbacks has two balancers and a witness on layer2. The preferred balancer returns with a slow disk,
// so its failbacks fail, and wait longer each time. Then it is the only member that can serve.
func TestHistoryFailoverAfterFailedFailbacks(t *testing.T) {
	s := newSceneWithSlowDisks(t)
	s.bootOnLayer2()
	lb1, lb2, witness := s.machines[0], s.machines[1], s.machines[2]
	witness.run("apt purge --yes haproxy")
	s.setUp()
	lb1.run("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo 'priority: 110' >>/etc/buoy/buoy.yaml; systemctl stop buoy")
	s.awaitServedBy("lb2")
	lb1.setFsyncDelay(260 * time.Millisecond) // Two fsyncs must outlast the 500 ms for which a failback waits.
	lb1.run("systemctl start buoy")
	for _, delay := range []string{"4s", "16s", "32s"} { // Each step is within the limit of one wait.
		lb2.awaitOutput("a failback fails, and the next waits "+delay, "journalctl --unit buoy", "again_in="+delay)
	}
	gap := s.measureGap(func() {
		lb2.run("systemctl stop haproxy")
		s.awaitServedBy("lb1")
	})
	t.Logf("no answer for %v", gap)
	if gap >= 10*time.Second {
		t.Error("want less than 10 s")
	}
}

// setUpWithFsyncDelay runs `buoy setup` on three machines whose fsync takes this long, and waits until they are at rest.
func setUpWithFsyncDelay(t *testing.T, delay time.Duration) *scene {
	t.Helper()
	s := newSceneWithSlowDisks(t)
	routeReservedIP(t, s.bootOnDigitalOcean(time.Second))
	s.setFsyncDelay(delay)
	s.setUp()
	s.machines[0].awaitStatus("lb1 leads, and all is at rest", func(v view.Status) bool { return v.IsSettled() && v.Raft.Leader == "lb1" })
	return s
}

// cutPowerAndWatchChecks cuts the power of lb1. Until stop is called, it fails the test if `buoy status --check` says OK on a
// survivor after the time of an ordinary election.
func (s *scene) cutPowerAndWatchChecks() (stop func()) {
	s.t.Helper()
	s.machines[0].cutPower()
	cut := time.Now()
	ctx, cancel := context.WithCancel(s.t.Context())
	var watchers sync.WaitGroup
	s.t.Cleanup(watchers.Wait)
	for _, m := range s.machines[1:] {
		watchers.Go(func() {
			for last := ""; clock.Sleep(ctx, 200*time.Millisecond) == nil; {
				elapsed := time.Since(cut)
				said, _, _ := strings.Cut(m.runIgnoringStatus("buoy status --check"), "\n")
				if said != last {
					s.t.Logf("asked after %.1f s, %s says %s", elapsed.Seconds(), m.name, said)
					last = said
				}
				if !strings.HasPrefix(said, "OK") || elapsed < ordinaryElection {
					continue
				}
				s.t.Errorf("%v after the power cut, %s says %s", elapsed, m.name, said)
				return
			}
		})
	}
	return func() {
		s.t.Logf("watched the survivors for %v", time.Since(cut))
		cancel()
		watchers.Wait()
	}
}

func warnsOfSlowDisk(v view.Status) bool {
	return slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return f.Code == view.SlowDisk })
}

// doctorWarnsOfSlowDisk runs `buoy doctor` once.
func (m *machine) doctorWarnsOfSlowDisk() bool {
	m.t.Helper()
	var found []doctor.Finding
	m.must(json.Unmarshal([]byte(m.runIgnoringStatus("buoy doctor --json 2>/dev/null")), &found))
	return slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == view.SlowDisk && f.State == doctor.Warning })
}
