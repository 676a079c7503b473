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
