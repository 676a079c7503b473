//go:build full

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestWaitForAPublicAddressBecomesAFault: it is a note for five minutes.
func TestWaitForAPublicAddressBecomesAFault(t *testing.T) {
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
