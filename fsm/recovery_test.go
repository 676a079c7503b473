package fsm

import (
	"testing"
	"time"
)

func TestSupersedes(t *testing.T) {
	const raised = RecoveryTermIncrease
	at := func(term uint64, r Recovery) Contact { return Contact{ClusterID: "c", Term: term, Recovery: r} }
	first, second, never := Recovery{1000, "lb3"}, Recovery{2000, "lb1"}, Recovery{}
	for name, tc := range map[string]struct {
		later, earlier Contact
		want           bool
	}{
		"a recovery":                           {at(raised+5, first), at(900, never), true},
		"a recovery that is not recorded":      {at(2*raised+5, never), at(raised+9, first), true},
		"a second recovery with a lower term":  {at(raised+5, second), at(2*raised+5, first), true},
		"two recoveries at once":               {at(raised, Recovery{1000, "lb4"}), at(raised, first), true},
		"elections":                            {at(raised+1000, never), at(raised-1000, never), false},
		"a fellow member without the record":   {at(raised+5, first), at(raised+4, never), false},
		"an interrupted second recovery":       {at(2*raised, first), at(raised, first), false},
		"another cluster with the same secret": {at(raised+5, first), Contact{ClusterID: "d"}, false},
		"a node without a cluster":             {at(raised+5, first), Contact{}, false},
	} {
		if got, reverse := tc.later.Supersedes(tc.earlier), tc.earlier.Supersedes(tc.later); got != tc.want || reverse {
			t.Errorf("%s: %v, and the other way round %v", name, got, reverse)
		}
	}
}

func TestSecondRecoveryWinsAlthoughTheClockWasSetBack(t *testing.T) {
	f, now := New(), time.Now()
	f.MarkRecovered("lb3", now)
	first := Contact{ClusterID: "c", Recovery: f.Recovery()}
	f.MarkRecovered("lb1", now.Add(-time.Hour))
	if second := (Contact{ClusterID: "c", Recovery: f.Recovery()}); !second.Supersedes(first) {
		t.Errorf("%+v does not supersede %+v", second.Recovery, first.Recovery)
	}
}
