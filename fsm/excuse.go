package fsm

import (
	"slices"
	"time"
)

// excuseTime is how long an Excuse waits for the transfer that it belongs to.
const excuseTime = time.Minute

// Excuse records what did not work at a member when an operator transferred an address to it. The operator has chosen the
// member in spite of that, so this Failure does not take the address away again. The Excuse ends when the member has
// recovered, or has no address any more.
type Excuse struct {
	Member string `json:"member"`
	// Failure is the zero one in the command that ends an Excuse.
	Failure Failure   `json:"failure,omitzero"`
	At      time.Time `json:"at"`
	Receipt
}

// ExcuseFor returns the entry that must precede a transfer to the member id; none if everything works there.
func ExcuseFor(v View, id string, now time.Time) []Command {
	p := newPlacer(v, now)
	c, _ := p.member(id)
	s := c.service()
	if !p.comparable || s == nil {
		return nil
	}
	faulty := slices.DeleteFunc(slices.Clone(s.Backends), func(b Backend) bool { return b.State == BackendWorks })
	f := failureOf(faulty, s.Lowered || c.Report.noServer())
	if f == (Failure{}) {
		return nil
	}
	return []Command{{Excuse: &Excuse{Member: id, Failure: f, At: now.UTC()}}}
}

// Excused returns the backends and ports in the Excuse of c that it still cannot serve.
func (c Candidate) Excused() []string {
	if c.service() == nil {
		return nil
	}
	return slices.DeleteFunc(c.Excuse.Failure.Names(), func(name string) bool {
		b, _ := c.service().backend(name)
		return b.State == BackendWorks || b.State == BackendUnknown && !c.Report.noServer()
	})
}

// remainingExcuse returns what is left of the Excuse of c.
func (p *placer) remainingExcuse(c Candidate) Failure {
	holds := slices.ContainsFunc(p.Addresses, func(a Address) bool { return a.Holder == c.Member.ID })
	switch {
	case !holds && !p.Paused && c.Excuse.age(c.Excuse.At, p.now) >= excuseTime:
		return Failure{}
	case c.service() == nil: // its daemon is starting
		return c.Excuse.Failure
	}
	return c.Excuse.Failure.remainingAt(c.Report)
}

func (s *State) putExcuse(e Excuse) {
	if _, member := s.Members[e.Member]; !member || e.Failure == (Failure{}) {
		delete(s.Excuses, e.Member)
		return
	}
	s.Excuses[e.Member] = e
}
