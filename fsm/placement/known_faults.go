package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file decides whether a standby is known to fail most clients. Only positive evidence counts: a standby that has just
// started, or whose servers have not been checked yet, is not known to fail.

// anyRequest is what messages show in place of a backend's name if a balancer serves nothing at all.
const anyRequest = "any request"

// findKnownFault returns why standby, an eligible member, is known to fail most of the clients of addr that holder serves. A fault
// that the holder has too does not count.
func (p *placer) findKnownFault(addr Address, holder, standby Candidate) (why fsm.Reason, found bool) {
	if p.countUnreachable(addr, standby) > 0 {
		return p.describeUnreachable(addr, standby), true
	}
	why = fsm.Reason{Code: fsm.ReasonLacks, Member: standby.displayName()}
	switch compared := p.compareService(holder, standby); {
	case standby.routesNoRequest(holder):
		why.Detail = anyRequest
	case standby.hasLostAllServers():
		why.CheckCause = fsm.CauseNoBackends
	case compared.losesMostClients() && !compared.isStandbyBetter():
		why.Detail = standby.describeBackends(compared.broken)
	case p.servesOnlyErrors(standby):
		why.Detail = ownRequestName
	case p.wasRecentlyUnanswered(addr, standby):
		why.Code = fsm.ReasonWasSilent
	default:
		return fsm.Reason{}, false
	}
	return why, true
}

// servesSomeClients reports whether holder serves any clients of addr, as far as is known, so that a move could harm them.
func (p *placer) servesSomeClients(addr Address, holder Candidate) bool {
	if !isEligible(holder) || addr.Reach.CutOff != "" {
		return false
	}
	service := cmp.Or(holder.reportedService(), &fsm.Service{})
	if service.Dead || holder.isStopped() || holder.hasLostAllServers() || p.servesOnlyErrors(holder) {
		return false
	}
	var ports, backends []fsm.Backend
	for _, backend := range p.backendsInUse(service) {
		if backend.Port {
			ports = append(ports, backend)
		} else {
			backends = append(backends, backend)
		}
	}
	mayWork := func(backend fsm.Backend) bool {
		return backend.State != fsm.BackendBroken || answersFromBackup(backend)
	}
	hasAny := func(list []fsm.Backend) bool { return len(list) == 0 || slices.ContainsFunc(list, mayWork) }
	return hasAny(ports) && hasAny(backends)
}

// isStillBeingChecked reports whether it is too early to tell if standby would serve most of the clients that holder serves. That
// is so for a few seconds after its HAProxy has started, and after its servers or ports have gone down or come up.
func (p *placer) isStillBeingChecked(holder, standby Candidate) bool {
	compared := p.compareService(holder, standby)
	return 2*compared.uncheckedSize > compared.servedSize || (standby.Report.HasNoServer() && !holder.Report.HasNoServer())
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

// hasLostAllServers reports whether the member's balancer has had no usable server for some seconds.
func (c Candidate) hasLostAllServers() bool {
	return slices.ContainsFunc(c.Report.Checks, func(check fsm.Check) bool { return check.AllServersDown })
}

// routesNoRequest reports whether this standby's HAProxy passes no request to a server: it is dead, finds no backend, or has no
// servers. The last does not count if holder has none either, as on a site that only redirects.
func (c Candidate) routesNoRequest(holder Candidate) bool {
	atHolder, atStandby := cmp.Or(holder.reportedService(), &fsm.Service{}), cmp.Or(c.reportedService(), &fsm.Service{})
	return atStandby.Dead || c.isStopped() || (atStandby.Empty && !atHolder.Empty)
}

// isStopped reports whether the member's HAProxy runs, but finds no backend for any request.
func (c Candidate) isStopped() bool {
	service := c.reportedService()
	return service != nil && service.Stopped && !service.Overdue
}

// wasRecentlyUnanswered reports whether addr has left standby within recentSymptomWindow because it did not answer there.
func (p *placer) wasRecentlyUnanswered(addr Address, standby Candidate) bool {
	return p.now.Sub(addr.SilentAt[standby.displayName()]) < recentSymptomWindow
}

// describeBackends returns the names of backends and ports that this member cannot serve, as part of a sentence.
func (c Candidate) describeBackends(backends []fsm.Backend) string {
	names := backendNames(backends)
	if c.hasOnlyCertificateFault() && slices.Equal(names, []string{fsm.HTTPSPort}) {
		return fsm.HTTPSPort + " with a valid certificate"
	}
	return fsm.ListBackends(names)
}
