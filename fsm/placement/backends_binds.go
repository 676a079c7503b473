package placement

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// A balancer sees at which floating IPs it listens, but not whether it ought to listen at the others. This file finds
// that out by comparing the balancers.

// compareBinds sets expectedBinds, and marks a port as closed in the report of each member that lacks it at a floating
// IP where another running balancer has it. The ordinary rules for ports then cover these binds too.
func (v *View) compareBinds() {
	v.expectedBinds = v.Demand.Binds
	isDirect := func(candidate Candidate) bool {
		service := candidate.reportedService()
		return service != nil && service.Binds.IsDirect
	}
	if !v.Demand.Binds.IsDirect && !slices.ContainsFunc(v.Members, isDirect) {
		return
	}
	ips := make([]netip.Addr, len(v.Addresses))
	for i, addr := range v.Addresses {
		ips[i] = addr.IP
	}
	ips, checksum := fsm.SortAddresses(ips)
	v.expectedBinds = fsm.Binds{Checksum: checksum, IsDirect: true}
	byPort := v.collectBinds(checksum)
	for _, port := range slices.Sorted(maps.Keys(byPort)) {
		var logged fsm.PortBinds
		if v.Demand.Binds.Checksum == checksum {
			logged, _ = v.Demand.Binds.FindPort(port)
		}
		expected, available := chooseExpectedBinds(logged.Open, byPort[port])
		if expected.IsZero() {
			continue
		}
		v.expectedBinds.Ports = append(v.expectedBinds.Ports, fsm.PortBinds{Port: port, Open: expected})
		for _, own := range byPort[port] {
			if lacking := expected.Intersect(available).Without(own.Open); !lacking.IsZero() {
				v.Members[own.member].markPortClosed(own.PortBinds, findFirstAddress(lacking, ips))
			}
		}
	}
}

// memberBinds is what one member has reported about one port.
type memberBinds struct {
	fsm.PortBinds
	member    int  // the index in View.Members
	isRunning bool // the member answers, and its HAProxy runs
}

// collectBinds returns the members' binds by port. It leaves out a member that has other floating IPs, as it has while
// an operator adds one.
func (v *View) collectBinds(checksum uint32) map[uint16][]memberBinds {
	byPort := map[uint16][]memberBinds{}
	for i, candidate := range v.Members {
		service := candidate.reportedService()
		if service == nil || service.Binds.Checksum != checksum {
			continue
		}
		for _, binds := range service.Binds.Ports {
			byPort[binds.Port] = append(byPort[binds.Port], memberBinds{binds, i, candidate.Reachable && !service.Dead})
		}
	}
	return byPort
}

// chooseExpectedBinds returns the floating IPs at which a port has to be open, and those at which some running balancer
// has it. logged is the previous value of expected.
//
// A new bind is expected once all running balancers have it, so that a deployment may reach the standbys first. It is
// expected at once if a balancer has started with it and lacks no other, or if it is the port's first one. A bind is
// retired when no balancer has it any more.
func chooseExpectedBinds(logged fsm.AddressSet, members []memberBinds) (expected, available fsm.AddressSet) {
	var reported fsm.AddressSet
	for _, member := range members {
		reported = reported.Union(member.Open)
		if member.isRunning {
			available = available.Union(member.Open)
		}
	}
	common := available
	for _, member := range members {
		if member.isRunning {
			common = common.Intersect(member.Open)
		}
	}
	known := logged.Intersect(reported).Union(common)
	if known.Intersect(available).IsZero() {
		return known.Union(available), available
	}
	expected = known
	for _, member := range members {
		if member.isRunning && known.Intersect(available).Without(member.Open).IsZero() {
			expected = expected.Union(member.Initial)
		}
	}
	return expected, available
}

// findFirstAddress returns the first address of a set. sorted is the result of fsm.SortAddresses.
func findFirstAddress(set fsm.AddressSet, sorted []netip.Addr) netip.Addr {
	for i, ip := range sorted {
		if set.Has(i) {
			return ip
		}
	}
	return netip.Addr{}
}

// markPortClosed gives the member a copy of its report in which a port is closed, because it lacks the bind at the
// floating IP closedAt.
func (c *Candidate) markPortClosed(own fsm.PortBinds, closedAt netip.Addr) {
	port := fsm.Backend{Name: fsm.PortName(own.Port), Port: true, State: fsm.BackendUnknown, Proven: true}
	if !own.JustClosed {
		port.State, port.Missed, port.Failing = fsm.BackendBroken, true, true
	}
	if !own.Open.IsZero() {
		port.ClosedAt = closedAt
	}
	report, service := *c.Report, *c.Report.Service // The caller owns the report.
	service.Backends = slices.Clone(service.Backends)
	switch i := slices.IndexFunc(service.Backends, func(b fsm.Backend) bool { return b.Name == port.Name }); {
	case i < 0:
		service.Backends = append(service.Backends, port)
	case service.Backends[i].State == fsm.BackendWorks:
		service.Backends[i] = port
	default:
		return // The member has found by itself that the port is closed.
	}
	report.Service, c.Report = &service, &report
}

// withExpectedBinds returns demand with the binds that all balancers need, and whether they differ from those in the
// Raft log.
func (p *placer) withExpectedBinds(demand fsm.Demand) (next fsm.Demand, changed bool) {
	demand.Binds = p.expectedBinds
	logged := p.Demand.Binds
	return demand, demand.Binds.Checksum != logged.Checksum || !slices.Equal(demand.Binds.Ports, logged.Ports)
}
