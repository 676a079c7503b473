package cluster

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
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
