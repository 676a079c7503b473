package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// reportedService returns the member's last report on its HAProxy and backends, or nil if there is no such report.
func (c Candidate) reportedService() *fsm.Service {
	if c.Report == nil {
		return nil
	}
	return c.Report.Service
}

// backendsInUse returns the backends and ports that clients use, each in the state that service (the holder's report) gives it.
// The Size of each entry measures its traffic, and is at least 1. HAProxy does not count traffic by port, so a port gets the size
// of all backends together. The result is cached.
func (p *placer) backendsInUse(service *fsm.Service) []fsm.Backend {
	compute := func(holder, _ *fsm.Service) []fsm.Backend { return p.computeBackendsInUse(holder) }
	return memoize(p.usedBackends, servicePair{holder: service}, compute)
}

func (p *placer) computeBackendsInUse(service *fsm.Service) (used []fsm.Backend) {
	for _, usage := range p.Demand.Backends {
		backend, _ := service.FindBackend(usage.Name)
		backend.Size = max(backend.Size, usage.Size, 1)
		used = append(used, backend)
	}
	total := 1 + totalSize(used)
	for _, listed := range service.Backends {
		if listed.Port {
			backend, _ := service.FindBackend(listed.Name)
			backend.Size = total
			used = append(used, backend)
		}
	}
	if p.certificatesDiffer && !slices.ContainsFunc(used, isHTTPSPort) {
		// Some balancer's TLS certificate is worse than another's, so count port 443 as in use even if there is no holder or the
		// holder lists no ports. A failover then still prefers a standby with a valid certificate.
		used = append(used, fsm.Backend{Name: fsm.HTTPSPort, Port: true, State: fsm.BackendWorks, Size: total})
	}
	return used
}

// failsForClients reports whether backend is down on the holder that reported service, and clients are affected. A backend that
// is absent from the configuration is assumed to have been renamed or retired on purpose, unless HAProxy finds no backend for any
// request.
func failsForClients(service *fsm.Service, backend fsm.Backend) bool {
	return (backend.State == fsm.BackendBroken && backend.Missed) || (backend.State == fsm.BackendAbsent && service.Stopped)
}

// shouldServe reports whether the balancer that reported service is meant to serve backend. It is not if an operator has put the
// backend's servers into maintenance, or has removed the backend from a configuration that otherwise works.
func shouldServe(service *fsm.Service, backend fsm.Backend) bool {
	return backend.State != fsm.BackendShut && (backend.State != fsm.BackendAbsent || service.Stopped)
}

// canServe reports whether the balancer that reported service would certainly serve the clients of backend. atHolder is the state
// of the same backend on the holder. Servers of weight 0 get no ordinary traffic, so a backend that has only such servers
// qualifies only if the holder has only such servers too.
func canServe(service *fsm.Service, backend, atHolder fsm.Backend) bool {
	works := backend.State == fsm.BackendWorks && !backend.Failing
	hasUsableWeight := !backend.Weightless || atHolder.Weightless
	return works && hasUsableWeight && !service.Dead && !service.Stopped
}

// answersFromBackup reports whether the backend's main servers are down and its `backup` servers answer instead. It is false if
// all requests to the backend fail nevertheless.
func answersFromBackup(backend fsm.Backend) bool {
	return backend.State == fsm.BackendBroken && backend.Backup && !backend.Failing
}

// serviceComparison describes which backends and ports the clients would win and lose if the address moved from the holder to one
// standby. An unknown state favors staying: such a backend is assumed to work on the holder, and not to work on the standby.
type serviceComparison struct {
	failing  []fsm.Backend // backends that are down on the holder while clients request them
	restored []fsm.Backend // backends that are down on the holder and work on the standby
	missing  []fsm.Backend // backends that work on the holder but not on the standby
	// observed lists the backends in which the holder's HAProxy has recently marked a server down because client requests failed
	// (HAProxy's `observe` option).
	observed []fsm.Backend
	// servedSize is the total traffic (Backend.Size) of the backends that the holder still serves.
	servedSize int
	// broken lists those of the missing backends on which clients are known to get errors on the standby.
	broken []fsm.Backend
	// uncheckedSize is the total traffic of the missing backends whose state on the standby is not known yet.
	uncheckedSize int
	// isHolderDead is true if the holder's HAProxy has exited or hangs. The backends are not compared in that case.
	isHolderDead bool
	// replacesDeadHAProxy is true if the holder's HAProxy has exited or hangs, and the standby reports no such fault.
	replacesDeadHAProxy bool
}

