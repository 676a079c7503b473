package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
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
