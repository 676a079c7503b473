package placement

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// viewWithServices returns a View with one healthy balancer per service, named lb1, lb2 and so on. lb1 holds the address, and
// names lists the backends that clients use.
func viewWithServices(names []string, services ...*fsm.Service) View {
	view := View{Addresses: []Address{{Holder: "lb1"}}}
	for i, service := range services {
		id := fmt.Sprintf("lb%d", i+1)
		view.Members = append(view.Members, Candidate{
			Member: fsm.Member{ID: id, Name: id, Role: fsm.RoleBalancer, Priority: 100}, Voter: true, Reachable: true, CaughtUp: true,
			Report: &fsm.Report{Health: fsm.HealthOK, Priority: 100, Service: service},
		})
	}
	for _, name := range names {
		view.Demand.Backends = append(view.Demand.Backends, fsm.Usage{Name: name, Size: 1})
	}
	return view
}

func serviceWith(backends ...fsm.Backend) *fsm.Service { return &fsm.Service{Backends: backends} }

// TestAbilities checks, for each state of a backend on a standby, whether the status lists the standby as able to serve that
// backend. If the status also warns that the standby lacks the backend, the list must agree with the warning.
func TestAbilities(t *testing.T) {
	works := []fsm.Backend{usedBackend("app", 1)}
	for name, tc := range map[string]struct {
		standby *fsm.Service
		want    Ability
	}{
		"works":        {serviceWith(works...), AbilityServes},
		"broken":       {serviceWith(fsm.Backend{Name: "app", State: fsm.BackendBroken}), AbilityCannot},
		"shut":         {serviceWith(fsm.Backend{Name: "app", State: fsm.BackendShut}), AbilityCannot},
		"absent":       {serviceWith(fsm.Backend{Name: "app", State: fsm.BackendAbsent}), AbilityCannot},
		"backup":       {serviceWith(fsm.Backend{Name: "app", State: fsm.BackendBroken, Backup: true}), AbilityBackup},
		"backup fails": {serviceWith(fsm.Backend{Name: "app", State: fsm.BackendBroken, Backup: true, Failing: true}), AbilityCannot},
		"dead":         {&fsm.Service{Backends: works, Dead: true}, AbilityCannot},
		"stopped":      {&fsm.Service{Backends: works, Stopped: true}, AbilityCannot},
		"overdue":      {&fsm.Service{Backends: works, Overdue: true}, AbilityUnknown},
		"not listed":   {serviceWith(), AbilityUnknown},
		"no backends":  {nil, AbilityUnknown},
	} {
		view := viewWithServices([]string{"app"}, serviceWith(works...), tc.standby)
		got := view.ListBackendsInUse()[0].Balancers["lb2"]
		if got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
		if warned := len(Decide(view, time.Now()).Verdicts[0].Lacking["lb2"]) > 0; warned && got != AbilityCannot && got != AbilityBackup {
			t.Errorf("%s: %s, although there is a warning", name, got)
		}
	}
}

func TestAbilitiesOfSilentMemberAndWitness(t *testing.T) {
	service := serviceWith(usedBackend("app", 1))
	view := viewWithServices([]string{"app"}, service, service, nil)
	view.Members[1].Reachable, view.Members[2].Member.Role = false, fsm.RoleWitness
	want := []BackendInUse{{"app", map[string]Ability{"lb1": AbilityServes, "lb2": AbilityUnknown}}}
	if got := view.ListBackendsInUse(); !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// TestBackendsInUseOrder checks that faulty backends are listed first, that a backend which the holder has removed is omitted,
// and that the amount of traffic does not affect the order.
func TestBackendsInUseOrder(t *testing.T) {
	port := fsm.Backend{Name: "port 80", Port: true, State: fsm.BackendWorks}
	broken := func(name string) fsm.Backend { return fsm.Backend{Name: name, State: fsm.BackendBroken} }
	standby := serviceWith(port, usedBackend("large", 0), usedBackend("small", 0), broken("standby"), usedBackend("holder", 0))
	want := []string{"holder", "standby", "port 80", "large", "small"}
	for _, size := range []int{1, 1000} {
		holder := serviceWith(usedBackend("small", size), usedBackend("large", 10), port, usedBackend("standby", 1), broken("holder"), broken("unused"),
			fsm.Backend{Name: "retired", State: fsm.BackendAbsent})
		var got []string
		for _, b := range viewWithServices([]string{"large", "retired", "small", "standby", "holder"}, holder, standby, standby).ListBackendsInUse() {
			got = append(got, b.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
