package events

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestFaultRecordIsSmall(t *testing.T) {
	r, now := NewFaultRecord(nil), time.Now()
	update := func(found []view.Finding, now time.Time) {
		var current []view.Fault
		for _, f := range found {
			current = append(current, view.NewFault(f, "lb1", now))
		}
		r.update(current, func(view.Fault) bool { return true }, now)
	}
	crash := []view.Finding{view.NewFinding(view.FailedCheck, "HAProxy is not running on lb1").About("lb1")}
	for range 10 { // A fault that flaps is one fault.
		update(crash, now)
		update(nil, now.Add(time.Second))
		now = now.Add(2 * time.Second)
	}
	if got := r.List(); len(got) != 1 || got[0].FormatLength() != "19s" {
		t.Fatalf("%+v", got)
	}
	<-r.Changed()
	if update(nil, now); len(r.Changed()) > 0 {
		t.Error("the record changes at rest")
	}
	for i := range 3 * view.MaxFaults {
		update([]view.Finding{view.NewFinding(view.Unanswered, "lost").About(fmt.Sprint("lb", i))}, now.Add(time.Duration(i)*time.Second))
	}
	if got := r.List(); len(got) != view.MaxFaults || got[len(got)-1].Until != nil {
		t.Errorf("%d faults, the last: %+v", len(got), got[len(got)-1])
	}
}

// TestLossOfQuorumBeginsAtTheLastContact: a fault is dated back only if this node has seen the leader go.
func TestLossOfQuorumBeginsAtTheLastContact(t *testing.T) {
	for name, tc := range map[string]struct {
		silenceMS *int64
		inquiries int
		want      time.Duration
	}{
		"the first inquiry finds it":       {new(int64(5000)), 1, 5 * time.Second},
		"a later inquiry finds it":         {new(int64(15000)), 2, 0},
		"this node has never had a leader": {nil, 1, 0},
		"this node was frozen for an hour": {new(time.Hour.Milliseconds()), 1, 0},
	} {
		record, now := NewFaultRecord(nil), time.Now()
		for range tc.inquiries {
			record.storeInquiry(&diagnosis.Facts{Raft: view.Raft{LastContactMS: tc.silenceMS}}, now)
		}
		fault := record.newFault(view.NewFinding(view.NoLeader, "lb1 does not answer").About("lb1"), "lb3", now)
		if got := now.Sub(fault.At); got != tc.want || (fault.NoticedAt != nil) != (tc.want > 0) {
			t.Errorf("%s: the fault began %v ago and was noticed at %v, want %v", name, got, fault.NoticedAt, tc.want)
		}
	}
}
