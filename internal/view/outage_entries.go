package view

import (
	"slices"
	"time"
)

// People see one entry for each incident. Scripts may also look for the outage within an incident as an entry of its own, with the
// health "degraded" and a code that says what the clients got. This file makes those entries, and removes them again.

// addOutageEntry adds a record with the health "degraded" to the outage entries of the incident f. Adjacent records with the same
// code become one entry.
func (f *Fault) addOutageEntry(record Fault, now time.Time) {
	i := slices.IndexFunc(f.outageEntries, func(entry Fault) bool { return entry.Code == record.Code && record.Continues(entry) })
	if i < 0 {
		record.PartOf = new(f.At)
		f.outageEntries = append(f.outageEntries, record)
		return
	}
	if entry := &f.outageEntries[i]; entry.Until != nil && (record.Until == nil || record.End(now).After(*entry.Until)) {
		entry.Until, entry.AtLeast = record.Until, record.AtLeast
	}
}

// WithOutageEntries returns the timeline for scripts, in which the outages of the incidents are entries too. An outage gets no
// entry if its incident already has the same code and health.
func (t Timeline) WithOutageEntries() Timeline {
	all := []Fault{}
	for _, incident := range t.Faults {
		for _, entry := range incident.outageEntries {
			if entry.Code != incident.Code || entry.Health != incident.Health {
				all = append(all, entry)
			}
		}
		all = append(all, incident)
	}
	slices.SortStableFunc(all, func(a, b Fault) int { return a.At.Compare(b.At) })
	return Timeline{Moves: t.Moves, Faults: all}
}

// ForPeople returns the timeline with each incident once. While the servers are down on every balancer, that is one incident.
func (t Timeline) ForPeople(now time.Time) Timeline {
	incidents := slices.DeleteFunc(slices.Clone(t.Faults), func(f Fault) bool { return f.PartOf != nil })
	t.Faults = nil
	for i, f := range incidents {
		covering := incidents
		if f.IsAboutAll { // With spread addresses, each holder has such an entry. The first one stays.
			covering = incidents[:i]
		}
		if !slices.ContainsFunc(covering, func(all Fault) bool { return f.isPartOfServerOutage(all, now) }) {
			t.Faults = append(t.Faults, f)
		}
	}
	return t
}

// isPartOfServerOutage reports whether all is an outage of the servers on every balancer, and f is only one balancer's view of it.
func (f Fault) isPartOfServerOutage(all Fault, now time.Time) bool {
	isWithin := all.At.Sub(f.At) <= recoveryTime && f.At.Before(all.End(now)) && f.End(now).Sub(all.End(now)) <= recoveryTime
	return all.IsAboutAll && all.Topic == TopicServers && f.Topic == TopicServers && isWithin
}
