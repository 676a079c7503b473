package cluster

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// formed is a cluster of size members: lb1 has the highest priority and the address.
func (w *world) formed(size int) (names []string) {
	w.t.Helper()
	for i := range size {
		names = append(names, fmt.Sprintf("lb%d", i+1))
		w.addNode(names[i], 150-10*i, nil)
	}
	w.formCluster("lb1", names...)
	w.awaitSettledOn("lb1", 20*time.Second)
	time.Sleep(2 * tickInterval) // all members have been probed
	return names
}

// quitAtOnce stops several daemons at the same moment, and returns how long the slowest took.
func (w *world) quitAtOnce(names ...string) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for _, name := range names {
		all.Go(w.nodes[name].stopDaemon)
	}
	all.Wait()
	return time.Since(began)
}

// countVoters returns the number of voters in the leader's Raft configuration, or 0 if there is no leader.
func (w *world) countVoters() int {
	if l := w.leader(); l != nil {
		return len(l.replica.Voters())
	}
	return 0
}

// changesOfMembers returns how many entries in the log of n change raft's configuration.
func (n *testNode) changesOfMembers() (changes int) {
	last, _ := n.dir.Logs.LastIndex()
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if n.dir.Logs.GetLog(i, &l) == nil && l.Type == raft.LogConfiguration {
			changes++
		}
	}
	return changes
}

// TestStopThatTheLeaderOnlyHears: a member reports that it stops, and is killed before it can resign.
func TestStopThatTheLeaderOnlyHears(t *testing.T) {
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.formed(4)
		lb4 := w.nodes["lb4"]
		lb4.SetState(fsm.Stopping)
		time.Sleep(10 * time.Millisecond)
		lb4.killDaemon()
		w.await(func() bool { return w.countVoters() == 3 })
	})
}

// TestOldConfiguration: a member ended before it learned that it does not vote. It does not disturb the leader when it
// returns, and votes again.
func TestOldConfiguration(t *testing.T) {
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		all := w.formed(4)
		lb4 := w.nodes["lb4"]
		before := copyOf(lb4.dir, false)
		lb4.stopDaemon()
		w.await(func() bool { return w.countVoters() == 3 })
		lb4.setDisk(before)
		term := w.leader().replica.Raft.CurrentTerm()
		lb4.startDaemon()
		if !lb4.Members.IsVoter(lb4.member.ID) {
			t.Fatal("lb4 knows already that it does not vote")
		}
		w.awaitMembers(all...)
		if now := w.leader().replica.Raft.CurrentTerm(); now != term {
			t.Errorf("there was an election: term %d, was %d", now, term)
		}
	})
}

// survivesKillDuringAStop switches lb4 off while victim dies after its n-th write. It returns false if there are fewer
// writes.
func (w *world) survivesKillDuringAStop(victim string, n int) (died bool) {
	all := w.formed(4)
	k := w.nodes[victim].killAfter(n)
	lb4 := w.nodes["lb4"]
	lb4.stop()
	killed, ended, enough := k.killed, lb4.done, time.After(5*time.Second)
	for enough != nil {
		select {
		case <-killed:
			died, killed = true, nil
			w.restart(w.nodes[victim], k)
			if victim == "lb4" {
				ended = nil // it has been started again
			}
		case err := <-ended:
			w.must(err)
			lb4.setNode(nil)
			lb4.closeStreams()
		case <-enough:
			enough = nil
		}
	}
	if !died && k.hasHit() {
		died = true
		w.restart(w.nodes[victim], k)
	}
	if lb4.Node == nil {
		w.await(func() bool { return w.countVoters() == 3 })
		lb4.startDaemon()
	}
	w.awaitCluster(all)
	return died
}

// TestHalfSwitchedOff: three of six members are shut down cleanly, and then the holder dies. Its address moves, and
// all vote again when they are back.
func TestHalfSwitchedOff(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, tc := range map[string]struct {
		off      []string
		together bool
		holder   string // after that
		next     string
	}{
		"one by one":                          {[]string{"lb4", "lb5", "lb6"}, false, "lb1", "lb2"},
		"at the same moment":                  {[]string{"lb4", "lb5", "lb6"}, true, "lb1", "lb2"},
		"the leader first":                    {[]string{"lb1", "lb5", "lb6"}, false, "lb2", "lb3"},
		"at the same moment, the leader, too": {[]string{"lb1", "lb2", "lb6"}, true, "lb3", "lb4"},
	} {
		t.Run(name, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				all := w.formed(6)
				if tc.together {
					w.quitAtOnce(tc.off...)
				} else {
					for _, name := range tc.off {
						w.nodes[name].stopDaemon()
					}
				}
				time.Sleep(probeAnswerLifetime + tickInterval)
				w.awaitSettledOn(tc.holder, 10*time.Second)
				if n := w.countVoters(); n != 3 {
					t.Errorf("%d members vote, want the 3 that are on", n)
				}
				for _, m := range w.leader().Status().Members {
					if m.Off != slices.Contains(tc.off, m.ID) {
						t.Errorf("%s is shown as switched off: %v", m.ID, m.Off)
					}
				}
				if found := w.leader().Status().Problems; len(found) > 0 {
					t.Errorf("it is a problem that members are switched off: %+v", found)
				}
				w.nodes[tc.holder].killDaemon()
				w.awaitSettledOn(tc.next, 10*time.Second)
				for _, name := range append(tc.off, tc.holder) {
					w.nodes[name].startDaemon()
				}
				w.awaitMembers(all...)
				w.awaitSettledOn("lb1", 20*time.Second)
				w.cloud.checkWrites(t)
			})
		})
	}
}

