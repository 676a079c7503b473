//go:build full

package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestPauseInMidClaim: the claim is cancelled before the operator gets an answer.
func TestPauseInMidClaim(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		time.Sleep(2 * time.Minute)
		w.cloud.setLatency(4 * time.Second)
		w.cloud.moveByHand("elsewhere")
		before, writes := w.cloud.countWriteAttempts(), len(w.cloud.writes())
		for end := time.Now().Add(time.Minute); w.cloud.countWriteAttempts() == before && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		began := time.Now()
		w.pauseMoves()
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		if busy := w.cloud.countWriteAttempts() > before; !busy || len(w.cloud.writes()) != writes {
			t.Fatal("the claim was not in flight")
		}
		w.wantNoWritesFor(time.Minute)
		w.cloud.setLatency(0)
		w.resumeMoves()
		w.awaitSettledOn("lb1", 50*time.Millisecond)
		w.cloud.checkWrites(t)
	})
}

// TestPauseWithACloudThatCannotTell: there is nothing to check, and the status shows no error.
func TestPauseWithACloudThatCannotTell(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.nodes["lb1"].failHAProxyCheck()
		w.cloud.failAddress(testIP, errors.ErrUnsupported)
		time.Sleep(time.Minute)
		looks := w.cloud.countHolderQueries()
		w.wantNoWritesFor(2 * time.Minute)
		s := w.leader().Status()
		if a := s.Addresses[0]; a.State != view.AddressPaused || a.Error != "" || s.Members[1].State == view.StateMaster {
			t.Errorf("%s, %+v", s.Members[1].State, a)
		}
		if n := w.cloud.countHolderQueries() - looks; n > 26 {
			t.Errorf("%d looks in ten minutes", n)
		}
		w.cloud.failAddress(testIP, nil)
		w.resumeMoves()
		w.awaitSettledOn("lb2", 50*time.Millisecond)
	})
}

// TestPauseWithACloudThatFails: the status shows the address as unverified.
func TestPauseWithACloudThatFails(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.wantNoWritesFor(time.Minute)
		w.cloud.failRequestsFrom("lb1", errShared)
		time.Sleep(time.Minute)
		s := w.nodes["lb1"].Status()
		if a := s.Addresses[0]; a.State != view.AddressUnverified || a.Error == "" {
			t.Errorf("%s, %+v", s.Members[0].State, a)
		}
	})
}

// TestPauseOutlivesLeadersAndRestarts: the best member becomes leader, and the address stays, even at a node that is
// down.
func TestPauseOutlivesLeadersAndRestarts(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.nodes["lb1"].killDaemon()
		w.await(func() bool { l := w.leader(); return l != nil && l.name == "lb2" })
		w.wantNoWritesFor(time.Minute)
		if s := w.nodes["lb2"].Status(); s.Addresses[0].Holder != "lb1" || s.Paused == nil {
			t.Errorf("lb2 sees %+v", s.Addresses[0])
		}
		for _, name := range []string{"lb2", "lb3"} {
			w.nodes[name].killDaemon()
		}
		for _, name := range []string{"lb2", "lb3"} {
			w.nodes[name].startDaemon()
		}
		w.await(func() bool { l := w.leader(); return l != nil && l.name == "lb2" })
		w.wantNoWritesFor(time.Minute)
		if h := w.cloud.holder(); h != "lb1" {
			t.Fatalf("%s holds the address, want lb1", h)
		}
		w.resumeMoves()
		w.awaitSettledOn("lb2", 50*time.Millisecond)
		time.Sleep(time.Second)
		if last := w.nodes["lb3"].Status().LastMove(); last.From != "lb1" || last.To != "lb2" {
			t.Errorf("%+v", last)
		}
		w.cloud.checkWrites(t)
	})
}
