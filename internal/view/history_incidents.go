package view

import (
	"cmp"
	"slices"
	"time"
)

// MergeFaults returns the newest incidents in the records of several members, and the times of which none of them
// knows. Each incident is one entry, and each outage is in one entry as a whole.
func MergeFaults(now time.Time, records ...[]Fault) []Fault {
	unknown, all := findUnknownTimes(now, records), selectRecords(slices.Concat(records...), now)
	incidents := findIncidents(all, unknown, now)
	for _, o := range findOutages(all, unknown, now) {
		i := slices.IndexFunc(incidents, func(incident Fault) bool {
			return o.belongsTo(incident) && !isInterrupted(incident.End(now), o.records[0].At, unknown)
		})
		if i < 0 {
			i, incidents = len(incidents), append(incidents, o.records[0])
		}
		incidents[i].addOutage(o, now)
	}
	for _, span := range unknown {
		incidents = append(incidents, newUnknownEntry(span))
	}
	slices.SortStableFunc(incidents, compareFaults)
	return incidents[max(0, len(incidents)-MaxFaults):]
}

func compareFaults(a, b Fault) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Member, b.Member))
}

// selectRecords returns the records that tell of a fault, in the order of their beginnings.
func selectRecords(all []Fault, now time.Time) (selected []Fault) {
	all = slices.DeleteFunc(all, func(f Fault) bool { return f.Code == NotRunning })
	slices.SortStableFunc(all, compareFaults)
	joinSilences(all, now)
	for _, f := range all {
		if f.Until != nil && f.Until.Before(f.At) { // The clock was set back.
			f.Until, f.AtLeast = new(f.At), true
		}
		if slices.ContainsFunc(all, func(cause Fault) bool { return f.isSideEffectOf(cause, now) }) {
			continue
		}
		for _, other := range all {
			// The member was isolated at first, and so knew less than the leader. Its doubt counts from when that
			// leader was lost too.
			if f.isDoubt() && f.beginsInIsolation(other, now) {
				f.At, f.NoticedAt = other.End(now).UTC(), nil
			}
		}
		selected = append(selected, f)
	}
	slices.SortStableFunc(selected, compareFaults)
	return selected
}

// joinSilences lets each record of a silent member last until the last leader in a row has stopped missing that member.
// The records are in the order of their beginnings.
func joinSilences(records []Fault, now time.Time) {
	for i := range records {
		first := &records[i]
		for _, next := range records[i+1:] {
			if first.Code != Unanswered || !first.AtLeast || next.At.Sub(first.End(now)) > SameFaultGap {
				break
			}
			if next.Code == Unanswered && next.Member == first.Member {
				first.extend(next.Until, next.AtLeast)
			}
		}
	}
}

// findIncidents joins the records of each fault of a member. No incident goes through one of the unknown times, and
// none has outages yet.
func findIncidents(records []Fault, unknown []Span, now time.Time) []Fault {
	incidents := []Fault{}
	var longest []time.Duration // for each incident, the length of the record whose words it has
	for _, f := range records {
		if f.Topic == "" && f.Health == HealthDegraded { // This is only an outage, and no fault of a member.
			continue
		}
		i := slices.IndexFunc(incidents, func(earlier Fault) bool {
			return f.Continues(earlier) && !isInterrupted(earlier.End(now), f.At, unknown)
		})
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
		incident.Health, incident.IsUncertain, incident.MayStand = HealthWarning, false, false
		incident.IsAboutAll = incident.IsAboutAll || f.IsAboutAll
		incident.extend(f.Until, f.AtLeast)
	}
	return incidents
}

// extend lets the incident f last until the given time, if that is later. The arguments are as in a Fault.
func (f *Fault) extend(until *time.Time, atLeast bool) {
	if f.Until != nil && (until == nil || until.After(*f.Until)) {
		f.Until, f.AtLeast = until, atLeast
	}
}

// belongsTo reports whether the entry of incident can tell of o. That incident must be its first cause, and must not be
// much older, or people would not see when the outage was. If the fault comes and goes, its outages share one entry.
func (o outage) belongsTo(incident Fault) bool {
	first := o.records[0]
	if first.At.Before(incident.At) || !first.Continues(incident) {
		return false
	}
	if n := len(incident.Outages); n > 0 {
		pause := first.At.Sub(incident.Outages[n-1].Until)
		return pause > maxOutagePause && pause <= SameFaultGap
	}
	return first.At.Sub(incident.At) <= recoveryTime
}

