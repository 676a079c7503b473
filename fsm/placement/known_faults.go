package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file has the facts about a balancer from which concerns.go makes its list. Only positive evidence counts: a standby that has
// just started, or whose servers have not been checked yet, is not known to fail.

// anyRequest is what messages show in place of a backend's name if a balancer serves nothing at all.
const anyRequest = "any request"

// servesSomeClients reports whether holder serves any clients of addr, as far as is known, so that a move could harm them.
func (p *placer) servesSomeClients(addr Address, holder Candidate) bool {
	if !isEligible(holder) || addr.Reach.CutOff != "" {
		return false
	}
	service := cmp.Or(holder.reportedService(), &fsm.Service{})
	if service.Dead || holder.isStopped() || holder.hasLostAllServers() || p.servesOnlyErrors(holder) {
		return false
	}
	used := p.backendsInUse(service)
	hasNoneOrWorking := func(isPort bool) bool {
		isOfKind := func(backend fsm.Backend) bool { return backend.Port == isPort }
		mayWork := func(backend fsm.Backend) bool {
			servesSome := answersFromBackup(backend) || backend.IsPartlyOpen()
			return isOfKind(backend) && (backend.State != fsm.BackendBroken || servesSome)
		}
		return slices.ContainsFunc(used, mayWork) || !slices.ContainsFunc(used, isOfKind)
	}
	return hasNoneOrWorking(true) && hasNoneOrWorking(false)
}

// isKnownBroken reports whether the clients of a backend or port would get errors on a standby. holder and standby are the reports
// of the two balancers, and atHolder and atStandby the entries for that backend.
func isKnownBroken(holder, standby *fsm.Service, atHolder, atStandby fsm.Backend) bool {
	switch atStandby.State {
	case fsm.BackendAbsent: // Unless the standby has fewer backends, this one has probably been renamed there.
		return standby.BackendCount > 0 && standby.BackendCount < holder.BackendCount
	case fsm.BackendBroken:
		return !answersFromBackup(atStandby)
	case fsm.BackendShut:
		return true
	case fsm.BackendWorks:
		return atStandby.Failing || (atStandby.Weightless && !atHolder.Weightless)
	default:
		return false
	}
}

// withoutDifferences returns broken, the backends and ports that this standby is known not to serve, without those that are a mere
// difference of configuration: a port that is closed while another is open, and a backend that an operator has removed or taken out
// of service while another works. Statistics cannot tell such a mistake from a release, so buoy assumes a release.
func (c Candidate) withoutDifferences(broken []fsm.Backend) []fsm.Backend {
	service := c.reportedService()
	return slices.DeleteFunc(slices.Clone(broken), func(backend fsm.Backend) bool {
		own, _ := service.FindBackend(backend.Name)
		if own.Port {
			isOpen := func(other fsm.Backend) bool {
				return other.Port && (other.State != fsm.BackendBroken || other.IsPartlyOpen())
			}
			return own.Failing && slices.ContainsFunc(service.Backends, isOpen) // An expired certificate does not set Failing.
		}
		isIntended := own.State == fsm.BackendAbsent || own.State == fsm.BackendShut || own.Weightless
		return isIntended && hasWorkingBackend(service) && !c.Report.HasNoServer()
	})
}

// hasWorkingBackend reports whether any backend may serve ordinary clients. A report lists the backends that do not work, but may
// only count a working backend that no client has used yet.
func hasWorkingBackend(service *fsm.Service) bool {
	unlisted := service.BackendCount
	for _, backend := range service.Backends {
		if backend.Port || backend.State == fsm.BackendAbsent {
			continue
		}
		if backend.State == fsm.BackendWorks && !backend.Weightless {
			return true
		}
		unlisted--
	}
	return unlisted > 0
}

// hasLostAllServers reports whether the member's balancer has had no usable server for some seconds.
func (c Candidate) hasLostAllServers() bool {
	return slices.ContainsFunc(c.Report.Checks, func(check fsm.Check) bool { return check.AllServersDown })
}

// isStopped reports whether the member's HAProxy runs, but finds no backend for any request.
func (c Candidate) isStopped() bool {
	service := c.reportedService()
	return service != nil && service.Stopped && !service.Overdue
}

// newReason returns a Reason about this member.
func (c Candidate) newReason(code fsm.Code) fsm.Reason {
	return fsm.Reason{Code: code, Member: c.displayName()}
}

// describeLack returns the Reason that this member cannot serve what, which is part of a sentence.
func (c Candidate) describeLack(what string) fsm.Reason {
	return fsm.Reason{Code: fsm.ReasonLacks, Member: c.displayName(), Detail: what}
}

// describeBackends returns the names of backends and ports that this member cannot serve, as part of a sentence.
func (c Candidate) describeBackends(backends []fsm.Backend) string {
	names := backendNames(backends)
	if c.hasOnlyCertificateFault() && slices.Equal(names, []string{fsm.HTTPSPort}) {
		return fsm.HTTPSPort + " with a valid certificate"
	}
	return fsm.ListBackends(names)
}
