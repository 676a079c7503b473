//go:build full

package cluster

import (
	"testing"
	"time"
)

// TestDrainEndsByItself: at the exact time, under any leader, and at the end that was given last.
func TestDrainEndsByItself(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		began := time.Now()
		w.drain("lb1", time.Hour)
		w.awaitSettledOn("lb2", 500*time.Millisecond)
		w.drain("lb1", 2*time.Minute+123*time.Millisecond)
		ends := *w.nodes["lb2"].statusOf("lb1").Drain.Until
		if d := ends.Sub(began); d < 2*time.Minute || d > 2*time.Minute+time.Second {
			t.Fatalf("ends after %v, want two minutes", d)
		}
		w.wantNoWritesFor(time.Minute)
		w.nodes["lb2"].stopDaemon()
		w.awaitSettledOn("lb3", time.Second)
		w.nodes["lb2"].startDaemon()
		w.awaitSettledOn("lb2", 5*time.Second)
		w.wantNoWritesFor(time.Until(ends) - time.Millisecond) // at the very end, the address may already move
		w.awaitSettledOn("lb1", 100*time.Millisecond)
		if marks := w.nodes["lb1"].replica.State().Drains; len(marks) != 0 {
			t.Errorf("still marked: %v", marks)
		}
		w.wantNoWritesFor(time.Minute)
		w.cloud.checkWrites(t)
	})
}
