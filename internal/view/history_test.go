package view_test

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestRecoveryContinuesOnlyTheFaultThatWasLasting(t *testing.T) {
	now := time.Now()
	lastEntry := now.Add(-time.Hour)
	for name, tc := range map[string]struct {
		endedAgo                   time.Duration
		isInterrupted, wantsToLast bool
	}{
		"the daemon was stopped during the fault":  {time.Minute, true, true},
		"the daemon has seen the end of the fault": {time.Minute, false, false},
		"the cluster has had a leader since":       {2 * time.Hour, true, false},
	} {
		end := now.Add(-tc.endedAgo)
		stored := []view.Fault{
			{At: end.Add(-time.Minute), Until: &end, AtLeast: tc.isInterrupted, Code: view.NoLeader, Member: "lb1"},
		}
		got := view.AddRecovery(stored, "lb2", []view.Member{{ID: "lb1"}}, lastEntry, now)
		if len(got) != 2 || (got[0].Until == nil) != tc.wantsToLast || got[1].Fact != "the cluster was recovered on lb2, without lb1" {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
