package outside

import (
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestClientsOfANewHolder checks in which cases a single use of a client's connection keeps a new holder from being reported as
// unreachable when probes of it fail. The holder gets the floating IP at second 0.
func TestClientsOfANewHolder(t *testing.T) {
	for name, tt := range map[string]struct {
		movedFor       fsm.Symptom
		usedAt, lostAt int // seconds after the IP's move at which a client last sends data, and at which probes start to fail
		want           fsm.Visits
	}{
		"the silence follows the address":  {fsm.SymptomSilence, 1, 4, fsm.VisitsNone},
		"the connection outlives the loss": {fsm.SymptomSilence, 5, 4, fsm.VisitsOld},
		"the loss comes much later":        {fsm.SymptomSilence, 20, 24, fsm.VisitsOld},
		"the move had another reason":      {"", 1, 4, fsm.VisitsOld},
	} {
		movedAt := time.Now()
		at := func(second int) time.Time { return movedAt.Add(time.Duration(second) * time.Second) }
		w := newKernelWatcher(&fakeKernel{}, Options{}, floatingIP, "lb1")
		w.state.Transitions = []fsm.Transition{{At: movedAt, IP: floatingIP, Failure: fsm.Failure{Symptom: tt.movedFor}}}
		now := at(tt.lostAt).Add(noClientsDelay)
		w.traffic = trafficHistory{sampledAt: now, isComplete: true, wasComplete: true, byPort: map[netip.AddrPort]*portTraffic{
			netip.AddrPortFrom(floatingIP, 443): {activity: eventTimes{at(tt.usedAt)}},
		}}
		if got := w.classifyClients(&clientWatch{ports: []uint16{443}, startedAt: at(tt.lostAt)}, floatingIP, now); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

func (*fakeKernel) Queue(netip.AddrPort) (waiting int, listening bool, err error) {
	return 0, true, nil
}

// FindListeners finds no closed port.
func (*fakeKernel) FindListeners([]netip.Addr, []uint16) (map[uint16][]netip.Addr, error) {
	return map[uint16][]netip.Addr{}, nil
}
