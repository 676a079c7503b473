package diagnosis_test

import (
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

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
		s := diagnosis.Facts{Members: []view.Member{{ID: "lb1"}, {ID: "lb2"}}}
		move.To = "lb1"
		s.History = []fsm.Transition{move}
		if got := s.Moves()[0].DescribeFrom(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
