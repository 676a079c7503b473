package view

import (
	"cmp"
	"slices"
	"time"
)

// MergeFaults returns the newest incidents in the records of several members, each incident once.
func MergeFaults(now time.Time, records ...[]Fault) []Fault {
	all := slices.Concat(records...)
	slices.SortStableFunc(all, func(a, b Fault) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Member, b.Member)) })
	incidents := []Fault{}
	var longest []time.Duration // for each incident, the length of the record whose words it has
	for _, f := range all {
		if slices.ContainsFunc(all, func(cause Fault) bool { return f.isSideEffectOf(cause, now) }) {
			continue
		}
		if f.Until != nil && f.Until.Before(f.At) { // The clock was set back.
			f.Until, f.AtLeast = new(f.At), true
		}
		i := slices.IndexFunc(incidents, f.Continues)
		if i < 0 {
			i, incidents, longest = len(incidents), append(incidents, f), append(longest, 0)
		}
		incident := &incidents[i]
		isBridged := incident.Code == Bridged || f.Code == Bridged
		if length := f.End(now).Sub(f.At); length > longest[i] {
			incident.Code, incident.CauseKey, incident.Fact, longest[i] = f.Code, f.CauseKey, f.Fact, length
		}
		if isBridged {
			incident.Code = Bridged
		}
		incident.IsAboutAll = incident.IsAboutAll || f.IsAboutAll
		incident.extend(f, now)
	}
	return incidents[max(0, len(incidents)-MaxFaults):]
}

// extend adds the time of a record, and its outage, to the incident f.
func (f *Fault) extend(record Fault, now time.Time) {
	if f.Until != nil && (record.Until == nil || record.Until.After(*f.Until)) {
		f.Until, f.AtLeast = record.Until, record.AtLeast
	}
	outage := Span{record.At, record.End(now)}
	if n := len(f.Outages); n > 0 && f.Outages[n-1].Until.After(outage.At) { // Two members have seen the same outage.
		outage.At = f.Outages[n-1].Until
	}
	if record.Health == HealthDegraded && outage.Until.After(outage.At) {
		f.Outages = append(f.Outages, outage)
	}
	if record.Health == HealthDegraded {
		f.addOutageEntry(record, now)
	}
	f.Health = HealthWarning
	if 2*f.measureOutages() > f.End(now).Sub(f.At) {
		f.Health = HealthDegraded
	}
}

// isSideEffectOf reports whether f only follows from cause: it begins during that fault, and does not outlast it by much.
func (f Fault) isSideEffectOf(cause Fault, now time.Time) bool {
	begin, end := cause.At, cause.End(now)
	f.At = *cmp.Or(f.NoticedAt, &f.At) // The cause has been noticed late too.
	if f.Topic == TopicCloud {         // A call to the API may fail before the probes do.
		begin = begin.Add(-recoveryTime)
	}
	switch {
	case f.At.Before(begin), f.At.Sub(end) > SameFaultGap, f.End(now).Sub(end) > recoveryTime:
		return false
	case cause.Code == Unanswered && f.SeenBy == cause.Member && f.At.Before(end):
		return true // The others had a leader, so the member that has recorded f was only isolated.
	case f.Member != cause.Member || f.Health == HealthDegraded:
		return false
	case cause.Topic == TopicContact:
		return f.Topic == TopicServers || f.Topic == TopicOutside || f.Topic == TopicCloud
	}
	return cause.Topic == TopicOutside && f.Topic == TopicCloud
}

// People see one entry for each incident. Scripts may also look for the outage within an incident as an entry of its
// own, with the health "degraded" and a code that says what the clients got. The following functions make those
// entries, and remove them again.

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
