package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// Ability describes whether a balancer could serve the clients of one backend or port. The status shows it for each balancer.
type Ability string

// The values of Ability. They appear in the JSON status.
const (
	AbilityServes  Ability = "serves"
	AbilityBackup  Ability = "backup" // the backend's main servers are down, and its `backup` servers answer
	AbilityCannot  Ability = "cannot"
	AbilityUnknown Ability = "unknown"
)

// BackendInUse is one row of the status's table of backends: a backend or port that clients use, and whether each balancer could
// serve it. Balancers is keyed by the balancer's name. The row contains no traffic counters, because they would change it with
// every request.
type BackendInUse struct {
	Name      string             `json:"name"`
	Balancers map[string]Ability `json:"balancers"`
}

// ListBackendsInUse returns the backends and ports that clients use, and whether each balancer could serve them. Backends that
// fail on a holder come first, then backends that fail on a standby. The rest keep their order in the Raft log (View.Demand), so
// the list is not reshuffled whenever the traffic changes.
func (v View) ListBackendsInUse() []BackendInUse {
	holders := v.servingHolders()
	var list []BackendInUse
	severities := map[string]int{}
	for _, name := range v.namesInUse(holders) {
		b := BackendInUse{Name: name, Balancers: map[string]Ability{}}
		for _, candidate := range v.Members {
			if candidate.Member.Role == fsm.RoleBalancer {
				b.Balancers[candidate.displayName()] = candidate.abilityFor(name)
				severities[name] += b.Balancers[candidate.displayName()].severity()
			}
		}
		for _, holder := range holders {
			severities[name] += b.Balancers[holder.displayName()].severity() * AbilityCannot.severity() * len(v.Members)
		}
		list = append(list, b)
	}
	slices.SortStableFunc(list, func(a, b BackendInUse) int { return severities[b.Name] - severities[a.Name] })
	return list
}

// servingHolders returns the members that currently receive the traffic of the floating IPs. It omits members that have not
// reported their backends.
func (v View) servingHolders() (holders []Candidate) {
	for _, addr := range v.Addresses {
		if addr.Moving { // Until the move is complete, clients still arrive at the previous holder.
			addr.Holder = addr.From
		}
		if candidate, _ := v.findMember(addr.Holder); candidate.reportedService() != nil {
			holders = append(holders, candidate)
		}
	}
	return holders
}

// namesInUse returns the names of the backends and ports that matter to clients: the holders' ports, the backends that used to
// work and now fail on a holder, and the backends that the Raft log lists as in use. It omits a backend that every holder has put
// into maintenance or removed from its configuration.
func (v View) namesInUse(holders []Candidate) (names []string) {
	add := func(name string) {
		wanted := slices.ContainsFunc(holders, func(candidate Candidate) bool {
			backend, _ := candidate.reportedService().FindBackend(name)
			return shouldServe(candidate.reportedService(), backend)
		})
		if (wanted || len(holders) == 0) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, candidate := range holders {
		for _, backend := range candidate.reportedService().Backends {
			if backend.Port || (backend.Failing && backend.Proven) {
				add(backend.Name)
			}
		}
	}
	for _, usage := range v.Demand.Backends {
		add(usage.Name)
	}
	return names
}

// abilityFor returns whether the member could serve the clients of the named backend or port.
func (c Candidate) abilityFor(name string) Ability {
	service := c.reportedService()
	switch {
	case c.PortsClosed:
		return AbilityCannot
	case service == nil || !c.Reachable: // The last report of a member that no longer answers the leader is out of date.
		return AbilityUnknown
	}
	switch backend, _ := service.FindBackend(name); {
	case canServe(service, backend, backend):
		return AbilityServes
	case service.Dead, service.Stopped && !service.Overdue, backend.Failing:
		return AbilityCannot
	case answersFromBackup(backend):
		return AbilityBackup
	case backend.State == fsm.BackendUnknown:
		return AbilityUnknown
	}
	return AbilityCannot
}

// severity returns how bad the ability is for clients: 2 if they would not be served, 1 if only backup servers would answer, and
// otherwise 0. An unknown state is 0, so that a reload of HAProxy does not reorder the backends in the status.
func (a Ability) severity() int {
	switch a {
	case AbilityCannot:
		return 2
	case AbilityBackup:
		return 1
	default:
		return 0
	}
}
