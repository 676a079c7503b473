package api

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// The time line shows the last day, or less if nothing has happened before that.
	longestTimeline  = 24 * time.Hour
	shortestTimeline = 2 * time.Minute
	// narrowestBar is the least width of a bar in percent, so that a short fault can be seen on a phone.
	narrowestBar = 1.2
	// maxTicks is how many labels fit below the time line. lastTick, in percent, leaves room for the label "now".
	maxTicks = 7
	lastTick = 90
	// maxEvents is how many of the newest faults and moves the page lists below the time line.
	maxEvents = 10
)

// tickSteps are the possible distances between two ticks. The last one suits longestTimeline.
var tickSteps = []time.Duration{
	30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute,
	20 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 4 * time.Hour,
}

// pageTimeline shows who has had an address, and who was faulty.
type pageTimeline struct {
	From, To time.Time
	Lanes    []lane
}

// lane is the past of one member. Each kind of bar is drawn over the kinds before it.
type lane struct {
	Name                          string
	IsFormer                      bool // it is no longer a member
	Held, Faults, Silent, Outages []bar
}

// bar is a stretch of time. Left and Width are in percent of the time line.
type bar struct {
	Left, Width string
	Text        string
}

// Timeline returns the time line, or nil if nothing has happened yet.
func (p page) Timeline() *pageTimeline {
	moves, faults := slices.Concat(p.history.Moves, p.guessUnloggedMoves()), p.history.Faults
	if len(moves)+len(faults) == 0 {
		return nil
	}
	t := &pageTimeline{From: p.Time.Add(-p.measureTimeline()), To: p.Time}
	moves = slices.Concat(p.listFirstHolders(moves, t.From), moves)
	for i, m := range slices.Concat(p.Members, p.listFormerMembers()) {
		l := t.drawFaults(faults, m)
		l.Held, l.IsFormer = t.drawHolding(moves, p.Addresses, m.ID), i >= len(p.Members)
		if !l.IsFormer || len(l.Held)+len(l.Faults)+len(l.Silent) > 0 {
			t.Lanes = append(t.Lanes, l)
		}
	}
	return t
}

// listFormerMembers returns the members that the history names, and that have left since. Only their IDs are set.
func (p page) listFormerMembers() (former []view.Member) {
	var names []string
	for _, m := range p.history.Moves {
		names = append(names, m.To) // From may be a machine that has never been a member.
	}
	for _, f := range p.history.Faults {
		names = append(names, f.Member)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if _, isMember := p.Member(name); !isMember && name != "" {
			former = append(former, view.Member{ID: name})
		}
	}
	return former
}

// eventList is the list of faults and moves, the newest first.
type eventList struct {
	Shown   []view.Event
	Omitted int
}

// Events returns the newest faults and moves, and each older fault that lasts or has affected clients.
func (p page) Events() (list eventList) {
	for _, event := range slices.Backward(p.history.ForPeople(p.Time).Events(time.Time{})) {
		fault := event.Fault
		staysListed := fault != nil && (fault.Until == nil || len(fault.Outages) > 0)
		if len(list.Shown) < maxEvents || staysListed {
			list.Shown = append(list.Shown, event)
		} else {
			list.Omitted++
		}
	}
	return list
}

// listFirstHolders returns who had each address before the first of the moves, as if it had moved there at the given time.
func (p page) listFirstHolders(moves []view.Transition, at time.Time) (first []view.Transition) {
	for _, ip := range p.Addresses {
		if i := slices.IndexFunc(moves, func(m view.Transition) bool { return m.IP == ip.IP }); i >= 0 {
			ip.Holder = moves[i].From
		}
		first = append(first, view.Transition{At: at, IP: ip.IP, To: ip.Holder})
	}
	return first
}

// guessUnloggedMoves returns the takeovers of which this node knows only from the cloud. They count from its loss of the leader.
func (p page) guessUnloggedMoves() (moves []view.Transition) {
	at := p.Time
	if i := slices.IndexFunc(p.history.Faults, func(f view.Fault) bool { return f.Code == view.NoLeader && f.Until == nil }); i >= 0 {
		at = p.history.Faults[i].At
	}
	for _, h := range p.LostHolders {
		switch {
		case h.WasGiven: // That may have been much later.
			moves = append(moves, view.Transition{At: p.Time, IP: h.IP, To: h.Member})
		case h.HasTakenOver:
			moves = append(moves, view.Transition{At: at, IP: h.IP, To: h.Member})
		}
	}
	return moves
}

