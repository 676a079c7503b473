package cluster

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestTransferThatLosesItsLeader: the next leader may commit the entry. So only a transfer that names its target may be repeated.
func TestTransferThatLosesItsLeader(t *testing.T) {
	testutil.SlowWithRace(t)
	for target, mayRepeat := range map[string]bool{"lb2": true, "": false} {
		withThreeNodes(t, func(t *testing.T, w *world) {
			w.setIsolated("lb1", true)
			_, err := w.nodes["lb1"].Transfer(t.Context(), target, netip.Addr{})
			if _, asksForRepeat := errors.AsType[*fsm.NotLeaderError](err); err == nil || asksForRepeat != mayRepeat {
				t.Fatalf("transfer to %q: %#v", target, err)
			}
			if want := "during the transfer to lb2"; !mayRepeat && !strings.Contains(err.Error(), want) {
				t.Errorf("the error %q lacks %q", err, want)
			}
		})
	}
}
