package api

import (
	"cmp"
	"fmt"
	"net/netip"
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
	Name                                           string
	IsFormer                                       bool // it is no longer a member
	Held, Faults, Silent, Unknown, Doubts, Outages []bar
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
	holdings := listHoldings(view.GroupMoves(moves), p.Addresses, t.To)
	for i, m := range slices.Concat(p.Members, p.listFormerMembers()) {
		l := t.drawFaults(faults, m)
		l.Held, l.IsFormer = t.drawHoldings(holdings, m.ID), i >= len(p.Members)
		if p.HasOldView() && p.Raft.LastContactMS != nil {
			lastContact := p.Time.Add(-time.Duration(*p.Raft.LastContactMS) * time.Millisecond)
			text := formatClock(lastContact) + ": the last news from the leader"
			l.Unknown = t.addBar(l.Unknown, lastContact, t.To, text)
		}
		if !l.IsFormer || len(l.Held)+len(l.Faults)+len(l.Silent) > 0 {
			t.Lanes = append(t.Lanes, l)
		}
	}
	return t
}

// HasDoubts reports whether the legend must explain the bar for a doubt.
func (t *pageTimeline) HasDoubts() bool {
	return slices.ContainsFunc(t.Lanes, func(l lane) bool { return len(l.Doubts) > 0 })
}

// HasUnknown reports whether the legend must explain the bar for an unknown time.
func (t *pageTimeline) HasUnknown() bool {
	return slices.ContainsFunc(t.Lanes, func(l lane) bool { return len(l.Unknown) > 0 })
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

// listFirstHolders returns who had each address before the first of the moves, as if it had moved there at the given time.
func (p page) listFirstHolders(moves []view.Transition, at time.Time) (first []view.Transition) {
	holders := map[netip.Addr]string{}
	for _, ip := range p.Addresses {
		holders[ip.IP] = ip.Holder
	}
	for _, move := range slices.Backward(moves) {
		holders[move.IP] = move.From
	}
	for _, ip := range p.Addresses {
		first = append(first, view.Transition{At: at, IP: ip.IP, To: holders[ip.IP]})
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

// holding is the time from a move until the last of its addresses has moved on.
type holding struct {
	view.Move
	until time.Time // zero if the addresses have been removed from the configuration: no record says when that was
}

// listHoldings returns the holding that each of the moves begins. addresses are those that the site has now.
func listHoldings(moves []view.Move, addresses []view.Address, now time.Time) []holding {
	leftAt := map[netip.Addr]time.Time{}
	for _, ip := range addresses {
		leftAt[ip.IP] = now
	}
	holdings := make([]holding, len(moves))
	for i, move := range slices.Backward(moves) {
		holdings[i].Move = move
		for _, ip := range move.Addresses {
			if leftAt[ip].After(holdings[i].until) {
				holdings[i].until = leftAt[ip]
			}
			leftAt[ip] = move.At
		}
	}
	return holdings
}

// drawHoldings returns a bar for each time that member has had addresses.
func (t *pageTimeline) drawHoldings(holdings []holding, member string) (bars []bar) {
	for _, h := range holdings {
		switch {
		case h.To != member:
		case h.until.IsZero():
			bars = t.addBar(bars, h.At, h.At, fmt.Sprintf("%s got %s, since removed", member, h.NameAddresses()))
		default:
			bars = t.addBar(bars, h.At, h.until, fmt.Sprintf("%s had %s", member, h.NameAddresses()))
		}
	}
	return bars
}

// drawFaults returns a lane with a bar for each fault of m, each outage at m, and each time of which nothing is known.
func (t *pageTimeline) drawFaults(faults []view.Fault, m view.Member) lane {
	l := lane{Name: m.ID}
	for _, f := range faults {
		text := formatClock(f.At) + ": " + f.Fact
		switch {
		case f.Code == view.NotRunning:
			l.Unknown = t.addBar(l.Unknown, f.At, f.End(t.To), text)
		case f.Member != m.ID:
		case cmp.Or(f.Topic, f.Code.Meaning().Topic) == view.TopicContact: // Stored records may lack the Topic.
			l.Silent = t.addBar(l.Silent, f.At, f.End(t.To), text)
		default:
			l.Faults = t.addBar(l.Faults, f.At, f.End(t.To), text)
		}
		for _, o := range f.ListOutagesAt(m.ID, t.To) {
			explanation := f.Explain()
			if f.Health == view.HealthDegraded && f.Until != nil { // Explain leaves the length to the list's column.
				explanation += " (" + f.FormatLength() + ")"
			}
			bars := &l.Outages
			if o.IsUncertain {
				bars = &l.Doubts
			}
			*bars = t.addBar(*bars, o.At, o.Until, formatClock(o.At)+": "+explanation)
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
