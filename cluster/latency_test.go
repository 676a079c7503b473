package cluster

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

var testWAN = Timing{Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond}

// threeFar is three with timing: wan, idle connections and the round trip time rtt.
func threeFar(t *testing.T, rtt time.Duration, body func(t *testing.T, w *world)) {
	t.Helper()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		for i, priority := range []int{150, 100, 50} {
			w.addNode(fmt.Sprintf("lb%d", i+1), priority, func(n *testNode) { n.timing = testWAN })
		}
		w.formCluster("lb1", "lb2", "lb3")
		w.awaitSettledOn("lb1", 10*time.Second)
		time.Sleep(2 * tickInterval)
		w.idle()
		w.rtt.Store(int64(rtt))
		body(t, w)
	})
}

// idle closes the connections that have long been unused: all except the leader's.
func (w *world) idle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.linked, func(way [2]string, _ time.Time) bool { return way[0] != "lb1" })
}

// TestHandOverAtTheLastMoment: the target gets its votes only after raft's own timeout for a transfer.
func TestHandOverAtTheLastMoment(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.rtt.Store(int64(20 * time.Millisecond))
		w.takeoverDelay.Store(int64(testLAN.Election - time.Millisecond))
		if to, err := w.nodes["lb1"].Transfer(context.Background(), "lb2", netip.Addr{}); to != "lb2" || err != nil {
			t.Errorf("transfer: %q, %v", to, err)
		}
		w.awaitSettledOn("lb2", time.Second)
	})
}

// TestSuccessionFromFarAway: the survivors notice that the leader is lost, and do not split the votes.
func TestSuccessionFromFarAway(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, rtt := range []time.Duration{50 * time.Millisecond, 110 * time.Millisecond} {
		t.Run(rtt.String(), func(t *testing.T) {
			threeFar(t, rtt, func(t *testing.T, w *world) {
				died := time.Now()
				defer w.nodes["lb1"].killDaemonAsync()()
				for w.leader() == nil {
					time.Sleep(time.Millisecond)
				}
				// Each asks the other and is asked, and then come the votes.
				if took := time.Since(died); took > 10*rtt || w.leader().name != "lb2" {
					t.Errorf("%s leads after %v", w.leader().name, took)
				}
			})
		})
	}
}

// TestHolderFromFarAway: a new leader hears from the healthy holder before it acts.
func TestHolderFromFarAway(t *testing.T) {
	threeFar(t, 250*time.Millisecond, func(t *testing.T, w *world) {
		w.nodes["lb2"].campaign()
		w.wantNoWritesFor(10 * time.Second)
		w.awaitSettledOn("lb1", time.Second)
	})
}

// TestALeaderFarAwayKeepsLeading: nothing has failed, and round trips take as long as timing: wan allows.
func TestALeaderFarAwayKeepsLeading(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	threeFar(t, 250*time.Millisecond, func(t *testing.T, w *world) {
		term := w.nodes["lb1"].replica.Raft.CurrentTerm()
		w.wantNoWritesFor(5 * time.Minute)
		if now := w.nodes["lb1"].replica.Raft.CurrentTerm(); now != term {
			t.Errorf("term %d, then %d", term, now)
		}
	})
}
