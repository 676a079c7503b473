package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestShortStallCostsNoElection: the leader of a busy machine sends no heartbeat for 100 ms now and then. It keeps its term.
func TestShortStallCostsNoElection(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		term := lb1.replica.Raft.CurrentTerm()
		for i := range 20 {
			time.Sleep(time.Second + time.Duration(i)*7*time.Millisecond) // So the stalls begin at each time between two heartbeats.
			w.stalledUntil.Store(new(time.Now().Add(100 * time.Millisecond)))
		}
		if now := lb1.replica.Raft.CurrentTerm(); now != term {
			t.Errorf("the term has gone from %d to %d", term, now)
		}
	})
}
