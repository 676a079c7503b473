package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// Clients starve at a holder if good answers have stopped, and errors come instead. One visitor can make it look that way, and so
// can servers that all balancers share. So the balancers send requests to themselves, and only a standby that answers more of
// them is worth a trial.

// ownRequestName stands for these requests among the names of backends that a standby lacks.
const ownRequestName = "the site's home page"

// isStarved reports whether clients starve at c, or have done so when it last was a holder. Only a good answer clears it.
func (p *placer) isStarved(c Candidate) bool {
	s, isLogged := c.reportedService(), slices.Contains(p.Demand.Starved, c.Member.ID)
	isStarting := c.Report == nil || c.Report.Health == fsm.HealthUnknown
	switch {
	case s == nil && !isStarting:
		return false
	case s == nil, !c.Reachable, s.Dead, s.Overdue:
		return isLogged
	case slices.ContainsFunc(p.Addresses, func(a Address) bool { return a.Holder == c.Member.ID }):
		return s.Starved || (isLogged && !s.StarvingEnded)
	}
	return isLogged && (!s.Asked || s.Unanswered > p.countUsuallyUnanswered())
}

// countUsuallyUnanswered returns how many of its own requests a holder leaves unanswered although its clients are served.
func (p *placer) countUsuallyUnanswered() (n int) {
	for _, a := range p.Addresses {
		holder, _ := p.findMember(a.Holder)
		if s := holder.reportedService(); s != nil && s.StarvingEnded {
			n = max(n, s.Unanswered)
		}
	}
	return n
}

// answersBetter reports whether clients starve at the holder, and c answers more of its own requests than the holder does.
func (p *placer) answersBetter(holder, c Candidate) bool {
	here, there := holder.reportedService(), c.reportedService()
	return here != nil && there != nil && p.isStarved(holder) && there.Asked && there.Unanswered < here.Unanswered
}

// withStarved returns d with the members at which clients starve, and whether that is news.
func (p *placer) withStarved(d fsm.Demand) (next fsm.Demand, changed bool) {
	for _, c := range p.Members {
		if p.isStarved(c) {
			d.Starved = append(d.Starved, c.Member.ID)
		}
	}
	slices.Sort(d.Starved)
	return d, !slices.Equal(d.Starved, p.Demand.Starved)
}
