package view

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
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
		stored := []Fault{{At: end.Add(-time.Minute), Until: &end, AtLeast: tc.isInterrupted, Code: NoLeader, Member: "lb1"}}
		got := AddRecovery(stored, "lb2", []Member{{ID: "lb1"}}, lastEntry, now)
		if len(got) != 2 || (got[0].Until == nil) != tc.wantsToLast || got[1].Fact != "the cluster was recovered on lb2, without lb1" {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestMoveSaysWhatItsFormerHolderWas(t *testing.T) {
	for want, move := range map[string]fsm.Transition{
		"":                              {},
		"lb2":                           {From: "lb2", Code: fsm.MoveDrift},
		"instance 199":                  {From: "199", Code: fsm.MoveDrift},
		"MAC address 02:00:00:00:00:07": {From: "02:00:00:00:00:07", Code: fsm.MoveFirst},
		"removed":                       {From: "removed", FromHasLeft: true},
		"former":                        {From: "199", FormerMember: "former"},
		"keepalived":                    {From: "keepalived", Code: fsm.MoveOther},
	} {
		s := Status{Members: []Member{{ID: "lb1"}, {ID: "lb2"}}}
		move.To = "lb1"
		s.History = []fsm.Transition{move}
		if got := s.Moves()[0].DescribeFrom(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
