package walk

import (
	"runtime"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/test/testutil"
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
	const (
		factor = 4
		// The steps depend on Go's scheduler. Work that grows with the square of the addresses takes 16 times as much.
		maxGrowth = 1.5 * factor
	)
	for name, event := range map[string]func(*site){
		"HAProxy dies":        func(s *site) { s.lb(1).setFaults(haproxyDies) },
		"the machine is lost": func(s *site) { s.lb(1).powerOff() },
		"a drain":             func(s *site) { s.mustRequest(fsm.RequestDrain, s.lb(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			small := measureMove(t, limits.MaxFloatingIPs/factor, event)
			large := measureMove(t, limits.MaxFloatingIPs, event)
			t.Logf("%+v, and with %d times the addresses %+v", small, factor, large)
			if large.allocations > maxGrowth*small.allocations || large.bytes > maxGrowth*small.bytes {
				t.Errorf("%.1f times the allocations, and %.1f times the bytes; want at most %.1f times",
					large.allocations/small.allocations, large.bytes/small.bytes, maxGrowth)
			}
		})
	}
}

// measureMove returns the work from event until the move of all addresses to lb2 is over.
func measureMove(t *testing.T, addresses int, event func(*site)) (done work) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in the daemon
	withSite(t, twoAndWitness.withAddresses(addresses), func(s *site) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		event(s)
		s.advance(4 * time.Second)
		runtime.ReadMemStats(&after)
		done.allocations, done.bytes = float64(after.Mallocs-before.Mallocs), float64(after.TotalAlloc-before.TotalAlloc)
		if s.holder() != s.lb(2) || !s.allClientsServed() {
			s.failf("the addresses have not all moved: %s", s.describe())
		}
	})
	return done
}
