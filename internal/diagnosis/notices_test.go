package diagnosis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestAlikeFindingsAreOneNotice(t *testing.T) {
	var s diagnosis.Facts
	for _, name := range []string{"ann", "lb.ann", "ann-2"} {
		s.Members = append(s.Members, view.Member{ID: name})
		s.Warn(view.NewSharedFinding(view.Unanswered, name, "{subject} [does|do] not answer, and HAProxy on {subject} is planned").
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

// TestWhichFindingsMerge gives the members names that are also words of the text.
func TestWhichFindingsMerge(t *testing.T) {
	fails := func(member, output string) view.Finding {
		return diagnosis.DescribeCheck(member, fsm.Check{Name: "side", Known: true, Output: output})
	}
	reworded := view.NewSharedFinding(view.FailedCheck, "b", "%s is broken on {subject}", "side").Because("fails").WithAdvice(fails("a", "").Advice())
	for name, tc := range map[string]struct {
		first, second view.Finding
		want          []string
	}{
		"names that are words": {fails("a", "a b"), fails("b", "a b"), []string{"The check side fails on a and b: a b."}},
		"markup in an output":  {fails("a", "{subject} [x|y] %s"), fails("b", "{subject} [x|y] %s"), []string{"The check side fails on a and b: {subject} [x|y] %s."}},
		"another wording":      {fails("a", ""), reworded, []string{"The check side fails on a and b."}},
		"another output":       {fails("a", "x"), fails("b", "y"), []string{"The check side fails on a: x.", "The check side fails on b: y."}},
		"another remedy":       {fails("a", ""), fails("b", "").Advise("wait"), []string{"The check side fails on a.", "The check side fails on b."}},
		"another outlook":      {fails("a", ""), fails("b", "").AddSentence("More"), []string{"The check side fails on a.", "The check side fails on b. More."}},
	} {
		var s diagnosis.Facts
		s.Warn(tc.first)
		s.Warn(tc.second)
		var got []string
		for _, n := range sendAsJSON(t, &s).Notices() {
			got = append(got, n.Lines[0].Text)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestDisksThatFailAreWordedForAllMembers(t *testing.T) {
	s := healthy()
	for i := range s.Members {
		m := &s.Members[i]
		facts := s.EditMember(m.ID)
		m.Eligible, m.Reason, facts.ReasonCode = false, m.ID+" cannot take the address", fsm.ReasonClaimFault
		facts.Report.ClaimFault, facts.Report.ClaimCause = "it cannot write", "no space left"
		facts.Report.ClaimCauseKey = string(view.CauseDataDirectory)
	}
	const want = "lb1, lb2 and lb3 cannot take the address: they cannot write to their data directories: no space left."
	if s.Complete(); !strings.Contains(printNotices(s), want) {
		t.Errorf("people read %s", printNotices(s))
	}
}

func TestVerdictLeavesOutLongNames(t *testing.T) {
	s := healthy()
	s.Members[0].ID = strings.Repeat("x", 63)
	*s.EditMember(s.Members[0].ID) = s.OfMember("lb1")
	s.Addresses[0].Holder = s.Members[0].ID
	if s.Complete(); s.Verdict() != "Clients are served" {
		t.Error(s.Verdict())
	}
	failCheck(s, &s.Members[0], fsm.CauseGone)
	if s.Complete(); s.Verdict() != "Clients are not served" {
		t.Error(s.Verdict())
	}
}
