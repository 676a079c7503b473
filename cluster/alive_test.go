package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestAHungLoopIsNotAlive: the service manager must notice it although raft and the rest of the process continue.
func TestAHungLoopIsNotAlive(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		n := w.nodes["lb2"].Node
		time.Sleep(2 * maxStepAge)
		if !n.Alive() {
			t.Fatal("a node at rest counts as hung")
		}
		hung := make(chan struct{})
		n.postToLoop(func(*loop) { <-hung })
		time.Sleep(tickInterval)
		steps, _ := n.Progress()
		time.Sleep(maxStepAge)
		if now, hasEnded := n.Progress(); now != steps || hasEnded {
			t.Errorf("a hung loop has got from step %d to %d; ended: %v", steps, now, hasEnded)
		}
		if n.Alive() {
			t.Error("a hung loop counts as alive")
		}
		close(hung)
		time.Sleep(tickInterval)
		if now, _ := n.Progress(); now == steps || !n.Alive() {
			t.Error("a loop that turns over again counts as hung")
		}
	})
}
