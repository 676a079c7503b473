package view

import (
	"slices"
	"time"
)

// People see one entry for each incident. Scripts may also look for the outage within an incident as an entry of its own, with the
// health "degraded" and a code that says what the clients got. This file makes those entries.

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
