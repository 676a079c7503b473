//go:build full

package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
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

// TestForcedDrainHolds: no other member is eligible, so the address stays. It moves as soon as one is.
func TestForcedDrainHolds(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.nodes["lb2"].failHAProxyCheck()
		w.nodes["lb3"].failHAProxyCheck()
		time.Sleep(tickInterval)
		w.must(w.nodes["lb1"].Drain(context.Background(), "lb1", 0, true))
		w.wantNoWritesFor(2 * time.Minute)
		s := w.nodes["lb1"].Status()
		if a := s.Addresses[0]; a.State != view.AddressClaimed || a.Holder != "lb1" || time.Since(*a.VerifiedAt) > time.Minute {
			t.Errorf("the address is %s by %q, verified %v ago; want claimed by lb1 and looked after", a.State, a.Holder, time.Since(*a.VerifiedAt))
		}
		if s.Members[0].State != view.StateDrained || s.Reason.Cause != fsm.ReasonDrained || s.Reason.Code != fsm.ReasonNoneEligible {
			t.Errorf("lb1 is %s and decides %s", s.Members[0].State, s.Reason)
		}
		w.nodes["lb3"].passHAProxyCheck()
		w.awaitSettledOn("lb3", 5*time.Second)
		w.cloud.checkWrites(t)
	})
}