// compareService compares the backends and ports of standby with those of holder. Only HAProxy reports backends. A holder that
// runs another load balancer is assumed to serve all backends. A standby that runs another load balancer is neither better nor
// worse than the holder, unless the holder's HAProxy is dead.
func (p *placer) compareService(holder, standby Candidate) serviceComparison {
	compared := memoize(p.comparisons, servicePair{holder.reportedService(), standby.reportedService()}, p.computeComparison)
	if holder.hasOnlyCertificateFault() && standby.Report.Certificate() != fsm.CertificateValid {
		// The holder's TLS certificate has expired, but that is a reason to move only if the standby's is known to be valid. A
		// standby that reports no certificate, or has not checked it yet, may have an expired one too.
		compared = compared.ignoringFailure(fsm.Failure{Backends: fsm.HTTPSPort})
	}
	return compared
}

// remember returns the result in cache for key. If there is none yet, it calls compute and stores the result.
func remember[K comparable, T any](cache map[K]T, key K, compute func() T) T {
	result, found := cache[key]
	if !found {
		result = compute()
		cache[key] = result
	}
	return result
}

// memoize returns the cached result for pair. If there is none yet, it calls compute and stores the result in cache.
func memoize[T any](cache map[servicePair]T, pair servicePair, compute func(holder, standby *fsm.Service) T) T {
	return remember(cache, pair, func() T { return compute(pair.holder, pair.standby) })
}

// computeComparison does the uncached part of compareService: it compares two reports backend by backend. Either may be nil.
func (p *placer) computeComparison(holder, standby *fsm.Service) serviceComparison {
	if holder != nil && holder.Dead {
		return serviceComparison{isHolderDead: true, replacesDeadHAProxy: standby == nil || !standby.Dead}
	}
	isComparable := standby != nil
	holder, standby = cmp.Or(holder, &fsm.Service{}), cmp.Or(standby, &fsm.Service{})
	var result serviceComparison
	for _, backend := range p.backendsInUse(holder) {
		atStandby, listed := standby.FindBackend(backend.Name)
		if atStandby.IsPartlyOpen() && !backend.IsPartlyOpen() && failsForClients(holder, backend) {
			// The port fails at all floating IPs on the holder, and only at some on the standby.
			atStandby.State, atStandby.Failing = fsm.BackendWorks, false
		} else if backend.IsPartlyOpen() || atStandby.IsPartlyOpen() {
			// Nobody knows whether clients use the missing bind, so any backend whose requests fail outweighs it.
			backend.Size = 0
		}
		served := backend.State == fsm.BackendWorks || backend.State == fsm.BackendUnknown || answersFromBackup(backend)
		if served && !backend.Port {
			result.servedSize += backend.Size
		}
		if failsForClients(holder, backend) {
			result.failing = append(result.failing, backend)
		}
		if backend.Observed {
			result.observed = append(result.observed, backend)
		}
		switch {
		case !isComparable:
		case backend.Port && !listed: // The standby listens on other ports, so this port cannot be compared.
		case canServe(standby, atStandby, backend) && failsForClients(holder, backend):
			result.restored = append(result.restored, backend)
		case answersFromBackup(backend) && atStandby.Backup:
			// Both balancers are down to their backup servers, so a move would change nothing for this backend.
		case served && !canServe(standby, atStandby, backend):
			result.missing = append(result.missing, backend)
			if isKnownBroken(holder, standby, backend, atStandby) {
				result.broken = append(result.broken, backend)
			} else if atStandby.State == fsm.BackendUnknown && backend.State == fsm.BackendWorks {
				result.uncheckedSize += backend.Size
			}
		}
	}
	return result.withoutUselessPorts(standby)
}

