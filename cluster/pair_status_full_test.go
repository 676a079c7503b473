//go:build full

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestPairIsHealthyWhileTheVotePasses(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		w.wantHealth("lb1", view.HealthOK, "lb2 has the vote, because lb1 has the address")
		for i := range 12 {
			holder, voter := "lb2", "lb1"
			if i%2 == 1 {
				holder, voter = voter, holder
			}
			w.nodes[holder].SetPolicy(Policy{Priority: 200 + i, Preempt: true, Ports: []uint16{80}, Pair: true})
			w.wantNoFindingsFor(700 * time.Millisecond)
			w.awaitPair(holder, voter, 0)
		}
		for name, n := range w.nodes {
			if lines := n.events.take(); slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, " began ") }) {
				t.Errorf("%s reported %q", name, lines)
			}
		}
	})
}

func TestHolderAlertsWhenTheStandbyIsLost(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		s.loseMachine("lb2")
		time.Sleep(time.Minute)
		w.wantEvents("lb1", "unreachable began lb2 lb2 does not answer. No member could take over from lb1")
		w.wantHealth("lb1", view.HealthWarning, "lb2 has the vote, and does not answer")
		if !w.nodes["lb1"].Status().Master() {
			t.Error("/master fails on the holder")
		}
		s.startMachine("lb2")
		time.Sleep(10 * time.Second)
		w.wantEvents("lb1", "unreachable over lb2 …")
		w.wantNoFindingsFor(tickInterval)
	})
}
