package api

import (
	"html/template"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// page is the data of page.html.
type page struct {
	view.Diagnosis
	// ID and history are those of the snapshot.
	ID      string
	history view.Timeline
	// ShownHealth colours the page. addressHealths has the colour that each address gets because of its clients.
	ShownHealth    view.Health
	addressHealths map[netip.Addr]view.Health
	marks          markIndex
}

func newPage(s *snapshot) page {
	clients := s.JudgeClients()
	p := page{
		Diagnosis: s.Diagnosis, ID: s.id(), history: s.timeline(),
		ShownHealth: clients.Health(), addressHealths: map[netip.Addr]view.Health{},
	}
	for _, a := range clients.Addresses {
		p.addressHealths[a.IP] = a.PageHealth()
	}
	p.marks = indexMarks(p.Status, p.addressHealths)
	return p
}

// Title returns the verdict if anything is wrong, and otherwise where the addresses are.
func (p page) Title() string {
	if p.ShownHealth != view.HealthOK {
		return p.Verdict()
	}
	return p.Headline()
}

// FormatTime returns the time of the status.
func (p page) FormatTime() string { return formatClockWithZone(p.Time) }

// formatClockWithZone returns at with the name of the time zone that the whole page uses.
func formatClockWithZone(at time.Time) string { return formatClock(at) + at.Local().Format(" MST") }

// formatIcon returns the tab's icon for health as a URL. An unknown health gets a grey icon.
func formatIcon(health view.Health) template.URL {
	const circle, triangle = "M8 0a8 8 0 100 16A8 8 0 008 0", "M8 0l8 15H0z"
	colour, outline, sign := "767676", circle, "M4 8h8"
	switch health {
	case view.HealthOK:
		colour, sign = "1b7f4b", "M4 8l3 3 5-6"
	case view.HealthWarning:
		colour, outline, sign = "b07800", triangle, "M8 5v5m0 1v2"
	case view.HealthDegraded:
		colour, outline, sign = "c62828", triangle, "M8 5v5m0 1v2"
	}
	svg := "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'>" +
		"<path fill='#" + colour + "' d='" + outline + "'/>" +
		"<path fill='none' stroke='white' stroke-width='2' d='" + sign + "'/></svg>"
	return template.URL("data:image/svg+xml," + url.PathEscape(svg))
}

// Listed reports whether the page says where each address is, because the title does not, or findings follow the title.
func (p page) Listed() bool { return len(p.Addresses) > 1 || p.ShownHealth != view.HealthOK }

// Sorted returns the members, with the holders of addresses first.
func (p page) Sorted() []view.Member {
	holders := slices.DeleteFunc(slices.Clone(p.Members), func(m view.Member) bool { return !p.Holds(m) })
	return append(holders, slices.DeleteFunc(slices.Clone(p.Members), p.Holds)...)
}

// Balancers returns the sorted members without the witnesses.
func (p page) Balancers() []view.Member {
	return slices.DeleteFunc(p.Sorted(), func(m view.Member) bool { return m.Role != fsm.RoleBalancer })
}

// KnowsReachability reports whether it is known of any balancer whether clients reach it.
func (p page) KnowsReachability() bool {
	return slices.ContainsFunc(p.Members, func(m view.Member) bool { return m.PubliclyReachable != nil })
}
