package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

var errNoPublicAddress = assigner.Errorf(assigner.Own, "%w, and gets %w", assigner.ErrNoPublicAddress, assigner.ErrNoConnection)

// transferAndLoseAddress moves the address from lb1 to lb2 at the request of the member leader. lb1 then lacks its public address.
func (w *world) transferAndLoseAddress(t *testing.T, leader string) {
	t.Helper()
	_, err := w.nodes[leader].Do(t.Context(), fsm.Request{Kind: fsm.RequestTransfer, Member: "lb2"})
	w.must(err)
	w.cloud.failRequestsFrom("lb1", errNoPublicAddress)
}

// TestStandbyThatWaitsForItsAddressHasTheVote: it takes over from a lost holder as soon as it can write.
func TestStandbyThatWaitsForItsAddressHasTheVote(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		w.transferAndLoseAddress(t, "lb2")
		time.Sleep(30 * time.Second)
		w.awaitPair("lb2", "lb1", 0)
		w.wantHealth("lb1", view.HealthWarning, "lb1 waits for its new public address, and could not take over from a lost holder")
		s.loseMachine("lb2")
		time.Sleep(time.Minute)
		w.cloud.failRequestsFrom("lb1", nil)
		time.Sleep(20 * time.Second)
		if holder := w.cloud.holder(); holder != "lb1" {
			t.Errorf("the address is at %s", holder)
		}
	})
}

// TestWaitForAPublicAddressBecomesAFault: it is a note for five minutes.
func TestWaitForAPublicAddressBecomesAFault(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	likeAWS := func(w *world) {
		w.movesTakePublicAddress = true
		enableHints(w)
	}
	withThreeNodesInCustomWorld(t, likeAWS, func(t *testing.T, w *world) {
		time.Sleep(5 * time.Second)
		w.transferAndLoseAddress(t, "lb1")
		time.Sleep(4*time.Minute + 50*time.Second)
		if s := w.nodes["lb2"].Status(); s.Health != view.HealthOK || !strings.HasPrefix(s.Note(), "lb1 waits for its new public address") {
			t.Errorf("%s, with the note %q: %v", s.Health, s.Note(), s.Problems)
		}
		time.Sleep(30 * time.Second)
		w.wantHealth("lb2", view.HealthWarning, "lb1 cannot write to the cloud: this machine has no public address")
	})
}
