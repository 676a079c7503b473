package view_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

func listCodes(found []view.Finding) (codes []view.Code) {
	for _, f := range found {
		codes = append(codes, f.Code)
	}
	return codes
}

// TestRecoverIsNotOfferedAgainstEvidence: lb1 has no leader, and the cloud has the address at a member that does not answer lb1.
func TestRecoverIsNotOfferedAgainstEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		logged        string
		accepts       bool
		health        view.Health
		fact          string
		offersRecover bool
	}{
		"it has taken over, and serves":   {"lb1", true, view.HealthWarning, "lb2 has taken over 203.0.113.10", false},
		"it has taken over, and is gone":  {"lb1", false, view.HealthDegraded, "cannot move", true},
		"it has always held, and serves":  {"lb2", true, view.HealthWarning, "no quorum", false},
		"it has always held, and is gone": {"lb2", false, view.HealthDegraded, "cannot move", true},
	} {
		s := alone()
		s.Addresses[0].Holder, s.Recovery.Text = tc.logged, "  buoy recover"
		s.Complete()
		s.AddLostHolders([]view.LostHolder{{IP: s.Addresses[0].IP, Member: "lb2", Accepts: tc.accepts}})
		s.Diagnose()
		first := s.Problems[0]
		if s.Health != tc.health || !strings.Contains(first.Fact(), tc.fact) || strings.Contains(first.Remedy, "recover") != tc.offersRecover {
			t.Errorf("%s: %s: %s", name, s.Health, first.Text)
		}
	}
}

// TestLostStandbyIsOneFinding: people read one warning, and programs still get both codes.
func TestLostStandbyIsOneFinding(t *testing.T) {
	s := viewtest.Pair(time.Now())
	leaveHolderAlone(&s)
	s.Members[1].Silence = "no answer"
	s.Complete()
	if shown, all := listCodes(s.ShownProblems()), listCodes(s.Problems); !slices.Equal(shown, []view.Code{view.NoLeader}) || !slices.Contains(all, view.Unanswered) {
		t.Errorf("people see %v of %v", shown, all)
	}
	if standby, isLost := s.FindLostVoter(); !isLost || standby.ID != "lb2" {
		t.Errorf("the lost voter: %s, %v", standby.ID, isLost)
	}
}

func TestProblemsAreOrderedByHarm(t *testing.T) {
	var s view.Status
	for _, code := range []view.Code{view.Damped, view.ManyElections, view.UnitDisabled, view.Unanswered, view.Bridged, view.NoServer} {
		s.Warn(view.NewFinding(code, string(code)))
	}
	if got, want := listCodes(s.Problems), []view.Code{view.NoServer, view.Bridged, view.Unanswered, view.UnitDisabled, view.Damped, view.ManyElections}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestRefusedTokenIsShownOnce(t *testing.T) {
	s := healthy()
	for i := range s.Members {
		s.Members[i].Report.ClaimFault, s.Members[i].Report.ClaimRemedy = "401; write a token", "write a token"
	}
	s.Addresses[0].Error, s.Addresses[0].ErrorCause = "401", view.ErrorCause{Key: view.CauseOtherError, Text: "401"}
	s.Complete()
	shown := s.ShownProblems()
	if len(s.Problems) < 3 || len(shown) != 1 || shown[0].Remedy != "on each balancer, write a token" {
		t.Errorf("people see %q of %q", texts(shown), texts(s.Problems))
	}
}

func TestQuotedTextIsNoCommand(t *testing.T) {
	f := view.NewFinding(view.Other, "a fact").Advise("if the API is at %q, run %s", "http://stranger", remedy.Reload)
	if f.Command != "buoy reload" || len(f.Commands) != 1 {
		t.Errorf("%q", f.Commands)
	}
}

func TestMovesAreExplainedOnce(t *testing.T) {
	why := fsm.Reason{Code: fsm.ReasonIneligible, Cause: fsm.ReasonFault, Holder: "lb1", Member: "lb2", Detail: "disk"}
	report := fsm.Report{Checks: []fsm.Check{{Name: "disk", Known: true, Fault: true, Output: "99% full"}}}
	for want, move := range map[string]view.Transition{
		"the check disk failed on lb1: 99% full": {Reason: why.String(), Cause: view.DescribeCause(why, report)},
		// Stored logs have these.
		"lb1 outranks 110>100":                           {Reason: "lb1 outranks 110>100"},
		"HAProxy on lb1 hangs. lb1 is in FAULT: haproxy": {Reason: "lb1 is in FAULT: haproxy", Cause: "HAProxy on lb1 hangs"},
	} {
		if got := move.Explain(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
