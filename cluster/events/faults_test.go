package events

import (
	"fmt"
	"testing"
	"time"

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

func TestRestartsPushNoFaultOut(t *testing.T) {
	now := time.Now()
	newFault := func(member string) []view.Fault {
		return []view.Fault{view.NewFault(view.NewFinding(view.FailedCheck, "fails").About(member), "lb1", now)}
	}
	stored := view.EndRecords(newFault("lb2"), now)
	for range 2 * view.MaxFaults {
		now = now.Add(time.Hour)
		stored = view.AddGap(stored, "lb1", now.Add(-time.Second), now)
	}
	record := NewFaultRecord(stored)
	record.update(newFault("lb3"), func(view.Fault) bool { return true }, now)
	if got := record.List(); got[0].Member != "lb2" || len(got) > view.MaxFaults {
		t.Errorf("%d records, the first: %+v", len(got), got[0])
	}
}
