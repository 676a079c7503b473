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
	Name         string
	Held, Faults []bar
}

// bar is a stretch of time. Left and Width are in percent of the time line.
type bar struct {
	Left, Width string
	Health      view.Health // of a fault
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
		t.Lanes = append(t.Lanes, lane{Name: m.ID, Held: t.drawHolding(moves, m.ID), Faults: t.drawFaults(faults, m.ID)})
	}
	t.Faults = slices.Clone(faults[max(0, len(faults)-maxListedFaults):])
	slices.Reverse(t.Faults)
	return t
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

// measureTimeline returns how far the time line looks back.
func (p page) measureTimeline() time.Duration {
	span := time.Duration(0)
	note := func(at time.Time) {
		if age := p.Time.Sub(at); age < longestTimeline {
			span = max(span, age+age/20, shortestTimeline)
		}
	}
	for _, m := range p.history.Moves {
		note(m.At)
	}
	for _, f := range p.history.Faults {
		note(f.At)
	}
	if span == 0 {
		return longestTimeline
	}
	return min(span, longestTimeline)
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
		bars = t.addBar(bars, m.At, end, bar{Text: fmt.Sprintf("%s has got %s at %s", member, m.IP, formatClock(m.At))})
	}
	return bars
}

// drawFaults returns a bar for each fault of member.
func (t *pageTimeline) drawFaults(faults []view.Fault, member string) (bars []bar) {
	for _, f := range faults {
		end := t.To
		if f.Until != nil {
			end = *f.Until
		}
		if f.Member == member {
			bars = t.addBar(bars, f.At, end, bar{Health: f.Health, Text: formatClock(f.At) + ": " + f.Fact})
		}
	}
	return bars
}

// addBar appends b at its place, unless it has ended before the time line begins.
func (t *pageTimeline) addBar(bars []bar, from, to time.Time, b bar) []bar {
	if to.Before(t.From) {
		return bars
	}
	percentOf := func(at time.Time) float64 {
		return min(max(100*float64(at.Sub(t.From))/float64(t.To.Sub(t.From)), 0), 100)
	}
	left := min(percentOf(from), 100-narrowestBar)
	b.Left, b.Width = fmt.Sprintf("%.2f%%", left), fmt.Sprintf("%.2f%%", max(percentOf(to)-left, narrowestBar))
	return append(bars, b)
}

func formatClock(t time.Time) string { return t.Local().Format(time.DateTime) }
