package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

// storedReports are reports without Report.State, as stored logs have them.
var storedReports = map[Activity]string{
	Running:    `{"member":"lb1","boot":"b","seq":7,"health":"ok","priority":150}`,
	Stopping:   `{"member":"lb1","boot":"b","seq":7,"health":"ok","priority":150,"claim_fault":"it is shutting down"}`,
	Leaving:    `{"member":"lb1","boot":"b","seq":7,"health":"ok","priority":150,"claim_fault":"it is leaving the cluster"}`,
	Restarting: `{"member":"lb1","boot":"b","seq":7,"health":"ok","priority":150,"claim_fault":"it is being restarted","can_hold":true}`,
}

// TestStoredReportsWithoutState: such a report keeps its meaning, in an entry and in a snapshot.
func TestStoredReportsWithoutState(t *testing.T) {
	for state, stored := range storedReports {
		log := New()
		log.Apply(&raft.Log{Data: []byte(`{"v":1,"member":{"id":"lb1","role":"balancer"}}`)})
		log.Apply(&raft.Log{Data: []byte(`{"v":1,"report":` + stored + `}`)})
		restored := New()
		if err := restored.Restore(io.NopCloser(bytes.NewBufferString(`{"v":1,"state":{"reports":{"lb1":` + stored + `}}}`))); err != nil {
			t.Fatal(err)
		}
		for from, f := range map[string]*FSM{"log": log, "snapshot": restored} {
			r := f.State().Reports["lb1"]
			if r.State != state || r.ClaimFault != "" || r.Seq != 7 {
				t.Errorf("%s: %s became %+v", from, stored, r)
			}
			if r.Stops() != (state == Stopping || state == Leaving) {
				t.Errorf("%s: with %s lb1 gives its addresses away: %v", from, stored, r.Stops())
			}
		}
	}
}

// TestReportRoundTrip: what one member reports is what the others read, also an Activity that they do not know.
func TestReportRoundTrip(t *testing.T) {
	for _, r := range []Report{
		{State: Running, ClaimFault: "the token is refused", CanHold: true},
		{State: Stopping},
		{State: Leaving},
		{State: Restarting, CanHold: true},
		{State: "of a newer release"},
	} {
		b, err := json.Marshal(r)
		var got Report
		if err == nil {
			err = json.Unmarshal(b, &got)
		}
		if err != nil || fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", r) {
			t.Errorf("%s became %+v, want %+v (%v)", b, got, r, err)
		}
	}
}

func TestWorstCheck(t *testing.T) {
	checks := []Check{ // Each is worse than those before it.
		{Name: "warns", Known: true, OK: true, Warn: true},
		{Name: "has lost its positive weight", Known: true},
		{Name: "has a negative weight", Known: true, Weight: -30},
		{Name: "has no servers", Known: true, Weight: -20, Cause: CauseNoBackends},
		{Name: "causes FAULT", Known: true, Fault: true},
	}
	for i, want := range checks {
		if got := (Report{Checks: checks[:i+1]}).WorstCheck(); got.Name != want.Name {
			t.Errorf("%q, want %q", got.Name, want.Name)
		}
	}
}
