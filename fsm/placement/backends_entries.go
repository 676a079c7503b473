package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// backendEntries returns the Raft commands that update two lists in the Raft log. The first is the backends that clients use
// (fsm.Demand). The second is the faults that are tolerated on a member because it already had them when an operator moved an
// address to it (fsm.Excuse); they are dropped as the member recovers.
func (p *placer) backendEntries() (entries []fsm.Command) {
	var reported []fsm.Backend
	for _, holder := range p.Members {
		service := holder.reportedService()
		if service != nil && holder.Reachable && p.countAddresses(holder, false) > 0 && !service.Overdue {
			reported = append(reported, service.Backends...)
		}
	}
	demand, due := withReportedBackends(p.Demand, reported, p.now)
	demand.Failed = p.failedMembers
	due = due || !slices.EqualFunc(demand.Failed, p.Demand.Failed, isSameFailedMember)
	demand, bindsChanged := p.withExpectedBinds(demand)
	if demand, changed := p.withMembersServingOnlyErrors(demand); due || changed || bindsChanged {
		entries = append(entries, fsm.Command{Demand: &demand})
	}
	for _, candidate := range p.Members {
		remaining := p.remainingAcceptedFaults(candidate)
		if remaining != candidate.Excuse.Failure {
			accepted := fsm.Excuse{Member: candidate.Member.ID, Failure: remaining, At: candidate.Excuse.At}
			entries = append(entries, fsm.Command{Excuse: &accepted})
		}
	}
	return entries
}
