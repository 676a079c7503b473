package api

import (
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
	// maxListedFaults is how many faults the page lists below the time line.
	maxListedFaults = 6
)

// pageTimeline shows who has had an address, and who was faulty.
type pageTimeline struct {
	From, To time.Time
	Lanes    []lane
	Faults   []view.Fault // the newest first
}

// lane is the past of one member.
type lane struct {
	Name                  string
	Held, Faults, Outages []bar // Outages are drawn over Faults.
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
	for _, m := range p.Members {
		l := lane{Name: m.ID, Held: t.drawHolding(slices.Concat(p.listFirstHolders(moves, t.From), moves), m.ID)}
		l.Faults, l.Outages = t.drawFaults(faults, m.ID)
		t.Lanes = append(t.Lanes, l)
	}
	t.Faults = slices.Clone(faults[max(0, len(faults)-maxListedFaults):])
	slices.Reverse(t.Faults)
	return t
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

// drawHolding returns a bar for each time that member has had an address.
func (t *pageTimeline) drawHolding(moves []view.Transition, member string) (bars []bar) {
	for i, m := range moves {
		if m.To != member {
			continue
		}
		end := t.To
		if next := slices.IndexFunc(moves[i+1:], func(later view.Transition) bool { return later.IP == m.IP }); next >= 0 {
			end = moves[i+1+next].At
		}
		bars = t.addBar(bars, m.At, end, fmt.Sprintf("%s had %s", member, m.IP))
	}
	return bars
}

// drawFaults returns a bar for each fault of member, and one for each outage that these faults have caused.
func (t *pageTimeline) drawFaults(faults []view.Fault, member string) (bars, outages []bar) {
	for _, f := range faults {
		if f.Member != member {
			continue
		}
		bars = t.addBar(bars, f.At, f.End(t.To), formatClock(f.At)+": "+f.Fact)
		for _, o := range f.Outages {
			outages = t.addBar(outages, o.At, o.Until, formatClock(o.At)+": "+f.Explain())
		}
	}
	return bars, outages
}

// addBar appends a bar at its place, unless it has ended before the time line begins.
func (t *pageTimeline) addBar(bars []bar, from, to time.Time, text string) []bar {
	if to.Before(t.From) {
		return bars
	}
	percentOf := func(at time.Time) float64 {
		return min(max(100*float64(at.Sub(t.From))/float64(t.To.Sub(t.From)), 0), 100)
	}
	left := min(percentOf(from), 100-narrowestBar)
	return append(bars, bar{Left: fmt.Sprintf("%.2f%%", left), Width: fmt.Sprintf("%.2f%%", max(percentOf(to)-left, narrowestBar)), Text: text})
}

func formatClock(t time.Time) string { return t.Local().Format(time.DateTime) }
