package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

func (w *world) countDrifts() (drifts int) {
	for _, move := range w.leader().replica.State().Transitions {
		if move.Code == fsm.MoveDrift {
			drifts++
		}
	}
	return drifts
}

// TestLapsedAddressIsClaimedAtOnce varies the time between the lapses, so that some meet a verification that is under way.
func TestLapsedAddressIsClaimedAtOnce(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(t *testing.T, w *world) {
		for i := range 10 {
			time.Sleep(1500*time.Millisecond + time.Duration(i)*50*time.Millisecond)
			w.segment.lapse("lb1")
			time.Sleep(askTime + 100*time.Millisecond)
			if server := w.segment.server(testIP); server != "lb1" {
				t.Fatalf("after lapse %d, the address is at %q", i+1, server)
			}
		}
		w.servedBy("lb1", time.Second)
		time.Sleep(time.Second) // for the confirmation
		if s := w.leader().Status(); w.countDrifts() > 0 || s.OfAddress(s.Addresses[0].IP).ExternalChanges > 0 {
			t.Errorf("the lapses count as drifts: %+v", s.History)
		}

		w.segment.drop("lb1")
		time.Sleep(10 * time.Second)
		if drifts := w.countDrifts(); drifts != 1 {
			t.Errorf("%d drifts after somebody has removed the address; want 1", drifts)
		}
	})
}

// TestLapseOfAFormerTermIsIgnored: it must not explain away a drift of this term's claim.
func TestLapseOfAFormerTermIsIgnored(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(t *testing.T, w *world) {
		w.segment.drop("lb1")
		w.nodes["lb1"].NoteLapse(testIP, w.term()-1)
		w.nodes["lb2"].NoteLapse(testIP, w.term()) // A follower has nothing to claim again.
		time.Sleep(10 * time.Second)
		w.servedBy("lb1", time.Second)
		if drifts := w.countDrifts(); drifts != 1 {
			t.Errorf("%d drifts after somebody has removed the address; want 1", drifts)
		}
	})
}

// TestRepeatedUnassigningIsReported has a provider that is local too, as command is, and reports no lapses.
func TestRepeatedUnassigningIsReported(t *testing.T) {
	testutil.SlowWithRace(t)
	threeLocal(t, func(t *testing.T, w *world) {
		for range maxImmediateRepairs + 1 {
			w.cloud.moveByHand("")
			time.Sleep(45 * time.Second)
		}
		isContested := func(f view.Finding) bool { return f.Code == view.Contested }
		if problems := w.leader().Status().Problems; !slices.ContainsFunc(problems, isContested) {
			t.Errorf("the findings are %+v", problems)
		}
	})
}

// watchKeepalived pauses the cluster, and lets keepalived have the address on lb1 in place of buoy.
func (w *world) watchKeepalived() {
	w.pauseMoves()
	w.segment.moveKeepalived("lb1")
	w.segment.drop("lb1")
	w.nodes["lb1"].restartDaemon(time.Second)
	time.Sleep(time.Minute)
}

// TestResumeTakesOverFromKeepalived: the claim must come before keepalived stops, so it does not wait for a verification.
func TestResumeTakesOverFromKeepalived(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(t *testing.T, w *world) {
		w.watchKeepalived()
		s := w.leader().Status()
		if a := s.Addresses[0]; a.Holder != "lb1" || !s.OfAddress(a.IP).HeldByKeepalived || w.segment.server(testIP) != "" {
			t.Fatalf("the status says %+v, and buoy has the address on %q", a, w.segment.server(testIP))
		}
		w.resumeMoves()
		time.Sleep(askTime / 2)
		if server := w.segment.server(testIP); server != "lb1" {
			t.Errorf("buoy has the address on %q", server)
		}
		w.segment.moveKeepalived("")
		w.servedBy("lb1", time.Second)
		time.Sleep(time.Second) // for the confirmation
		if s := w.leader().Status(); s.LastMove().From != keepalivedName || w.countDrifts() > 0 {
			t.Errorf("the moves are %+v", s.History)
		}
	})
}

func TestPausedClusterFollowsKeepalived(t *testing.T) {
	testutil.SlowWithRace(t)
	threeOnASegment(t, func(t *testing.T, w *world) {
		w.watchKeepalived()
		for _, master := range []string{"lb2", "lb1", "", "lb1", "lb3", "lb2"} {
			w.segment.moveKeepalived(master)
			time.Sleep(hintGracePeriod + 3*tickInterval)
			s := w.leader().Status()
			if a := s.Addresses[0]; a.Holder != master || s.OfAddress(a.IP).HeldByKeepalived != (master != "") {
				t.Fatalf("the status says %+v; want keepalived's address on %q", a, master)
			}
			if server := w.segment.server(testIP); server != "" {
				t.Fatalf("buoy has claimed the address on %s", server)
			}
		}
	})
}
