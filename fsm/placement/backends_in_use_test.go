package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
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

// TestDemandAtRest checks that steady traffic on 2,000 backends does not flood the Raft log. The list of backends in use is
// written a few times in the first hour, and once an hour after that.
func TestDemandAtRest(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	random := rand.New(rand.NewPCG(1, 1))
	sizes := make([]float64, 2000)
	var inUse fsm.Demand
	entries := map[int]int{} // the number of Raft log entries in each hour
	const step = 10 * time.Second
	for at := time.Duration(0); at < 4*time.Hour; at += step {
		var reported []fsm.Backend
		for i := range sizes {
			sizes[i] = fsm.DecaySize(sizes[i], step) + float64(random.IntN(20))
			reported = append(reported, usedBackend(fmt.Sprint("site", i), int(sizes[i])))
		}
		slices.SortFunc(reported, func(a, backend fsm.Backend) int { return backend.Size - a.Size })
		if next, due := withReportedBackends(inUse, reported[:80], start.Add(at)); due {
			inUse = next
			entries[int(at.Hours())]++
		}
	}
	if entries[0] > 6 || entries[1] != 1 || entries[3] != 1 || len(inUse.Backends) != maxBusiest {
		t.Errorf("entries by hour: %v, and %d backends", entries, len(inUse.Backends))
	}
}
