//go:build full

package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestDemandAtRest checks that steady traffic on 2,000 backends does not flood the Raft log. The list of backends in use is
// written a few times in the first hour, and once an hour after that.
func TestDemandAtRest(t *testing.T) {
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
