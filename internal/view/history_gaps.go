package view

import (
	"cmp"
	"slices"
	"time"
)

// This file is about gaps: the times in which a daemon did not run. Each member records its own, and a time that is a
// gap on all of them is unknown. It is no outage, because in a cloud HAProxy may serve while no daemon runs.

// NotRunning is the Code of a gap in a member's record, and of an unknown time in a Timeline. No finding has it.
const NotRunning Code = "not_running"

// firstStart is the CauseKey of the gap that ends with the first start of a member, and so has no beginning.
const firstStart = "first start"

const (
	// minRunTime is how long a daemon must run between two gaps. A daemon that fails at its start has seen nothing.
	minRunTime = time.Second
	// maxGaps is how many gaps a member keeps. They have their own limit, so that restarts push no outage out.
	maxGaps = 30
	// minUnknownTime is the shortest time that is shown as unknown. Otherwise each restart of a daemon would get a row
	// while the other members are down.
	minUnknownTime = 2 * time.Second
)

// AddGap returns the records of the member self with a time in which its daemon did not run. from is the zero time if
// it has never run before.
func AddGap(records []Fault, self string, from, until time.Time) []Fault {
	records, until = slices.Clone(records), until.UTC()
	for i, earlier := range slices.Backward(records) {
		if earlier.Code == NotRunning && !from.Before(earlier.At) && from.Sub(earlier.End(from)) < minRunTime {
			records[i].Until = &until
			return records
		}
	}
	gap := Fault{
		At: from.UTC(), Until: &until, Code: NotRunning, Health: HealthWarning, Member: self, SeenBy: self,
		Topic: TopicContact, Fact: "buoy was not running on " + self,
	}
	if from.IsZero() {
		gap.At, gap.CauseKey, gap.Fact = until, firstStart, "buoy was started for the first time on "+self
	}
	return append(makeRoomForGap(records), gap)
}

// makeRoomForGap removes a gap from the records if they have maxGaps: one that is too short to be shown, or else the
// oldest. The first start stays.
func makeRoomForGap(records []Fault) []Fault {
	var gaps []int
	for i, f := range records {
		if f.Code == NotRunning && f.CauseKey != firstStart {
			gaps = append(gaps, i)
		}
	}
	if len(gaps) < maxGaps {
		return records
	}
	isShort := func(i int) bool { return records[i].End(time.Time{}).Sub(records[i].At) < minUnknownTime }
	dropped := gaps[max(slices.IndexFunc(gaps, isShort), 0)]
	return slices.Delete(records, dropped, dropped+1)
}

// EndRecords returns the records as far as they were known at the given time: those that last end then.
func EndRecords(records []Fault, at time.Time) []Fault {
	records = slices.Clone(records)
	for i, f := range records {
		if f.Until == nil {
			records[i].Until, records[i].AtLeast = new(at.UTC()), true
		}
	}
	return records
}

// findUnknownTimes returns the times that are a gap in the records of each member, the oldest first. The time before
// the first of them was started does not count.
func findUnknownTimes(now time.Time, records [][]Fault) []Span {
	unknown := []Span{{Until: now}}
	for _, ofMember := range records {
		var common []Span
		for _, gap := range ofMember {
			if gap.Code != NotRunning {
				continue
			}
			if gap.CauseKey == firstStart {
				gap.At = time.Time{}
			}
			for _, span := range unknown {
				span.At, span.Until = latest(span.At, gap.At), earliest(span.Until, *cmp.Or(gap.Until, &now))
				if span.Until.After(span.At) {
					common = append(common, span)
				}
			}
		}
		unknown = uniteSpans(common)
	}
	return slices.DeleteFunc(unknown, func(span Span) bool {
		return span.At.IsZero() || span.Until.Sub(span.At) < minUnknownTime
	})
}

// newUnknownEntry returns the entry of a Timeline for a time of which no member knows.
func newUnknownEntry(unknown Span) Fault {
	return Fault{
		At: unknown.At, Until: &unknown.Until, Code: NotRunning, Health: HealthWarning,
		Fact: "buoy was not running, and no member that answers knows whether clients were served",
	}
}
