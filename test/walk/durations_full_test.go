//go:build full

package walk

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestTotalCoversTheWholeMove delays a move in several ways, and changes the leader meanwhile.
func TestTotalCoversTheWholeMove(t *testing.T) {
	drain := func(m *machine) { m.mustRequest(fsm.RequestDrain, m) }
	for name, tc := range map[string]struct {
		cause func(holder *machine)
		delay func(s *site, cause func())
	}{
		"a lost holder, and refusals":      {(*machine).powerOff, (*site).refuseWhile},
		"a lost holder, and a lost leader": {(*machine).powerOff, (*site).killLeaderWhile},
		"a crash, and refusals":            {stopHAProxy, (*site).refuseWhile},
		"a drain, and failed writes":       {drain, (*site).failWritesWhile},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSite(t, threeRanked, func(s *site) {
				began := time.Now()
				tc.delay(s, func() { tc.cause(s.lb(1)) })
				if move := s.wantRecordedTotal(began, 1500*time.Millisecond); move.Stages.Detect > 3*time.Second {
					s.failf("the wait for the cloud counts as detection: %+v", move.Stages)
				}
			})
		})
	}
}

// TestTotalLeavesOutAMoveThatWasGivenUp lets the holder recover while the cloud refuses. Its next fault is a new move.
func TestTotalLeavesOutAMoveThatWasGivenUp(t *testing.T) {
	for _, sh := range onShapes(threeRanked, rankedPair) {
		withSite(t, sh, func(s *site) {
			s.setOnAll(func(f *faults) { f.readOnly = true })
			s.lb(1).setFaults(haproxyDies)
			s.advance(10 * time.Second)
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
			s.advance(10 * time.Second)
			s.setOnAll(func(f *faults) { f.readOnly = false })
			s.wantMoves(0, time.Minute)
			began := time.Now()
			s.lb(1).powerOff()
			s.wantRecordedTotal(began, 1500*time.Millisecond)
		})
	}
}
