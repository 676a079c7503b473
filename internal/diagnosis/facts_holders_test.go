package diagnosis_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func TestVerdictWhileTheCloudDoesNotConfirm(t *testing.T) {
	const lastSeen = ": 203.0.113.10 was last seen on lb1"
	for _, tc := range []struct {
		seenOn    []string
		failing   int // the number of the member whose HAProxy is down, or 0
		addresses int
		want      string
	}{
		{[]string{"lb1"}, 0, 1, "Clients are served by lb1"},
		{[]string{"lb1"}, 1, 1, "Clients are not served: 203.0.113.10 is on lb1"},
		{[]string{"lb2"}, 1, 1, "Clients are served by lb2"},
		{[]string{"lb2"}, 2, 1, "Clients are not served: 203.0.113.10 is on lb2"},
		{nil, 2, 1, "Clients seem to be served" + lastSeen},
		{nil, 1, 1, "Clients may not be served" + lastSeen},
		{[]string{"lb1", "lb2"}, 0, 1, "Clients seem to be served" + lastSeen},
		{[]string{"lb1", "lb2"}, 1, 1, "Clients may not be served" + lastSeen},
		{nil, 0, 2, "Clients seem to be served: 2 addresses were last seen on lb1"},
	} {
		s := viewtest.Status(time.Now())
		if tc.addresses == 2 {
			s.Addresses = append(s.Addresses, view.Address{IP: netip.MustParseAddr("203.0.113.11"), Holder: "lb1"})
		}
		if tc.failing > 0 {
			m := &s.Members[tc.failing-1]
			m.State, m.Reason = view.StateFault, "HAProxy is not running"
			gone := fsm.Check{Known: true, Fault: true, Cause: fsm.CauseGone, Output: "no process"}
			s.EditMember(m.ID).Report.Checks = []fsm.Check{gone}
		}
		for i := range s.Addresses {
			s.Addresses[i].SeenOn = tc.seenOn
			s.NoteUnconfirmed(&s.Addresses[i])
		}
		s.Complete()
		if got := s.Verdict(); got != tc.want {
			t.Errorf("seen on %v, lb%d fails: %q, want %q", tc.seenOn, tc.failing, got, tc.want)
		}
		for _, problem := range s.ListOutageProblems() {
			if problem.MayStand {
				t.Errorf("seen on %v, lb%d fails: the doubt would end an outage", tc.seenOn, tc.failing)
			}
		}
	}
}

func TestNothingChangesWithoutAHolderProgram(t *testing.T) {
	for lacksProgram, want := range map[bool]string{
		true: "Clients are served by lb1", false: "Clients seem to be served: 203.0.113.10 was last seen on lb1",
	} {
		s := withLostHolder(func(s *diagnosis.Facts) { s.Addresses[0].Holder, s.LacksHolderProgram = "lb1", lacksProgram })
		s.UseHints()
		if s.Diagnose(); s.Verdict() != want {
			t.Errorf("%q, want %q", s.Verdict(), want)
		}
	}
}
