package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

func TestDemandKeepsWhatMatters(t *testing.T) {
	var busy []fsm.Backend
	for i := range maxBusiest {
		busy = append(busy, usedBackend(fmt.Sprint("site", i), 1000))
	}
	full, _ := withReportedBackends(fsm.Demand{}, busy, start)
	for name, tc := range map[string]struct {
		reported fsm.Backend
		after    time.Duration
		has      string
		want     bool
	}{
		"a small backend that works":          {usedBackend("small", 5), 0, "small", false},
		"a small backend that clients miss":   {fsm.Backend{Name: "small", State: fsm.BackendBroken, Used: true, Missed: true}, 0, "small", true},
		"a scanner's two requests":            {fsm.Backend{Name: "junk", State: fsm.BackendBroken, Missed: true}, 0, "junk", false},
		"a new backend that is much busier":   {usedBackend("new", 5000), 0, "new", true},
		"a backend without clients for hours": {fsm.Backend{}, 23 * time.Hour, "site1", true},
		"a backend without clients for a day": {fsm.Backend{}, 24 * time.Hour, "site1", false},
	} {
		inUse := full
		if next, due := withReportedBackends(inUse, []fsm.Backend{tc.reported}, start.Add(tc.after)); due {
			inUse = next
		}
		if _, got := inUse.Find(tc.has); got != tc.want {
			t.Errorf("%s: in the demand: %v", name, got)
		}
	}
}

func usedBackend(name string, size int) fsm.Backend {
	return fsm.Backend{Name: name, State: fsm.BackendWorks, Used: true, Size: size}
}
