package api

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// page is the data of page.html.
type page struct {
	snapshot
	Moves []view.Transition // the newest first
}

// Title returns the verdict if anything is wrong, and otherwise where the addresses are.
func (p page) Title() string {
	if len(p.Problems) > 0 {
		return p.Verdict()
	}
	return p.Headline()
}

// Listed reports whether the page says where each address is, because the title does not, or findings follow the title.
func (p page) Listed() bool { return len(p.Addresses) > 1 || len(p.Problems) > 0 }

// WithoutHolder reports whether no machine has the addresses, whatever the log says. That is so on the members' own network
// while there is no leader, because only the leader holds addresses there.
func (p page) WithoutHolder() bool {
	return p.OnOwnNetwork() && p.Raft.Leader == "" && !p.Electing() && p.Others == nil
}

// Sorted returns the members, with the holders of addresses first.
func (p page) Sorted() []view.Member {
	holders := slices.DeleteFunc(slices.Clone(p.Members), func(m view.Member) bool { return !p.Holds(m) })
	return append(holders, slices.DeleteFunc(slices.Clone(p.Members), p.Holds)...)
}

// Balancers returns the sorted members without the witnesses.
func (p page) Balancers() []view.Member {
	return slices.DeleteFunc(p.Sorted(), func(m view.Member) bool { return m.Role != fsm.RoleBalancer })
}

// listFailedChecks returns the failed checks of m that have output, which the page shows collapsed. A member that was shut
// down has none.
func listFailedChecks(m view.Member) []view.Check {
	return slices.DeleteFunc(slices.Clone(m.Checks), func(c view.Check) bool { return c.OK || c.Output == "" || m.Off })
}

// serviceRow is a row of the table that says who can serve the clients. It has a cell for each of the page's Balancers.
type serviceRow struct {
	Name  string
	Cells []serviceCell
}

type serviceCell struct {
	Ability placement.Ability
	Text    string
}

var abilityWords = map[placement.Ability]string{placement.AbilityServes: "serves", placement.AbilityBackup: "backup servers only", placement.AbilityCannot: "cannot"}

// ServiceRows returns a row that says whether clients reach each balancer, and then a row for each backend in use. The first
// row is left out if the reachability of no balancer is known.
func (p page) ServiceRows() (rows []serviceRow) {
	balancers := p.Balancers()
	if slices.ContainsFunc(balancers, func(m view.Member) bool { return m.PubliclyReachable != nil }) {
		row := serviceRow{Name: "clients reach it"}
		for _, m := range balancers {
			row.Cells = append(row.Cells, describeReachability(m))
		}
		rows = append(rows, row)
	}
	if p.Backends == nil {
		return rows
	}
	for _, b := range p.Backends.InUse {
		row := serviceRow{Name: b.Name}
		for _, m := range balancers {
			ability := b.Balancers[m.ID]
			row.Cells = append(row.Cells, serviceCell{ability, cmp.Or(abilityWords[ability], "unknown")})
		}
		rows = append(rows, row)
	}
	return rows
}

// describeReachability returns the cell that says whether clients would reach m.
func describeReachability(m view.Member) serviceCell {
	switch {
	case m.PubliclyReachable == nil:
		return serviceCell{placement.AbilityUnknown, "unknown"}
	case *m.PubliclyReachable:
		return serviceCell{placement.AbilityServes, "yes"}
	}
	return serviceCell{placement.AbilityCannot, "no"}
}
