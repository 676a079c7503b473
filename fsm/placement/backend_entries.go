package placement

import (
	"github.com/buoy-lb/buoy/fsm"
)

// backendEntries returns the commands that bring the log up to date about backends: a new Demand, and the end of an Excuse.
func (p *placer) backendEntries() (entries []fsm.Command) {
	var reported []fsm.Backend
	for _, a := range p.Addresses {
		holder, _ := p.findMember(a.Holder)
		if s := holder.reportedService(); s != nil && holder.Reachable && !a.Moving && !s.Overdue {
			reported = append(reported, s.Backends...)
		}
	}
	demand, due := withReported(p.Demand, reported, p.now)
	if demand, changed := p.withStarved(demand); due || changed {
		entries = append(entries, fsm.Command{Demand: &demand})
	}
	for _, c := range p.Members {
		remaining := p.remainingExcuse(c)
		if remaining != c.Excuse.Failure {
			entries = append(entries, fsm.Command{Excuse: &fsm.Excuse{Member: c.Member.ID, Failure: remaining, At: c.Excuse.At}})
		}
	}
	return entries
}
