package placement

import (
	"maps"
	"net/netip"
	"reflect"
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
	v.expectedBinds = fsm.ExpectedBinds{Checksum: checksum, IsDirect: true}
	byPort := v.collectBinds(checksum)
	for _, port := range slices.Sorted(maps.Keys(byPort)) {
		logged := fsm.ExpectedPort{Port: port}
		if v.Demand.Binds.Checksum == checksum {
			logged = v.Demand.Binds.FindPort(port)
		}
		members := byPort[port]
		available := uniteBinds(members, memberBinds.mayServe)
		expected := v.chooseExpectedBinds(logged, members, available)
		if expected.At.IsZero() {
			continue
		}
		v.expectedBinds.Ports = append(v.expectedBinds.Ports, expected)
		for _, own := range members {
			if lacking := expected.At.Intersect(available).Without(own.Open); !lacking.IsZero() {
				own.member.markPortClosed(own.PortBinds, findFirstAddress(lacking, ips))
			}
		}
	}
}

// memberBinds is what one member has reported about one port.
type memberBinds struct {
	fsm.PortBinds
	member *Candidate // an element of View.Members
}

// isRunning reports whether the member answers, and its HAProxy runs.
func (b memberBinds) isRunning() bool { return b.member.Reachable && !b.member.Report.Service.Dead }

// mayServe reports whether the member runs and is in service. An operator may try anything on a drained one.
func (b memberBinds) mayServe() bool { return b.isRunning() && !b.member.Drained }

// uniteBinds returns the floating IPs at which the port is open on any of the members that match.
func uniteBinds(members []memberBinds, match func(memberBinds) bool) (open fsm.AddressSet) {
	for _, binds := range members {
		if match(binds) {
			open = open.Union(binds.Open)
		}
	}
	return open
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
			byPort[binds.Port] = append(byPort[binds.Port], memberBinds{binds, &v.Members[i]})
		}
	}
	return byPort
}

// chooseExpectedBinds returns the next value of logged, which says where a port has to be open. available has the
// floating IPs at which a balancer in service has that port.
//
// A new bind is expected once all balancers in service have it, so that a deployment may reach the standbys first. It
// is expected at once if it is the port's only one, or if a new balancer brings it along and lacks no other.
func (v *View) chooseExpectedBinds(
	logged fsm.ExpectedPort, members []memberBinds, available fsm.AddressSet,
) fsm.ExpectedPort {
	common := available
	for _, binds := range members {
		if binds.mayServe() {
			common = common.Intersect(binds.Open)
		}
	}
	known := v.dropRetiredBinds(logged.At, members).Union(common)
	if known.Intersect(available).IsZero() {
		known = known.Union(available)
	}
	next := fsm.ExpectedPort{Port: logged.Port, At: known}
	for _, candidate := range v.Members {
		if slices.Contains(logged.Members, candidate.Member.ID) {
			next.Members = append(next.Members, candidate.Member.ID)
		}
	}
	for _, binds := range members {
		if id := binds.member.Member.ID; binds.mayServe() && !slices.Contains(logged.Members, id) {
			next.Members = append(next.Members, id)
			if known.Intersect(available).Without(binds.Open).IsZero() {
				next.At = next.At.Union(binds.Bound)
			}
		}
	}
	slices.Sort(next.Members)
	return next
}

// dropRetiredBinds returns expected without the binds that no running balancer has. While a balancer is away, only a
// deployment retires them: that balancer may be the last one that has a bind which the others have lost.
func (v *View) dropRetiredBinds(expected fsm.AddressSet, members []memberBinds) fsm.AddressSet {
	away := 0
	for _, candidate := range v.Members {
		away += boolToInt(candidate.Member.Role != fsm.RoleWitness)
	}
	isDeploying := false
	for _, binds := range members {
		away -= boolToInt(binds.isRunning())
		isDeploying = isDeploying || (binds.isRunning() && binds.JustClosed)
	}
	if away > 0 && !isDeploying {
		return expected
	}
	return expected.Intersect(uniteBinds(members, memberBinds.isRunning))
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
	return demand, !reflect.DeepEqual(demand.Binds, p.Demand.Binds)
}

// returnsOnlyForBinds reports whether addr has left standby because its backends failed, and would return there only
// for binds that the holder lacks. Clients may not need those binds, and the backends may fail again as soon as they
// get requests.
func returnsOnlyForBinds(addr Address, standby Candidate, compared serviceComparison) bool {
	failure := addr.LastMove.Failure
	if addr.LastMove.From != standby.displayName() || failure == (fsm.Failure{}) || len(compared.restored) == 0 {
		return false
	}
	isPort := func(name string) bool {
		backend, _ := standby.reportedService().FindBackend(name)
		return backend.Port
	}
	return totalSize(compared.restored) == 0 && !slices.ContainsFunc(failure.Names(), isPort)
}

// postponeBinds keeps the binds of returnsOnlyForBinds from moving addr soon after its last move. If there is another
// reason to move, such as the priorities, it returns compared without the binds, so that this reason decides. Otherwise
// it returns the wait.
func (p *placer) postponeBinds(
	addr Address, holder Candidate, target rankedTarget, compared serviceComparison,
) (serviceComparison, wait) {
	why := poorTargetReason(target, partialFailureHoldDown)
	until := addr.LastMove.At.Add(why.Delay)
	if !until.After(p.now) {
		return compared, wait{}
	}
	standby, withoutBinds := target.Candidate, compared
	withoutBinds.restored = nil
	mayPreempt := p.outranksHolder(standby, holder) || holder.yieldsForSoftStatus(standby)
	if mayPreempt || p.assessBenefit(holder, standby, withoutBinds, holder.Excuse.Failure) != noBenefit {
		return withoutBinds, wait{}
	}
	return compared, wait{until, why}
}
