package fsm

import "time"

// BackendEntries returns what the log does not say yet about backends: the Demand, a trial that has failed, and the end of
// an Excuse. It returns nothing while the balancers cannot be compared, so older builds get no entries that they cannot read.
func BackendEntries(v View, now time.Time) []Command {
	p := newPlacer(v, now)
	if !p.comparable {
		return nil
	}
	var entries []Command
	var reported []Backend
	failed := p.FailedTrial
	for _, a := range p.Addresses {
		holder, _ := p.member(a.Holder)
		s := holder.service()
		if s == nil || !holder.Reachable || a.Moving {
			continue
		}
		if !s.Overdue {
			reported = append(reported, s.Backends...)
		}
		if !s.Dead && a.Trial.appearsAt(s) {
			failed = failed.with(a.Trial)
		}
	}
	if demand, due := p.Demand.next(reported, now); due {
		entries = append(entries, Command{Demand: &demand})
	}
	if !p.FailedTrial.includes(failed) {
		entries = append(entries, Command{FailedTrial: &FailedTrial{Failure: failed, At: now.UTC()}})
	}
	for _, c := range p.Members {
		if left := p.remainingExcuse(c); !left.includes(c.Excuse.Failure) {
			entries = append(entries, Command{Excuse: &Excuse{Member: c.Member.ID, Failure: left, At: c.Excuse.At}})
		}
	}
	return entries
}
