package api

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// page is the data of page.html.
type page struct{ snapshot }

// Title returns the verdict if anything is wrong, and otherwise where the addresses are.
func (p page) Title() string {
	if len(p.Problems) > 0 {
		return p.Verdict()
	}
	return p.Headline()
}

// Listed reports whether the page says where each address is, because the title does not, or findings follow the title.
func (p page) Listed() bool { return len(p.Addresses) > 1 || len(p.Problems) > 0 }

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
