package placement

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// newLargeView returns a View of 9 healthy balancers with 16 floating IPs distributed among them, and no move under way. Each
// balancer has portCount client ports, and probes all ports of the other 8 balancers.
func newLargeView(portCount int) View {
	var ports []uint16
	var backends []fsm.Backend
	for i := range portCount {
		ports = append(ports, uint16(8000+i))
		backends = append(backends, fsm.Backend{Name: fmt.Sprint("port ", 8000+i), Port: true, State: fsm.BackendWorks})
	}
	id := func(i int) string { return fmt.Sprint("lb", i%9, "-0123abcd") }
	public := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 51, 100, byte(i)}) }
	view := View{Self: id(0), Leader: id(0), Spread: true}
	for i := range 9 {
		o := &fsm.Outside{Public: []netip.Addr{public(i)}, Ports: ports}
		for k := range 9 * portCount {
			if other := k / portCount; other != i {
				o.Probes = append(o.Probes, fsm.Probe{Kind: fsm.ProbePublicAddress, Member: id(other), IP: public(other), Port: ports[k%portCount], Result: fsm.ProbeSteady})
			}
		}
		view.Members = append(view.Members, Candidate{
			Member: fsm.Member{ID: id(i), Name: id(i), Address: fmt.Sprintf("10.0.0.%d:7400", i), Role: fsm.RoleBalancer, Priority: 100},
			Report: &fsm.Report{Health: fsm.HealthOK, Priority: 100, Outside: o, Service: &fsm.Service{Backends: backends, SoftWeight: -20}},
			Voter:  true, Reachable: true, CaughtUp: true,
		})
	}
	for i := range 16 {
		ip := netip.AddrFrom4([4]byte{203, 0, 113, byte(i)})
		view.Addresses = append(view.Addresses, Address{IP: ip, Holder: id(i), From: id(i)})
		for _, port := range ports {
			view.Proofs = append(view.Proofs, fsm.Proof{IP: ip, Kind: fsm.ProbePublicAddress, Port: port, Member: id(i)})
		}
	}
	return view
}

// TestWorkForALargeCluster checks that Decide scales. A query about one port must read only one probe result per other member,
// however many ports there are. The backends of two members must be compared only once, however many addresses they hold.
func TestWorkForALargeCluster(t *testing.T) {
	view := newLargeView(16)
	index := newProbeIndex(view)
	for _, candidate := range view.Members {
		if n := len(index.findProbes(candidate.Member.ID, fsm.ProbePublicAddress, 8007, view.Addresses[3].IP)); n != 8 {
			t.Errorf("%d probes of %s are read; want 8", n, candidate.Member.ID)
		}
	}
	countAllocations := func(view View) float64 { return testing.AllocsPerRun(3, func() { Decide(view, start) }) }
	p := newPlacer(view, start)
	place(p)
	p.buildVerdicts()
	if len(p.comparisons) != 9*8 || len(p.unservedSizes) != 9*8 {
		t.Errorf("%d comparisons and %d shortfalls; want one of each for two members", len(p.comparisons), len(p.unservedSizes))
	}
	if one, many := countAllocations(newLargeView(1)), countAllocations(view); many > 4*one {
		t.Errorf("%.0f allocations for 16 ports, and %.0f for one", many, one)
	}
}

func BenchmarkDecide(b *testing.B) {
	for _, ports := range []int{1, 16} {
		view, now := newLargeView(ports), time.Now()
		b.Run(fmt.Sprint(ports, " ports"), func(b *testing.B) {
			for b.Loop() {
				Decide(view, now)
			}
		})
	}
}

// newViewWithBackends returns a View of three balancers, of which the first has all addresses. Clients use all
// backends, and every second one is down on all balancers.
func newViewWithBackends(addresses, backends int) View {
	view := View{Self: "lb1", Leader: "lb1", Local: true}
	var reported []fsm.Backend
	for i := range backends {
		backend := fsm.Backend{Name: fmt.Sprintf("app%04d", i), State: fsm.BackendWorks, Size: 5, Proven: true}
		if i%2 == 1 {
			backend.State, backend.Failing, backend.Missed = fsm.BackendBroken, true, true
		}
		reported = append(reported, backend)
	}
	view.Demand, _ = withReportedBackends(view.Demand, reported, start)
	for i := range 3 {
		id := fmt.Sprint("lb", i+1)
		service := &fsm.Service{Backends: reported, SoftWeight: -20}
		view.Members = append(view.Members, Candidate{
			Member: fsm.Member{ID: id, Name: id, Role: fsm.RoleBalancer, Priority: 100},
			Report: &fsm.Report{Health: fsm.HealthOK, Priority: 100, Service: service},
			Voter:  true, Reachable: true, CaughtUp: true,
		})
	}
	for i := range addresses {
		ip := netip.AddrFrom4([4]byte{203, 0, 113, byte(i)})
		view.Addresses = append(view.Addresses, Address{IP: ip, Holder: "lb1", From: "lb1"})
	}
	return view
}

func BenchmarkDecideForManyAddresses(b *testing.B) {
	for _, backends := range []int{2, 200} {
		view := newViewWithBackends(256, backends)
		b.Run(fmt.Sprint(backends, " backends"), func(b *testing.B) {
			for b.Loop() {
				Decide(view, start)
			}
		})
	}
}

// TestAddressesShareTheWorkForTheBackends: the work must grow with the sum of addresses and backends, not with their product.
func TestAddressesShareTheWorkForTheBackends(t *testing.T) {
	countAllocations := func(backends int) float64 {
		view := newViewWithBackends(256, backends)
		return testing.AllocsPerRun(3, func() { Decide(view, start) })
	}
	if few, many := countAllocations(2), countAllocations(200); many > few+256 {
		t.Errorf("%.0f allocations for 200 backends, and %.0f for two", many, few)
	}
}
