package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// withReusedSteps is withThreeNodes with so many addresses that Status uses a step for 120 ms.
func withReusedSteps(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	testutil.Slow(t)
	withThreeCustomNodes(t, func(n *testNode) {
		for len(n.ips) < 2*addressesPerReuse {
			n.ips = append(n.ips, n.ips[len(n.ips)-1].Next())
		}
	}, body)
}

func TestReadersCauseFewSteps(t *testing.T) {
	withReusedSteps(t, func(t *testing.T, w *world) {
		for name, node := range w.nodes {
			steps := map[time.Time]bool{}
			for range 100 {
				time.Sleep(10 * time.Millisecond)
				at := node.Status().Time
				if age := time.Since(at); age >= 2*stepReuseTime {
					t.Fatalf("the status of %s is %v old", name, age)
				}
				steps[at] = true
			}
			if len(steps) > 15 {
				t.Errorf("100 calls on %s have seen %d steps", name, len(steps))
			}
		}
	})
}

// TestReusedStepHidesNoChange: no simulated time passes between the calls, so only news can cause a step.
func TestReusedStepHidesNoChange(t *testing.T) {
	withReusedSteps(t, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		lb1.Status()
		warning := view.NewFinding(view.ReloadFailed, "the reload has failed")
		lb1.warning.Store(&warning) // That does not wake the loop.
		if !slices.ContainsFunc(lb1.Status().Problems, warning.IsSame) {
			t.Error("the status lacks a new warning")
		}
		w.pauseMoves()
		if lb1.Status().Paused == nil {
			t.Error("the status lacks the pause")
		}
		lb1.failHAProxyCheck()
		if lb1.Status().Master() {
			t.Error("lb1 is MASTER after its check has failed")
		}
	})
}

// TestReusedStepEndsWithTheContact: nothing wakes the loop when a holder has been without a leader for too long.
func TestReusedStepEndsWithTheContact(t *testing.T) {
	withReusedSteps(t, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.setIsolated("lb1", true)
		for status := lb1.Status(); status.Master(); status = lb1.Status() {
			silence := time.Duration(*status.Raft.LastContactMS)*time.Millisecond + time.Since(status.Time)
			if silence >= election.LeaderlessGrace {
				t.Fatalf("lb1 is MASTER %v after its last contact", silence)
			}
			time.Sleep(time.Millisecond)
		}
	})
}
