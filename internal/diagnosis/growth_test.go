package diagnosis_test

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
)

// newDrainedHolder returns the facts of a site whose addresses are all on a drained holder, and cannot move.
func newDrainedHolder(addresses int) *diagnosis.Facts {
	s := healthy()
	for len(s.Addresses) < addresses {
		next := s.Addresses[len(s.Addresses)-1]
		next.IP = next.IP.Next()
		s.Addresses = append(s.Addresses, next)
	}
	s.Members[0].State, s.Members[0].Drain, s.Successors = view.StateDrained, &view.Drain{Since: time.Now()}, nil
	s.Complete()
	return s
}

// TestDrainedHolderCostsInProportionToItsAddresses covers the one finding that exists for each address, but has no
// Address. The loop filters the findings at each step, and a follower has these for a moment during an ordinary drain.
func TestDrainedHolderCostsInProportionToItsAddresses(t *testing.T) {
	const factor = 4
	for name, filter := range map[string]func(*diagnosis.Facts) []view.Finding{
		"ShownProblems":       (*diagnosis.Facts).ShownProblems,
		"ListProblemsToAlert": (*diagnosis.Facts).ListProblemsToAlert,
	} {
		countAllocations := func(addresses int) float64 {
			s := newDrainedHolder(addresses)
			if got := len(filter(s)); got != addresses {
				t.Fatalf("%s returns %d findings for %d addresses, want one for each", name, got, addresses)
			}
			return testing.AllocsPerRun(3, func() { filter(s) })
		}
		small, large := countAllocations(limits.MaxFloatingIPs/factor), countAllocations(limits.MaxFloatingIPs)
		if large > factor*small {
			t.Errorf("%s: %.0f allocations, and %.0f with %d times the addresses", name, small, large, factor)
		}
	}
}