// addOutage adds o to the incident f, which then lasts at least as long.
func (f *Fault) addOutage(o outage, now time.Time) {
	f.Outages = append(f.Outages, o.listSpans(now)...)
	if o.isOngoing {
		f.extend(nil, false)
	} else {
		f.extend(&o.until, o.isEndUnseen)
	}
	for _, record := range o.records {
		f.addOutageEntry(record, now)
	}
	f.Health, f.IsUncertain, f.MayStand = HealthWarning, false, false
	if 2*measureSpans(f.Outages) > f.End(now).Sub(f.At) {
		f.Health = HealthDegraded
	}
}

// beginsInIsolation reports whether the member that has recorded f did not answer its leader when f began, as the
// record other says.
func (f Fault) beginsInIsolation(other Fault, now time.Time) bool {
	noticedAt := *cmp.Or(f.NoticedAt, &f.At) // The leader has noticed the silence late too.
	isMeanwhile := !noticedAt.Before(other.At) && noticedAt.Before(other.End(now))
	return other.Code == Unanswered && other.Member == f.SeenBy && isMeanwhile
}

// isSideEffectOf reports whether f only follows from cause: it begins during that fault, and does not outlast it by much.
func (f Fault) isSideEffectOf(cause Fault, now time.Time) bool {
	begin, end := cause.At, cause.End(now)
	if f.beginsInIsolation(cause, now) {
		// The others had a leader, so the member was only isolated. If that leader has not seen it return, the member
		// may be the only one that knows what came next.
		outlasts := f.End(now).Sub(end)
		return outlasts <= SameFaultGap || (outlasts <= recoveryTime && !cause.AtLeast)
	}
	if f.Topic == TopicCloud { // A call to the API may fail before the probes do.
		begin = begin.Add(-recoveryTime)
	}
	switch noticedAt := *cmp.Or(f.NoticedAt, &f.At); {
	case f.Member != cause.Member, f.Health == HealthDegraded:
		return false
	case noticedAt.Before(begin), noticedAt.Sub(end) > SameFaultGap, f.End(now).Sub(end) > recoveryTime:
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
		record.PartOf, record.MayStand = new(f.At), false
		f.outageEntries = append(f.outageEntries, record)
		return
	}
	if entry := &f.outageEntries[i]; entry.Until != nil && (record.Until == nil || record.End(now).After(*entry.Until)) {
		entry.Until, entry.AtLeast = record.Until, record.AtLeast
	}
}

// ListOutagesAt returns the times at which the incident f has affected the clients of member. An outage counts as a
// whole for the member with which it has begun, or for all members if it has begun with none.
func (f Fault) ListOutagesAt(member string, now time.Time) (spans []Span) {
	if f.Member == member || f.Member == "" {
		return f.Outages
	}
	for _, entry := range f.outageEntries {
		if entry.Member == member {
			spans = append(spans, Span{At: entry.At, Until: entry.End(now), IsUncertain: entry.isDoubt()})
		}
	}
	return spans
}

// WithOutageEntries returns the timeline for scripts, in which the outages of the incidents are entries too. An outage gets no
// entry if its incident already has the same member, code and health.
func (t Timeline) WithOutageEntries() Timeline {
	all := []Fault{}
	for _, incident := range t.Faults {
		for _, entry := range incident.outageEntries {
			if entry.Code != incident.Code || entry.Health != incident.Health || entry.Member != incident.Member {
				all = append(all, entry)
			}
		}
		all = append(all, incident)
	}
	slices.SortStableFunc(all, func(a, b Fault) int { return a.At.Compare(b.At) })
	return Timeline{Moves: t.Moves, Faults: all}
}

// dropRepeatedIncidents returns each incident once. While the servers are down on every balancer, that is one incident.
func dropRepeatedIncidents(faults []Fault, now time.Time) (shown []Fault) {
	incidents := slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool { return f.PartOf != nil })
	for i, f := range incidents {
		covering := incidents
		if f.IsAboutAll { // With spread addresses, each holder has such an entry. The first one stays.
			covering = incidents[:i]
		}
		isCovered := slices.ContainsFunc(covering, func(all Fault) bool { return f.isPartOfServerOutage(all, now) })
		if !isCovered || len(f.Outages) > 0 {
			shown = append(shown, f)
		}
	}
	return shown
}

// isPartOfServerOutage reports whether all is an outage of the servers on every balancer, and f is only one balancer's view of it.
func (f Fault) isPartOfServerOutage(all Fault, now time.Time) bool {
	isWithin := all.At.Sub(f.At) <= recoveryTime && f.At.Before(all.End(now)) && f.End(now).Sub(all.End(now)) <= recoveryTime
	return all.IsAboutAll && all.Topic == TopicServers && f.Topic == TopicServers && isWithin
}
