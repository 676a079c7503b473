package view_test

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestAlikeFindingsAreOneNotice(t *testing.T) {
	var s view.Status
	for _, name := range []string{"ann", "lb.ann", "ann-2"} {
		s.Members = append(s.Members, view.Member{ID: name})
		s.Warn(view.NewFinding(view.Unanswered, name+" does not answer, and HAProxy on "+name+" is planned").About(name).
			Advise("remove the machine: %s. Then: %s", remedy.Commandf("buoy remove %s", name), remedy.Setup))
	}
	const want = `ann, lb.ann and ann-2 do not answer, and HAProxy on ann, lb.ann and ann-2 is planned.
Remove the machine:
    buoy remove ann
    buoy remove lb.ann
    buoy remove ann-2
Then:
    sudo buoy setup`
	if got := s.Notices(); len(got) != 1 || got[0].String() != want || len(s.Problems) != 3 {
		t.Errorf("%d problems: %s", len(s.Problems), got)
	}
}

func TestVerdictLeavesOutLongNames(t *testing.T) {
	s := healthy()
	s.Members[0].ID = strings.Repeat("x", 63)
	s.Addresses[0].Holder = s.Members[0].ID
	if s.Complete(); s.Verdict() != "Clients are served" {
		t.Error(s.Verdict())
	}
	failCheck(&s.Members[0], fsm.CauseGone)
	if s.Complete(); s.Verdict() != "Clients are not served" {
		t.Error(s.Verdict())
	}
}
