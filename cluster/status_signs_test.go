package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// TestWaitForSystemdCountsOnce: when the holder gives up waiting for its balancer, its report counts that wait too.
func TestWaitForSystemdCountsOnce(t *testing.T) {
	l, began := &loop{}, time.Now()
	report := &fsm.Report{Health: fsm.HealthFault, Returning: true, Detect: 100 * time.Millisecond}
	d := placement.Decision{Verdicts: []placement.Verdict{{Holder: "lb1"}}}
	d.Members, d.Addresses = []placement.Candidate{{Member: fsm.Member{ID: "lb1"}, Report: report}}, []placement.Address{{}}
	l.noteSigns(d, began)
	report.Returning, report.Detect = false, 2*time.Second
	now := began.Add(2 * time.Second)
	l.noteSigns(d, now)
	if got, want := l.measureDetection("lb1", *report, fsm.Reason{Code: fsm.ReasonFault}, now), 2100*time.Millisecond; got != want {
		t.Errorf("%v, want %v", got, want)
	}
}
