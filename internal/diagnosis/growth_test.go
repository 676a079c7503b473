package diagnosis_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
)

// newSite returns the facts of a healthy site with this number of addresses, before Complete.
func newSite(addresses int) *diagnosis.Facts {
	s := healthy()
	for len(s.Addresses) < addresses {
		next := s.Addresses[len(s.Addresses)-1]
		next.IP = next.IP.Next()
		s.Addresses = append(s.Addresses, next)
	}
	return s
}

// newDrainedHolder returns the facts of a site whose addresses are all on a drained holder, and cannot move.
func newDrainedHolder(addresses int) *diagnosis.Facts {
	s := newSite(addresses)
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

// manyFaults are faults that give each address a finding of its own.
var manyFaults = map[string]func(s *diagnosis.Facts, ip *view.Address){
	"a stranger has them": func(_ *diagnosis.Facts, ip *view.Address) { ip.Holder, ip.Instance = "", "999" },
	"the provider fails": func(s *diagnosis.Facts, ip *view.Address) {
		facts := s.EditAddress(ip.IP)
		facts.Error = "no route to " + ip.IP.String()
		facts.ErrorCause = view.ErrorCause{Key: view.CauseOtherError, Text: facts.Error}
	},
	"HAProxy hangs": func(s *diagnosis.Facts, ip *view.Address) { s.EditAddress(ip.IP).Verdict.Stalls = time.Second },
	"clients are missing": func(_ *diagnosis.Facts, ip *view.Address) {
		ip.MissingClients = &view.MissingClients{SeenBy: "lb2"}
	},
	"the holder lacks them, and fails": func(s *diagnosis.Facts, ip *view.Address) {
		failCheck(s, &s.Members[0], fsm.CauseGone)
		f := view.NewSharedFinding(view.AddressMissing, "lb1", "%s is on no interface of {subject}", ip.IP)
		s.Findings = append(s.Findings, f.At(ip.IP))
	},
}

// newSiteWithFault returns the facts of a site whose addresses all have a fault, before Complete.
func newSiteWithFault(addresses int, addFault func(*diagnosis.Facts, *view.Address)) *diagnosis.Facts {
	s := newSite(addresses)
	for i := range s.Addresses {
		addFault(s, &s.Addresses[i])
	}
	return s
}

func TestNoticesCostInProportionToTheAddresses(t *testing.T) {
	const factor = 4
	for name, addFault := range manyFaults {
		countAllocations := func(addresses int) float64 {
			s := newSiteWithFault(addresses, addFault)
			return testing.AllocsPerRun(1, func() {
				clone := s.Clone()
				clone.Complete()
				if notices := clone.Notices(); len(notices) > 2 {
					t.Fatalf("%s: %d notices", name, len(notices))
				}
			})
		}
		small, large := countAllocations(limits.MaxFloatingIPs/factor), countAllocations(limits.MaxFloatingIPs)
		if large > 1.1*factor*small { // Maps and slices grow in steps.
			t.Errorf("%s: %.0f allocations, and %.0f with %d times the addresses", name, small, large, factor)
		}
	}
}

// BenchmarkFaultOfAllAddresses shows work in pairs that allocates nothing: the time for each address must not grow.
func BenchmarkFaultOfAllAddresses(b *testing.B) {
	for name, addFault := range manyFaults {
		for _, addresses := range []int{limits.MaxFloatingIPs / 4, limits.MaxFloatingIPs, 8 * limits.MaxFloatingIPs} {
			b.Run(fmt.Sprintf("%s/%d", name, addresses), func(b *testing.B) {
				s := newSiteWithFault(addresses, addFault)
				for b.Loop() {
					clone := s.Clone()
					clone.Complete()
					clone.Notices()
					clone.ListProblemsToAlert()
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*addresses), "µs/address")
			})
		}
	}
}
