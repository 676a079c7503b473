package notify

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/internal/view"
)

// rankSenders returns the other members that have targets for alerts and answer, and this node, the most promising
// sender first. Members with the same status get the same order: ties are broken by name.
func rankSenders(status view.Diagnosis) []view.Member {
	senders := slices.DeleteFunc(slices.Clone(status.Members), func(m view.Member) bool {
		return m.ID != status.Self && (m.LacksAlerts || m.State == view.StateUnreachable)
	})
	slices.SortFunc(senders, func(a, b view.Member) int {
		return cmp.Or(cmp.Compare(rateRisk(a, status), rateRisk(b, status)), cmp.Compare(a.ID, b.ID))
	})
	return senders
}

// rateRisk returns how likely it is that an alert of m does not get out during an outage, as a number that is 0 at
// best.
func rateRisk(m view.Member, status view.Diagnosis) int {
	hasFailed := slices.ContainsFunc(status.Problems, func(f view.Finding) bool {
		return f.Code == view.CannotAlert && f.Member == m.ID
	})
	switch {
	case hasFailed, m.PublicFault != "", m.AwaitsAddress:
		return 2
	case status.Holds(m): // What has cut off the clients may have cut off the mail too.
		return 1
	}
	return 0
}

// countBetterSenders returns how many members get the chance to send the alert about an outage before this node.
func countBetterSenders(status view.Diagnosis) (count int) {
	for _, m := range rankSenders(status) {
		if m.ID == status.Self {
			break
		}
		count++
	}
	return count
}