// withoutUselessPorts returns the comparison without the ports of a balancer on which no backend works. Such ports serve nobody, so
// a move can neither win nor lose them.
func (c serviceComparison) withoutUselessPorts(standby *fsm.Service) serviceComparison {
	sizeWithoutPorts := func(backends []fsm.Backend) int {
		return totalSize(slices.DeleteFunc(slices.Clone(backends), func(backend fsm.Backend) bool { return backend.Port }))
	}
	servedByStandby := c.servedSize - sizeWithoutPorts(c.missing) + sizeWithoutPorts(c.restored)
	hasOpenPort := slices.ContainsFunc(standby.Backends, func(backend fsm.Backend) bool {
		return backend.Port && (!backend.Failing || backend.IsPartlyOpen())
	})
	switch {
	case c.servedSize == 0 && servedByStandby > 0 && hasOpenPort:
		c.missing, c.broken, c.uncheckedSize = nil, nil, 0
	case c.servedSize > 0 && servedByStandby == 0:
		c.restored = nil
	}
	return c
}

// isStandbyBetter reports whether the standby would serve clients better than the holder. That is the case if only the holder's
// HAProxy is dead, or if the standby serves a backend that is down on the holder, and the move would lose less than half as much
// traffic on other backends as it wins back.
func (c serviceComparison) isStandbyBetter() bool {
	losesOnlyBinds := totalSize(c.missing) == 0 && totalSize(c.restored) > 0
	outweighsLoss := len(c.missing) == 0 || losesOnlyBinds || 2*totalSize(c.missing) < c.restoredSize()
	return c.replacesDeadHAProxy || (len(c.restored) > 0 && outweighsLoss)
}

// isMostOf reports whether the backends have more than half of the traffic size.
func isMostOf(backends []fsm.Backend, size int) bool { return 2*totalSize(backends) > size }

// restoredSize returns the traffic of the backends that are down on the holder and work on the standby. It omits backends whose
// clients still get answers from the holder's backup servers.
func (c serviceComparison) restoredSize() int {
	return totalSize(slices.DeleteFunc(slices.Clone(c.restored), answersFromBackup))
}

func totalSize(backends []fsm.Backend) (size int) {
	for _, backend := range backends {
		size += backend.Size
	}
	return size
}

// ignoringFailure returns a copy of the comparison in which the backends named in failure no longer count in the standby's favor.
func (c serviceComparison) ignoringFailure(failure fsm.Failure) serviceComparison {
	isIgnored := func(backend fsm.Backend) bool { return includesBackend(failure, backend.Name) }
	c.restored = slices.DeleteFunc(slices.Clone(c.restored), isIgnored)
	return c
}

// unservedBackends describes the backends and ports that clients use, and that one member could not serve.
type unservedBackends struct {
	backends []fsm.Backend
	// size is their total traffic (Backend.Size), and usedSize that of all backends in use.
	size, usedSize int
	// broken lists those of them on which clients are known to get errors.
	broken []fsm.Backend
	// lost names those of them that work on the holder, or did until its HAProxy died, and whose state on the member is known.
	lost []string
	// isUnchecked is true if the state of all these backends is merely unknown. isUnlisted is true if that is because the member's
	// up-to-date report mentions none of them.
	isUnchecked, isUnlisted bool
}

// findUnserved returns the backends and ports in use that candidate could not serve. It omits backends that the holder has put into
// maintenance or removed. The result is empty if candidate reports no backends, or if its HAProxy is dead.
func (p *placer) findUnserved(holder, candidate Candidate) unservedBackends {
	return memoize(p.unservedSizes, servicePair{holder.reportedService(), candidate.reportedService()}, p.computeUnserved)
}

func (p *placer) computeUnserved(holder, standby *fsm.Service) unservedBackends {
	if standby == nil || standby.Dead {
		return unservedBackends{}
	}
	holder = cmp.Or(holder, &fsm.Service{})
	result := unservedBackends{isUnchecked: true, isUnlisted: !standby.Overdue}
	for _, backend := range p.backendsInUse(holder) {
		atStandby, listed := standby.FindBackend(backend.Name)
		if !shouldServe(holder, backend) || (backend.Port && !listed) {
			continue
		}
		if !backend.Port {
			result.usedSize += backend.Size
		}
		if canServe(standby, atStandby, backend) {
			continue
		}
		result.backends = append(result.backends, backend)
		result.isUnchecked = result.isUnchecked && atStandby.State == fsm.BackendUnknown
		result.isUnlisted = result.isUnlisted && !listed
		if isKnownBroken(holder, standby, backend, atStandby) {
			result.broken = append(result.broken, backend)
		}
		if backend.State == fsm.BackendWorks && atStandby.State != fsm.BackendUnknown {
			result.lost = append(result.lost, backend.Name)
		}
	}
	result.size = totalSize(result.backends)
	return result
}
