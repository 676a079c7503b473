package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file handles a holder whose backends look healthy, but whose clients get only 5xx errors (fsm.Service.Starved). A move
// does not help if the errors come from a single client's bad requests, or from broken servers that all balancers share. Each
// balancer therefore sends HTTP requests to its own HAProxy, and the address moves only to a standby on which fewer of them fail
// than on the holder.

// servesOnlyErrors reports whether the clients of candidate get only 5xx errors, or did so when candidate last held an address.
// The Raft log remembers that state until the member gives good responses again, so neither a restart of its daemon nor a move of
// the address clears it.
func (p *placer) servesOnlyErrors(candidate Candidate) bool {
	service, isLogged := candidate.reportedService(), slices.Contains(p.Demand.Starved, candidate.Member.ID)
	isStarting := candidate.Report == nil || candidate.Report.Health == fsm.HealthUnknown
	switch {
	case service == nil && !isStarting:
		return false
	case service == nil, !candidate.Reachable, service.Dead, service.Overdue:
		return isLogged
	case p.holdsAny(candidate):
		return service.Starved || (isLogged && !service.StarvingEnded)
	}
	return isLogged && (!service.Asked || service.Unanswered > p.countUsuallyUnanswered())
}

// countUsuallyUnanswered returns how many of the HTTP requests with which a balancer tests its own HAProxy fail even on a holder
// whose clients are served, for example because the requests lack a site's host name. A standby whose clients once got only 5xx
// errors counts as recovered if no more than that many fail on it.
func (p *placer) countUsuallyUnanswered() (n int) {
	for _, member := range p.Members {
		if service := member.reportedService(); p.holdsAny(member) && service != nil && service.StarvingEnded {
			n = max(n, service.Unanswered)
		}
	}
	return n
}

// answersMoreOwnRequests reports whether the holder's clients get only 5xx errors, and the standby would probably do better. Each
// balancer tests its own HAProxy with HTTP requests, and fewer of them must fail on the standby than on the holder.
func (p *placer) answersMoreOwnRequests(holder, standby Candidate) bool {
	atHolder, atStandby := holder.reportedService(), standby.reportedService()
	if atHolder == nil || atStandby == nil {
		return false
	}
	return p.servesOnlyErrors(holder) && atStandby.Asked && atStandby.Unanswered < atHolder.Unanswered
}

// withMembersServingOnlyErrors returns inUse, the list of the backends that clients use, with the IDs of the members whose
// clients get only 5xx errors added to its Starved field. changed is true if that set of members differs from the set in the Raft
// log.
func (p *placer) withMembersServingOnlyErrors(inUse fsm.Demand) (next fsm.Demand, changed bool) {
	for _, candidate := range p.Members {
		if p.servesOnlyErrors(candidate) {
			inUse.Starved = append(inUse.Starved, candidate.Member.ID)
		}
	}
	slices.Sort(inUse.Starved)
	return inUse, !slices.Equal(inUse.Starved, p.Demand.Starved)
}
