package fsm

import "time"

// BackendEntries returns the commands that bring the log up to date about backends: a new Demand, a failed trial, and the
// end of an Excuse. It returns nothing while the balancers cannot be compared, so that older builds get no entries that they
// cannot read.
func BackendEntries(v View, now time.Time) []Command {
	p := newPlacer(v, now)
	if !p.backendsComparable {
		return nil
	}
	var entries []Command
	var reported []Backend
	failed := p.FailedTrial
	for _, a := range p.Addresses {
		holder, _ := p.findMember(a.Holder)
		s := holder.reportedService()
		if s == nil || !holder.Reachable || a.Moving {
			continue
		}
		if !s.Overdue {
			reported = append(reported, s.Backends...)
		}
		if !s.Dead && a.Trial.appearsAt(s) {
			failed = failed.mergedWith(a.Trial)
		}
	}
	if demand, due := p.Demand.withReported(reported, now); due {
		entries = append(entries, Command{Demand: &demand})
	}
	if !p.FailedTrial.includesFailure(failed) {
		entries = append(entries, Command{FailedTrial: &FailedTrial{Failure: failed, At: now.UTC()}})
	}
	for _, c := range p.Members {
		remaining := p.remainingExcuse(c)
		if !remaining.includesFailure(c.Excuse.Failure) {
			entries = append(entries, Command{Excuse: &Excuse{Member: c.Member.ID, Failure: remaining, At: c.Excuse.At}})
		}
	}
	return entries
}