// TestSimVotesThatStay: a vote is taken only where that lowers the majority, and only if three voters remain. With two of
// three off, there is no leader.
func TestSimVotesThatStay(t *testing.T) {
	testutil.VerySlow(t)
	for _, tc := range []struct{ size, off, voters int }{{3, 1, 3}, {3, 2, 0}, {4, 1, 3}, {4, 2, 3}, {5, 1, 5}, {5, 2, 3}, {5, 3, 3}, {7, 4, 3}} {
		t.Run(fmt.Sprintf("%d of %d off", tc.off, tc.size), func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				all := w.formed(tc.size)
				if took := w.quitAtOnce(all[tc.size-tc.off:]...); took > time.Second {
					t.Errorf("the stop took %v", took)
				}
				time.Sleep(10 * time.Second)
				if n := w.countVoters(); n != tc.voters {
					t.Errorf("%d members vote, want %d", n, tc.voters)
				}
				for _, name := range all[tc.size-tc.off:] {
					w.nodes[name].startDaemon()
				}
				w.awaitMembers(all...)
			})
		})
	}
}

// TestSimRebootsInARow: all machines are rebooted one after the other, each as soon as the former one runs again.
func TestSimRebootsInARow(t *testing.T) {
	testutil.VerySlow(t)
	for _, size := range []int{4, 6} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				all := w.formed(size)
				for _, name := range all {
					w.nodes[name].stopDaemon()
					time.Sleep(20 * time.Second)
					if w.leader() == nil {
						t.Fatalf("no leader while %s reboots", name)
					}
					w.nodes[name].startDaemon()
				}
				w.awaitMembers(all...)
				w.awaitSettledOn("lb1", 20*time.Second)
				w.cloud.checkWrites(t)
			})
		})
	}
}

// TestSimKillsDuringAStop: a member is switched off while it, or the leader, dies after any of its writes.
func TestSimKillsDuringAStop(t *testing.T) {
	testutil.VerySlow(t)
	for _, victim := range []string{"lb1", "lb4"} {
		for n, died := 1, true; died; n++ {
			t.Run(fmt.Sprintf("%s dies after write %d", victim, n), func(t *testing.T) {
				withEmptyWorld(t, func(t *testing.T, w *world) { died = w.survivesKillDuringAStop(victim, n) })
			})
			if !died && n == 1 {
				t.Errorf("%s writes nothing: no moment was tried", victim)
			}
		}
	}
}

// TestHolderThatStopsSlowly: the cloud takes long to move the address. The holder has lost its vote by then, and does not
// get it back while it still runs. The status says that it stops.
func TestHolderThatStopsSlowly(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.formed(4)
		w.cloud.failRequestsFrom("lb1", errOwn) // so lb2 leads
		time.Sleep(time.Minute)
		w.cloud.setLatency(10 * time.Second)
		ended := make(chan time.Duration, 1)
		go func() { ended <- w.quitAtOnce("lb1") }()
		w.await(func() bool { return w.countVoters() == 3 })
		changes := w.leader().changesOfMembers()
		time.Sleep(5 * time.Second)
		if n := w.leader().changesOfMembers() - changes; n > 0 {
			t.Errorf("the voters have changed %d times more while lb1 stops", n)
		}
		s := w.leader().Status()
		if lb1, _ := s.Member("lb1"); s.OfMember("lb1").ReasonCode != fsm.ReasonStopping || lb1.Off {
			t.Errorf("lb1 stops, and the status says %q, off: %v", lb1.Reason, lb1.Off)
		}
		<-ended
		w.awaitSettledOn("lb2", 20*time.Second)
	})
}

// TestStopWithoutAMajority: a member that stops does not wait for a leader for long.
func TestStopWithoutAMajority(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		for _, name := range w.formed(6)[:3] {
			w.nodes[name].killDaemon()
		}
		time.Sleep(10 * time.Second)
		if took := w.quitAtOnce("lb6"); took > 3*time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}

// TestOldStopCostsNoVote: a member was switched off once, and has long been back. After a power failure the disks are slow, so
// for a while the new leader's state is that of a snapshot from the time of the stop.
func TestOldStopCostsNoVote(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		all := w.formed(4)
		others, lb4 := all[:3], w.nodes["lb4"]
		lb4.stopDaemon()
		w.await(func() bool { return w.countVoters() == 3 })
		w.pauseMoves() // raft takes no snapshot while its last entry is a change of the voters.
		w.resumeMoves()
		for _, name := range others {
			w.await(func() bool { return w.nodes[name].replica.Raft.Snapshot().Error() == nil })
		}
		lb4.startDaemon()
		w.awaitMembers(all...)
		changes := w.leader().changesOfMembers()

		for _, name := range all {
			w.nodes[name].killDaemon()
		}
		for _, name := range others {
			time.AfterFunc(1500*time.Millisecond, w.nodes[name].disk.hang())
			w.nodes[name].startDaemon()
		}
		w.await(func() bool { return w.countVoters() > 0 })
		lb4.startDaemon()
		time.Sleep(10 * time.Second)

		w.awaitSettledOn("lb1", 20*time.Second)
		if n := w.leader().changesOfMembers() - changes; n > 0 {
			t.Errorf("the voters have changed %d times, although no member is switched off", n)
		}
	})
}
