package fsm

import (
	"math"
	"slices"
)

// canCompare reports whether every balancer reports its backends. An older build does not, nor does a balancer that is no
// HAProxy. Then only priorities count, so that leaders of all builds agree. A daemon that is starting has reported nothing yet.
func canCompare(members []Candidate) bool {
	return !slices.ContainsFunc(members, func(c Candidate) bool {
		reported := c.Report != nil && c.Report.Health != HealthUnknown
		return c.Member.Role == RoleBalancer && c.Voter && reported && c.service() == nil
	})
}

// service returns what c has reported about its HAProxy; nil if nothing.
func (c Candidate) service() *Service {
	if c.Report == nil {
		return nil
	}
	return c.Report.Service
}

// inDemand returns what clients use, as it is at a holder with the Service s: its ports, and the backends of the Demand. Each
// has a size of at least 1. HAProxy does not count by port, so a port is as large as all backends together.
func (p *placer) inDemand(s *Service) []Backend {
	var used []Backend
	total := 1
	for _, u := range p.Demand.Backends {
		b, _ := s.backend(u.Name)
		b.Size = max(b.Size, u.Size, 1)
		total += b.Size
		used = append(used, b)
	}
	for _, listed := range s.Backends {
		if listed.Port {
			b, _ := s.backend(listed.Name)
			b.Size = total
			used = append(used, b)
		}
	}
	return used
}

// lost reports whether the clients of a holder with the Service s miss b. An absent backend was renamed or retired, unless all
// answers have stopped.
func (s *Service) lost(b Backend) bool {
	return b.State == BackendBroken && b.Missed || b.State == BackendAbsent && s.Stopped
}

// wants reports whether a holder with the Service s is meant to serve b: it has neither shut nor retired b.
func (s *Service) wants(b Backend) bool {
	return b.State != BackendShut && (b.State != BackendAbsent || s.Stopped)
}

// serves reports whether a standby with the Service s would certainly serve the clients of b.
func (s *Service) serves(b Backend) bool {
	return b.State == BackendWorks && !b.Failing && !s.Dead && !s.Stopped
}

// answersFromBackup reports whether backup servers stand in for the regular ones, without errors as far as is known.
func (b Backend) answersFromBackup() bool { return b.State == BackendBroken && b.Backup && !b.Failing }

// comparison is what a move from the holder to one standby would change for the clients. What is unknown counts as served on
// the holder, and as lacking on the standby.
type comparison struct {
	lost     []Backend // on the holder
	restored []Backend // lost, and the standby serves them
	lacking  []Backend // the holder serves them, and the standby does not
	observed []Backend // the clients' requests have recently taken out a server of theirs on the holder
	serving  bool      // the holder serves a backend
	revives  bool      // the holder's HAProxy is dead, and the standby's is not
}

// compareService compares the standby c with the holder. The result is empty if the balancers cannot be compared.
func (p *placer) compareService(holder, c Candidate) comparison {
	here, there := holder.service(), c.service()
	if !p.comparable || here == nil || there == nil {
		return comparison{}
	}
	if here.Dead {
		return comparison{revives: !there.Dead}
	}
	var result comparison
	for _, b := range p.inDemand(here) {
		other, listed := there.backend(b.Name)
		served := b.State == BackendWorks || b.State == BackendUnknown || b.answersFromBackup()
		result.serving = result.serving || served && !b.Port
		if here.lost(b) {
			result.lost = append(result.lost, b)
		}
		if b.Observed {
			result.observed = append(result.observed, b)
		}
		switch {
		case b.Port && !listed: // the standby has other ports
		case there.serves(other) && here.lost(b):
			result.restored = append(result.restored, b)
		case b.answersFromBackup() && other.Backup: // both have only backup servers
		case served && !there.serves(other):
			result.lacking = append(result.lacking, b)
		}
	}
	return result
}

// better reports whether the standby would serve the clients better than the holder: it restores something, and lacks nothing
// or less than half as much. A backend for which backup servers answer adds no answers, so it outweighs nothing.
func (c comparison) better() bool {
	gained, lacking := 0, 0
	for _, b := range c.restored {
		if !b.answersFromBackup() {
			gained += b.Size
		}
	}
	for _, b := range c.lacking {
		lacking += b.Size
	}
	return c.revives || len(c.restored) > 0 && (lacking == 0 || 2*lacking < gained)
}

// without returns c as if the standby did not restore the backends of f.
func (c comparison) without(f Failure) comparison {
	c.restored = slices.DeleteFunc(slices.Clone(c.restored), func(b Backend) bool { return f.has(b.Name) })
	return c
}

// shortfall returns the size of all that clients use and c does not serve. What the holder has shut or retired does not count.
func (p *placer) shortfall(holder, c Candidate) int {
	there := c.service()
	switch {
	case !p.comparable || there == nil:
		return 0
	case there.Dead:
		return math.MaxInt - 1 // only a member for which the cloud refuses the address is worse
	}
	here := holder.service()
	if here == nil {
		here = &Service{}
	}
	size := 0
	for _, b := range p.inDemand(here) {
		other, listed := there.backend(b.Name)
		if here.wants(b) && !there.serves(other) && (listed || !b.Port) {
			size += b.Size
		}
	}
	return size
}

// withSoftWeight returns the holder as it ranks against a better standby. A holder that has lowered its own priority loses
// nothing more.
func (c Candidate) withSoftWeight() Candidate {
	r := *c.Report
	r.Health = HealthDegraded
	if !r.Service.Lowered {
		_, r.Priority = AssessHealth(c.Member.Priority+r.Service.SoftWeight, r.Checks)
	}
	c.Report = &r
	return c
}

// movesForBackends reports whether the settings of the holder c allow a move to a better standby.
func (c Candidate) movesForBackends() bool {
	return c.service() != nil && c.service().SoftWeight != 0 && c.Member.Priority != OwnerPriority
}
