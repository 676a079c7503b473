package view_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// sendAsJSON returns what another process gets of sent.
func sendAsJSON[T any](t *testing.T, sent T) (got T) {
	t.Helper()
	encoded, err := json.Marshal(sent)
	if err := errors.Join(err, json.Unmarshal(encoded, &got)); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestFindingsReachTheLeaderWithTheirParts(t *testing.T) {
	want := view.NewSharedFinding(view.Disk, "lb2", "the disk of {subject} has %d bytes", 5).Because("full").
		WithOutput("ENOSPC").AddSentence("More").Advise("delete files")
	var c fsm.Contact
	view.AddFindings(&c, []view.Finding{want})
	if got := view.FindingsIn(sendAsJSON(t, c)); !reflect.DeepEqual(got, []view.Finding{want}) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	c.Findings[0].Parts = json.RawMessage(`{"statement": "a\u001b[2Jb"}`)
	if got := view.FindingsIn(c)[0].Fact(); got != "a [2Jb" {
		t.Errorf("a control character: %q", got)
	}
}

func TestTextWithoutPartsIsShownAsItIs(t *testing.T) {
	var fromDaemon view.Status
	var fromMember diagnosis.Facts
	const problems = `{"problems": [
		{"health": "warning", "code": "disk", "member": "lb1", "text": "lb1: full. Very; delete files", "remedy": "delete files"},
		{"health": "warning", "code": "disk", "member": "lb1", "text": "lb1: no inodes"}]}`
	if err := json.Unmarshal([]byte(problems), &fromDaemon); err != nil {
		t.Fatal(err)
	}
	for _, f := range view.FindingsIn(fsm.Contact{Findings: []fsm.Finding{
		{Code: "disk", Member: "lb1", Fact: "lb1: full. Very", Remedy: "delete files"}, {Code: "disk", Member: "lb1", Fact: "lb1: no inodes"},
	}}) {
		fromMember.Warn(f)
	}
	for _, s := range []view.Status{fromDaemon, fromMember.Status} {
		s.Self = "lb1"
		if got, want := fmt.Sprint(s.Notices()), "[lb1: full. Very.\nDelete files. lb1: no inodes.]"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestFindingsReachTheLeader: all parts of a finding survive a probe.
func TestFindingsReachTheLeader(t *testing.T) {
	sent := view.NewFinding(view.AddressMissing, "a; b").Advise("run %s", remedy.Command("c")).About("lb2").At(netip.MustParseAddr("203.0.113.10")).
		WithRepair(view.RepairAddress).WithDetails("d")
	c := fsm.Contact{Name: "lb2"}
	view.AddFindings(&c, []view.Finding{sent})
	if got := view.FindingsIn(c); !reflect.DeepEqual(got, []view.Finding{sent}) {
		t.Errorf("%+v, want %+v", got, sent)
	}
}
