package fsm

import (
	"slices"
	"time"
)

// excuseTimeout is how long an Excuse stays in the log while its member holds no address. The Excuse is logged before its
// transfer, so it must outlast the move.
const excuseTimeout = time.Minute

// Excuse records what did not work at a member when an operator transferred an address to it. The operator has chosen the
// member in spite of the Failure, so that Failure does not take the address away again. The Excuse ends when the member has
// recovered, or no longer holds an address.
type Excuse struct {
	Member string `json:"member"`
	// Failure is empty in the command that ends an Excuse.
	Failure Failure   `json:"failure,omitzero"`
	At      time.Time `json:"at"`
	Receipt
}

// ExcuseFor returns the command that must be logged before a transfer to the member id. It returns nil if everything works
// at that member.
func ExcuseFor(v View, id string, now time.Time) []Command {
	p := newPlacer(v, now)
	c, _ := p.findMember(id)
	s := c.reportedService()
	if !p.backendsComparable || s == nil {
		return nil
	}
	faulty := slices.DeleteFunc(slices.Clone(s.Backends), func(b Backend) bool { return b.State == BackendWorks })
	f := newFailure(faulty, s.Lowered || c.Report.hasNoServer())
	if f == (Failure{}) {
		return nil
	}
	return []Command{{Excuse: &Excuse{Member: id, Failure: f, At: now.UTC()}}}
}

// Excused returns the backends and ports in the Excuse of c that it still cannot serve.
func (c Candidate) Excused() []string {
	if c.reportedService() == nil {
		return nil
	}
	return slices.DeleteFunc(c.Excuse.Failure.Names(), func(name string) bool {
		b, _ := c.reportedService().findBackend(name)
		return b.State == BackendWorks || b.State == BackendUnknown && !c.Report.hasNoServer()
	})
}

// remainingExcuse returns the part of the excused Failure of c that still applies. The result is empty if the Excuse is
// over.
func (p *placer) remainingExcuse(c Candidate) Failure {
	holds := slices.ContainsFunc(p.Addresses, func(a Address) bool { return a.Holder == c.Member.ID })
	switch {
	case !holds && !p.Paused && c.Excuse.age(c.Excuse.At, p.now) >= excuseTimeout:
		return Failure{}
	case c.reportedService() == nil: // The member's daemon is starting, so nothing is known yet.
		return c.Excuse.Failure
	}
	return c.Excuse.Failure.remainingAt(c.Report)
}

// putExcuse stores e. If e has no Failure, or its member is unknown, it deletes the member's Excuse instead.
func (s *State) putExcuse(e Excuse) {
	if _, member := s.Members[e.Member]; !member || e.Failure == (Failure{}) {
		delete(s.Excuses, e.Member)
		return
	}
	s.Excuses[e.Member] = e
}