// measureTimeline returns how far the time line looks back: a little further than its oldest event.
func (p page) measureTimeline() time.Duration {
	events := p.history.Events(p.Time.Add(-longestTimeline))
	if len(events) == 0 {
		return longestTimeline
	}
	age := p.Time.Sub(events[0].At)
	return min(max(age+age/20, shortestTimeline), longestTimeline)
}

// drawHolding returns a bar for each time that member has had an address. No record says when an address was removed from the
// configuration, so its last bar only marks the move.
func (t *pageTimeline) drawHolding(moves []view.Transition, addresses []view.Address, member string) (bars []bar) {
	for i, m := range moves {
		if m.To != member {
			continue
		}
		end, text := t.To, fmt.Sprintf("%s had %s", member, m.IP)
		if next := slices.IndexFunc(moves[i+1:], func(later view.Transition) bool { return later.IP == m.IP }); next >= 0 {
			end = moves[i+1+next].At
		} else if !slices.ContainsFunc(addresses, func(a view.Address) bool { return a.IP == m.IP }) {
			end, text = m.At, fmt.Sprintf("%s got %s, which has been removed since", member, m.IP)
		}
		bars = t.addBar(bars, m.At, end, text)
	}
	return bars
}

// drawFaults returns a lane with a bar for each fault of m, and one for each outage that these faults have caused.
func (t *pageTimeline) drawFaults(faults []view.Fault, m view.Member) lane {
	l := lane{Name: m.ID}
	for _, f := range faults {
		if f.Member != m.ID {
			continue
		}
		bars := &l.Faults
		if cmp.Or(f.Topic, f.Code.Meaning().Topic) == view.TopicContact { // Stored records may lack the Topic.
			bars = &l.Silent
		}
		*bars = t.addBar(*bars, f.At, f.End(t.To), formatClock(f.At)+": "+f.Fact)
		explanation := f.Explain()
		if f.Health == view.HealthDegraded && f.Until != nil { // Explain leaves the length to the list's column.
			explanation += " for " + f.FormatLength()
		}
		for _, o := range f.Outages {
			l.Outages = t.addBar(l.Outages, o.At, o.Until, formatClock(o.At)+": "+explanation)
		}
	}
	if m.State == view.StateUnreachable { // No member may have recorded that yet.
		l.Silent = t.addBar(l.Silent, t.To, t.To, m.ID+" does not answer")
	}
	return l
}

// Ticks returns ticks at round times of the local day, as bars without a Width.
func (t *pageTimeline) Ticks() (ticks []bar) {
	step := tickSteps[slices.IndexFunc(tickSteps, func(step time.Duration) bool { return maxTicks*step >= t.To.Sub(t.From) })]
	layout := "15:04"
	if step < time.Minute {
		layout = time.TimeOnly
	}
	_, seconds := t.From.Local().Zone()
	offset := time.Duration(seconds) * time.Second // Truncate rounds in UTC.
	for at := t.From.Add(offset).Truncate(step).Add(step - offset); t.percentOf(at) <= lastTick; at = at.Add(step) {
		ticks = append(ticks, bar{Left: fmt.Sprintf("%.2f%%", t.percentOf(at)), Text: at.Local().Format(layout)})
	}
	return ticks
}

// percentOf returns the place of at on the time line, from 0 to 100.
func (t *pageTimeline) percentOf(at time.Time) float64 {
	return min(max(100*float64(at.Sub(t.From))/float64(t.To.Sub(t.From)), 0), 100)
}

// addBar appends a bar at its place, unless it has ended before the time line begins.
func (t *pageTimeline) addBar(bars []bar, from, to time.Time, text string) []bar {
	if to.Before(t.From) {
		return bars
	}
	left := min(t.percentOf(from), 100-narrowestBar)
	return append(bars, bar{Left: fmt.Sprintf("%.2f%%", left), Width: fmt.Sprintf("%.2f%%", max(t.percentOf(to)-left, narrowestBar)), Text: text})
}

func formatClock(t time.Time) string { return t.Local().Format(time.DateTime) }
