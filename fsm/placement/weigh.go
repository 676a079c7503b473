package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// reportedService returns what c has reported about its HAProxy, or nil if it has reported nothing.
func (c Candidate) reportedService() *fsm.Service {
	if c.Report == nil {
		return nil
	}
	return c.Report.Service
}

// backendsInDemand returns the ports and backends that clients use, in the state that they have at a holder with the Service
// s. Each has a size of at least 1. HAProxy does not count by port, so a port is as large as all backends together.
func (p *placer) backendsInDemand(s *fsm.Service) []fsm.Backend {
	return remember(p.inDemand, servicePair{here: s}, func(s, _ *fsm.Service) []fsm.Backend { return p.listBackendsInDemand(s) })
}

func (p *placer) listBackendsInDemand(s *fsm.Service) (used []fsm.Backend) {
	for _, u := range p.Demand.Backends {
		b, _ := s.FindBackend(u.Name)
		b.Size = max(b.Size, u.Size, 1)
		used = append(used, b)
	}
	total := 1 + totalSize(used)
	for _, listed := range s.Backends {
		if listed.Port {
			b, _ := s.FindBackend(listed.Name)
			b.Size = total
			used = append(used, b)
		}
	}
	if p.certificatesDiffer && !slices.ContainsFunc(used, isHTTPSPort) {
		// The targets of a failover are compared by their certificates even if there is no holder, or it lists no ports.
		used = append(used, fsm.Backend{Name: fsm.HTTPSPort, Port: true, State: fsm.BackendWorks, Size: total})
	}
	return used
}

// isMissedByClients reports whether the clients of a holder with the Service s miss b. An absent backend counts as renamed
// or retired, and so as not missed, unless HAProxy finds no backend for any request.
func isMissedByClients(s *fsm.Service, b fsm.Backend) bool {
	return (b.State == fsm.BackendBroken && b.Missed) || (b.State == fsm.BackendAbsent && s.Stopped)
}

// shouldServe reports whether a holder with the Service s is meant to serve b: it has neither shut nor retired b.
func shouldServe(s *fsm.Service, b fsm.Backend) bool {
	return b.State != fsm.BackendShut && (b.State != fsm.BackendAbsent || s.Stopped)
}

// canServe reports whether a standby with the Service s would certainly serve the clients of b. atHolder is the same backend at the
// holder. Servers of weight 0 count only if they are enough there too.
func canServe(s *fsm.Service, b, atHolder fsm.Backend) bool {
	return b.State == fsm.BackendWorks && !b.Failing && !s.Dead && !s.Stopped && (!b.Weightless || atHolder.Weightless)
}

// answersFromBackup reports whether backup servers answer in place of the regular servers, without errors as far as is known.
func answersFromBackup(b fsm.Backend) bool {
	return b.State == fsm.BackendBroken && b.Backup && !b.Failing
}

// serviceComparison says what a move from the holder to one standby would change for the clients. A backend in an unknown
// state counts as served on the holder, and as lacking on the standby.
type serviceComparison struct {
	lost     []fsm.Backend // clients miss these backends on the holder
	restored []fsm.Backend // the lost backends that the standby serves
	lacking  []fsm.Backend // the holder serves these backends, and the standby does not
	observed []fsm.Backend // failed requests have recently made HAProxy on the holder take out a server of these backends
	// servedSize is the total size of the backends that the holder serves.
	servedSize int
	// isHolderDead says that the holder's HAProxy is dead, and revives that the standby's balancer is not.
	isHolderDead, revives bool
}

