package fsm

import "slices"

// Ability is what a balancer would do for the clients of one backend or port.
type Ability string

// The values of Ability.
const (
	AbilityServes  Ability = "serves"
	AbilityBackup  Ability = "backup" // only backup servers answer
	AbilityCannot  Ability = "cannot"
	AbilityUnknown Ability = "unknown"
)

// BackendInUse is a backend or port that clients use, with the Ability of each balancer by the balancer's name. It has no
// numbers, because those change with every request.
type BackendInUse struct {
	Name      string             `json:"name"`
	Balancers map[string]Ability `json:"balancers"`
}

// ListBackendsInUse returns what each balancer would do for the ports and backends that clients use. Faults come first, those
// of a holder before all others. The rest is in the order of the Demand, which changes only with an entry in the log.
func ListBackendsInUse(v View) []BackendInUse {
	holders := v.servingHolders()
	var list []BackendInUse
	faults := map[string]int{}
	for _, name := range v.namesInUse(holders) {
		b := BackendInUse{Name: name, Balancers: map[string]Ability{}}
		for _, c := range v.Members {
			if c.Member.Role == RoleBalancer {
				b.Balancers[c.label()] = c.abilityFor(name)
				faults[name] += b.Balancers[c.label()].severity()
			}
		}
		for _, holder := range holders {
			faults[name] += b.Balancers[holder.label()].severity() * AbilityCannot.severity() * len(v.Members)
		}
		list = append(list, b)
	}
	slices.SortStableFunc(list, func(a, b BackendInUse) int { return faults[b.Name] - faults[a.Name] })
	return list
}

// servingHolders returns the members at which clients arrive, as far as they have reported their backends.
func (v View) servingHolders() (holders []Candidate) {
	for _, a := range v.Addresses {
		if a.Moving { // Its clients are still at the member that it leaves.
			a.Holder = a.From
		}
		if c, _ := v.member(a.Holder); c.service() != nil {
			holders = append(holders, c)
		}
	}
	return holders
}

// namesInUse returns the ports of the holders, the backends that fail there, and the backends of the Demand. As in shortfall,
// a backend that the holders have shut or retired does not count.
func (v View) namesInUse(holders []Candidate) (names []string) {
	add := func(name string) {
		wanted := slices.ContainsFunc(holders, func(c Candidate) bool {
			b, _ := c.service().backend(name)
			return c.service().wants(b)
		})
		if (wanted || len(holders) == 0) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, c := range holders {
		for _, b := range c.service().Backends {
			if b.Port || b.Failing && b.Proven {
				add(b.Name)
			}
		}
	}
	for _, u := range v.Demand.Backends {
		add(u.Name)
	}
	return names
}

// abilityFor returns what c would do for the clients of the backend or port with this name.
func (c Candidate) abilityFor(name string) Ability {
	s := c.service()
	switch {
	case c.PortsClosed:
		return AbilityCannot
	case s == nil || !c.Reachable: // The report of a member that does not answer is out of date.
		return AbilityUnknown
	}
	switch b, _ := s.backend(name); {
	case s.serves(b):
		return AbilityServes
	case s.Dead, s.Stopped && !s.Overdue, b.Failing:
		return AbilityCannot
	case b.answersFromBackup():
		return AbilityBackup
	case b.State == BackendUnknown:
		return AbilityUnknown
	}
	return AbilityCannot
}

// severity returns how bad a is for clients. An unknown state is no fault, so that a reload does not reorder the list.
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
