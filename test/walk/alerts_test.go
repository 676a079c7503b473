package walk

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// findingAlerts has the situations of the gallery in which no other alert tells of a lasting problem.
var findingAlerts = map[string]string{
	"backend-down": "backends lb1", "damped": "damped lb1", "firewall": "publicly_unreachable lb1", "firewall-quiet-site": "publicly_unreachable lb1",
	"paused": "paused", "public-route-lost": "publicly_unreachable lb1", "recovered": "too_few", "token-expired": "cannot_write lb1",
	"damped-all": "damped lb1, damped lb2, damped lb3", "layer2-paused": "paused",
	"holder-stopped-standbys-fail": "check lb2, check lb3",
	"layer2-clients-missing":       "clients_missing lb2",
	"inside-carrier-lost":          "publicly_unreachable lb1",
	"inside-crossed":               "publicly_unreachable lb2",
	// These take the place of the alert about FAULT. Only when it is due does a node ask whether another machine keeps the address.
	"layer2-isolated": "no_leader lb1", "layer2-no-majority": "no_leader lb2", "layer2-kept-elsewhere": "no_leader lb2, no_leader lb3",
}

// TestLastingProblemsHaveOneAlert checks which findings would be sent if a situation of the gallery lasted.
func TestLastingProblemsHaveOneAlert(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, each := range situations {
		t.Run(each.name, func(t *testing.T) {
			t.Parallel()
			withSite(t, each.shape, func(s *site) {
				each.play(s)
				s.advance(settle)
				if got, want := strings.Join(s.listLastingFindings(), ", "), findingAlerts[each.name]; got != want {
					s.failf("alerts for %q, want %q", got, want)
				}
			})
		})
	}
}

// listLastingFindings returns the code and the member of each EventFinding that continues.
func (s *site) listLastingFindings() (lasting []string) {
	for _, m := range s.machines {
		last := map[string]fsm.Event{}
		s.locked(func() {
			for _, e := range m.events {
				if e.Kind == fsm.EventFinding && m.daemon != nil {
					last[strings.TrimSpace(e.Finding+" "+e.Subject)] = e
				}
			}
		})
		maps.DeleteFunc(last, func(_ string, e fsm.Event) bool { return e.Phase != fsm.PhaseBegan })
		lasting = append(lasting, slices.Sorted(maps.Keys(last))...)
	}
	return lasting
}