// compareService compares the standby c with the holder. A holder that is no HAProxy counts as serving
// everything, and such a standby neither restores nor lacks anything.
func (p *placer) compareService(holder, c Candidate) serviceComparison {
	compared := remember(p.comparisons, servicePair{holder.reportedService(), c.reportedService()}, p.computeComparison)
	if holder.lacksOnlyCertificate() && c.Report.Certificate() != fsm.CertificateValid {
		// The standby's certificate may have expired too. An older release would not say so.
		compared = compared.ignoringFailure(fsm.Failure{Backends: fsm.HTTPSPort})
	}
	if c.Report.Certificate() == fsm.CertificateDoubtful && compared.servedSize == 0 && len(compared.restored) > 0 {
		// The holder serves nobody, so a standby that may have a valid certificate is worth a try.
		compared.lacking = slices.DeleteFunc(slices.Clone(compared.lacking), isHTTPSPort)
	}
	return compared
}

// remember returns what compute returns for a pair, and calls it only if known lacks the result.
func remember[T any](known map[servicePair]T, pair servicePair, compute func(here, there *fsm.Service) T) T {
	result, found := known[pair]
	if !found {
		result = compute(pair.here, pair.there)
		known[pair] = result
	}
	return result
}

func (p *placer) computeComparison(here, there *fsm.Service) serviceComparison {
	if here != nil && here.Dead {
		return serviceComparison{isHolderDead: true, revives: there == nil || !there.Dead}
	}
	isComparable := there != nil
	here, there = cmp.Or(here, &fsm.Service{}), cmp.Or(there, &fsm.Service{})
	var result serviceComparison
	for _, b := range p.backendsInDemand(here) {
		other, listed := there.FindBackend(b.Name)
		served := b.State == fsm.BackendWorks || b.State == fsm.BackendUnknown || answersFromBackup(b)
		if served && !b.Port {
			result.servedSize += b.Size
		}
		if isMissedByClients(here, b) {
			result.lost = append(result.lost, b)
		}
		if b.Observed {
			result.observed = append(result.observed, b)
		}
		switch {
		case !isComparable:
		case b.Port && !listed: // The standby listens at other ports, so this port cannot be compared.
		case canServe(there, other, b) && isMissedByClients(here, b):
			result.restored = append(result.restored, b)
		case answersFromBackup(b) && other.Backup: // Both have only backup servers, so a move changes nothing.
		case served && !canServe(there, other, b):
			result.lacking = append(result.lacking, b)
		}
	}
	return result
}

// isStandbyBetter reports whether the standby would serve the clients better than the holder. It would if only the holder's
// HAProxy is dead, or if it restores a backend and lacks less than half as much traffic as it restores.
func (c serviceComparison) isStandbyBetter() bool {
	outweighsLoss := len(c.lacking) == 0 || 2*totalSize(c.lacking) < c.restoredSize()
	return c.revives || (len(c.restored) > 0 && outweighsLoss)
}

// restoredSize returns how much traffic the standby restores. A backend does not count if backup servers answer for it on the holder.
func (c serviceComparison) restoredSize() int {
	return totalSize(slices.DeleteFunc(slices.Clone(c.restored), answersFromBackup))
}

func totalSize(backends []fsm.Backend) (size int) {
	for _, b := range backends {
		size += b.Size
	}
	return size
}

// ignoringFailure returns c as if the standby did not restore the backends of f.
func (c serviceComparison) ignoringFailure(f fsm.Failure) serviceComparison {
	c.restored = slices.DeleteFunc(slices.Clone(c.restored), func(b fsm.Backend) bool { return hasBackend(f, b.Name) })
	return c
}

// demandShortfall returns the total size of the backends and ports that clients use and that c does not serve. Backends that
// the holder has shut or retired do not count.
func (p *placer) demandShortfall(holder, c Candidate) int {
	return remember(p.shortfalls, servicePair{holder.reportedService(), c.reportedService()}, p.computeShortfall)
}

func (p *placer) computeShortfall(here, there *fsm.Service) int {
	switch {
	case there == nil:
		return 0
	case there.Dead:
		return math.MaxInt
	}
	here = cmp.Or(here, &fsm.Service{})
	size := 0
	for _, b := range p.backendsInDemand(here) {
		other, listed := there.FindBackend(b.Name)
		if shouldServe(here, b) && !canServe(there, other, b) && (listed || !b.Port) {
			size += b.Size
		}
	}
	return size
}
