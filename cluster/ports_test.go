package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestReloadsAreKnown: each member learns when the balancer on another one has been reloaded, because its bridge then tests
// the ports there.
func TestReloadsAreKnown(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		for _, process := range []int{7, 8} {
			w.nodes["lb2"].reportChecks(fsm.Check{Name: "haproxy", Known: true, OK: true, Process: process})
			time.Sleep(2 * ownPortInterval)
			for name, n := range w.nodes {
				if m, _ := n.Status().Member("lb2"); m.Process != process {
					t.Errorf("%s knows of process %d, want %d", name, m.Process, process)
				}
			}
		}
	})
}
