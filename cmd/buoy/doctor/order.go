package doctor

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/internal/view"
)

// stateOrder has the states in the order in which the findings are shown.
var stateOrder = map[State]int{Problem: 0, Warning: 1, Skipped: 2, OK: 2}

// SortByHarm orders the problems and warnings by their harm to clients, before all other findings. Findings of equal harm keep their
// order, in which an operator should solve them.
func SortByHarm(found []Finding) {
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(stateOrder[a.State], stateOrder[b.State]), cmp.Compare(a.Code.Meaning().Harm, b.Code.Meaning().Harm))
	})
	view.PutCauseFirst(found, func(f Finding) view.Finding { return *cmp.Or(f.inStatus, &view.Finding{}) })
}
