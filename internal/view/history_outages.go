package view

import (
	"slices"
	"time"
)

// This file joins what the members have recorded of their verdicts. An outage may have several causes in turn, and
// several members may each have seen a part of it.

const (
	// maxOutagePause is how long the verdict may be good within one outage. It is for a moment after a change of the
	// leader or the holder, until the first checks have answered.
	maxOutagePause = 2 * time.Second
	// maxUnseenTime is that time after a record whose end nobody saw. A daemon that is killed loses the end of its
	// record, and the next leader must be elected.
	maxUnseenTime = FaultSaveInterval + SameFaultGap
	// briefDoubt is the length below which a doubt within a certain outage is not worth telling. Many faults are in
	// doubt until a second check has failed.
	briefDoubt = time.Second
	// standingDoubt is the length from which a doubt that may stand is an outage of its own. It may last for days, and
	// would hide the time and the length of each outage meanwhile.
	standingDoubt = 5 * time.Minute
)

// outage is one time without a break in which clients were not served, or may not have been.
type outage struct {
	// records are what the members have seen of it, in the order of their beginnings.
	records []Fault
	// until is its end so far. isOngoing says that it lasts, and isEndUnseen that it may have lasted longer.
	until                  time.Time
	isOngoing, isEndUnseen bool
}

// findOutages returns the outages in the records, which are in the order of their beginnings. unknown are the times of
// which no member knows.
func findOutages(records []Fault, unknown []Span, now time.Time) []outage {
	var standing, others []Fault
	for _, record := range records {
		switch {
		case record.Health != HealthDegraded:
		case record.MayStand && record.End(now).Sub(record.At) >= standingDoubt:
			standing = append(standing, record)
		default:
			others = append(others, record)
		}
	}
	return slices.Concat(joinRecords(standing, unknown, now), joinRecords(others, unknown, now))
}

// joinRecords is findOutages for records that are all about outages.
func joinRecords(records []Fault, unknown []Span, now time.Time) (outages []outage) {
	for _, record := range records {
		if n := len(outages); n == 0 || !outages[n-1].reaches(record.At, unknown) {
			outages = append(outages, outage{})
		}
		outages[len(outages)-1].add(record, now)
	}
	for i, o := range outages {
		// The daemons have run until the unknown time, so only the record of that rest is lost.
		if next, found := findNextSpan(unknown, o.until); found && o.isEndUnseen && o.reaches(next.At, nil) {
			outages[i].until = latest(o.until, next.At)
		}
	}
	return slices.DeleteFunc(outages, outage.isPartOfMove)
}

// isPartOfMove reports whether o is only the moment in which a moving address is on no machine, or on two.
func (o outage) isPartOfMove() bool {
	isFaultOfMember := func(f Fault) bool { return f.Code != Unheld && f.Code != Duplicate }
	return o.until.Sub(o.records[0].At) < time.Second && !slices.ContainsFunc(o.records, isFaultOfMember)
}

// findNextSpan returns the first of the spans that ends after the given time.
func findNextSpan(spans []Span, after time.Time) (Span, bool) {
	if i := slices.IndexFunc(spans, func(span Span) bool { return span.Until.After(after) }); i >= 0 {
		return spans[i], true
	}
	return Span{}, false
}

// reaches reports whether o goes on until the given time. It does not go through an unknown time.
func (o outage) reaches(at time.Time, unknown []Span) bool {
	pause := at.Sub(o.until)
	return pause <= maxOutagePause || (o.isEndUnseen && pause <= maxUnseenTime && !isInterrupted(o.until, at, unknown))
}

// isInterrupted reports whether one of the unknown times lies between one end and the next beginning.
func isInterrupted(end, beginning time.Time, unknown []Span) bool {
	next, found := findNextSpan(unknown, end)
	return found && next.At.Before(beginning) && end.Before(beginning)
}

// add makes record a part of o.
func (o *outage) add(record Fault, now time.Time) {
	o.records = append(o.records, record)
	o.isOngoing = o.isOngoing || record.Until == nil
	end := record.End(now)
	switch {
	case end.Sub(o.until) > maxOutagePause:
		o.isEndUnseen = record.AtLeast
	case o.until.Sub(end) <= maxOutagePause: // Both end together, and one member that has seen that is enough.
		o.isEndUnseen = o.isEndUnseen && record.AtLeast
	}
	o.until = latest(o.until, end)
}

// listSpans returns the time of o, divided into the parts that are certain and those that are not.
func (o outage) listSpans(now time.Time) []Span {
	first := o.records[0]
	whole := Span{At: first.At, Until: o.until, IsUncertain: true}
	var doubts, certain []Span
	for _, record := range o.records {
		if record.isDoubt() {
			doubts = append(doubts, Span{At: record.At, Until: record.End(now), IsUncertain: true})
		} else {
			certain = append(certain, Span{At: record.At, Until: record.End(now)})
		}
	}
	spans := []Span{whole}
	if len(certain) > 0 {
		doubts = dropOverruledDoubts(doubts, certain)
		whole.IsUncertain = false
		spans = slices.SortedFunc(slices.Values(append(subtractSpans(whole, doubts), doubts...)), compareSpans)
	}
	if len(spans) > 0 { // An outage that has just begun may have no length yet.
		spans[0].AtLeast = first.NoticedAt == nil
		spans[len(spans)-1].AtLeast = spans[len(spans)-1].AtLeast || o.isOngoing || o.isEndUnseen
	}
	return spans
}

// dropOverruledDoubts returns the parts of the doubts in which no member was certain, unless they are brief.
func dropOverruledDoubts(doubts, certain []Span) (rest []Span) {
	for _, doubt := range uniteSpans(doubts) {
		rest = append(rest, subtractSpans(doubt, certain)...)
	}
	return slices.DeleteFunc(rest, func(doubt Span) bool { return doubt.Until.Sub(doubt.At) < briefDoubt })
}

// isDoubt reports whether f is the record of an outage that is not certain. The lack of a leader never is, even if a
// stored record does not say so.
func (f Fault) isDoubt() bool {
	return f.Health == HealthDegraded && (f.IsUncertain || f.Code == NoLeader)
}
