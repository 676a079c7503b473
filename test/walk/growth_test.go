package walk

import (
	"runtime"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// growthFactor is how many times the addresses of the small site the large site has.
	growthFactor = 4
	// The steps depend on Go's scheduler. Work that grows with the square of the addresses takes 16 times as much.
	maxGrowth = 1.5 * growthFactor
)

// work is what the members of a site have done.
type work struct {
	allocations, bytes float64
}

// TestWorkGrowsWithTheAddresses compares what an event costs all members together, on a site with the most addresses
// and on one with a quarter of them. It counts allocations, so it needs no clock, and must not run beside other tests.
func TestWorkGrowsWithTheAddresses(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, event := range map[string]func(*site){
		"HAProxy dies":        func(s *site) { s.lb(1).setFaults(haproxyDies) },
		"the machine is lost": func(s *site) { s.lb(1).powerOff() },
		"a drain":             func(s *site) { s.mustRequest(fsm.RequestDrain, s.lb(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			small := measureMove(t, limits.MaxFloatingIPs/growthFactor, event)
			large := measureMove(t, limits.MaxFloatingIPs, event)
			wantGrowth(t, "the move", small, large, maxGrowth)
		})
	}
}

// measureMove returns the work from event until the move of all addresses to lb2 is over.
func measureMove(t *testing.T, addresses int, event func(*site)) (done work) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in the daemon
	withSite(t, twoAndWitness.withAddresses(addresses), func(s *site) {
		done = measureWork(func() {
			event(s)
			s.advance(4 * time.Second)
		})
		if s.holder() != s.lb(2) || !s.allClientsServed() {
			s.failf("the addresses have not all moved: %s", s.describe())
		}
	})
	return done
}

// measureWork returns what the whole process allocates while do runs.
func measureWork(do func()) work {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return work{float64(after.Mallocs - before.Mallocs), float64(after.TotalAlloc - before.TotalAlloc)}
}

// wantGrowth fails if large is more than limit times small.
func wantGrowth(t *testing.T, what string, small, large work, limit float64) {
	t.Helper()
	allocations, bytes := large.allocations/small.allocations, large.bytes/small.bytes
	t.Logf("%s: %.1f times the allocations (%.0f), and %.1f times the bytes (%.0f)",
		what, allocations, large.allocations, bytes, large.bytes)
	if allocations > limit || bytes > limit {
		t.Errorf("%s: want at most %.1f times", what, limit)
	}
}
