package outside

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// noListenerKernel simulates a machine on which nothing listens at any port, and counts the queries for listeners.
type noListenerKernel struct {
	fakeKernel
	asked int
}

func (k *noListenerKernel) FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error) {
	k.asked++
	return map[uint16][]netip.Addr{ports[0]: make([]netip.Addr, len(ips))}, nil
}

// TestClosedPortsOfManyAddresses checks that one question to the kernel finds a closed port at all floating IPs.
func TestClosedPortsOfManyAddresses(t *testing.T) {
	kernel := &noListenerKernel{}
	w := newKernelWatcher(&kernel.fakeKernel, Options{}, floatingIP, "lb1")
	local := w.location.Load().LocalAddrs
	for ip := floatingIP.Next(); len(w.addresses) < 16; ip = ip.Next() {
		w.addresses, local[ip] = append(w.addresses, ip), ip
	}
	w.network = kernel
	if closed := w.findClosedEndpoints(nil); kernel.asked != 1 || len(closed) != len(w.addresses) {
		t.Errorf("one round has asked the kernel %d times, and found %v", kernel.asked, closed)
	}

	unlocated := w.addresses[1]
	delete(local, unlocated)
	if slices.ContainsFunc(w.findClosedEndpoints(nil), func(at netip.AddrPort) bool { return at.Addr() == unlocated }) {
		t.Errorf("%v has no local address any more, but keeps its closed port", unlocated)
	}
}

// TestLargeSiteDelaysOnlySteadyResults checks that a member that probes many ports reports a failed probe at once, but waits
// before it reports that another probe now works reliably.
func TestLargeSiteDelaysOnlySteadyResults(t *testing.T) {
	w, now := &Watcher{peers: map[string]*peerBalancer{"lb2": {}}}, time.Now()
	for port := range uint16(manyTargets + 1) {
		w.targets = append(w.targets, probeTarget{
			port: port + 1, daemon: daemonRun{member: "lb2"}, loggedAsWorking: true, history: &probeHistory{assumedUp: true},
		})
	}
	want := func(after time.Duration, results ...fsm.ProbeResult) {
		t.Helper()
		var facts fsm.Outside
		w.addProbeResults(&facts, now.Add(after))
		if got := []fsm.ProbeResult{facts.Probes[0].Result, facts.Probes[1].Result}; !slices.Equal(got, results) {
			t.Errorf("after %v: %v, want %v", after, got, results)
		}
	}
	want(0, fsm.ProbeAnswered, fsm.ProbeAnswered)
	w.targets[0].history.recordOutcome(true, false)
	w.targets[1].history.down = true
	want(time.Second, fsm.ProbeAnswered, fsm.ProbeSilent)
	want(steadyReportInterval, fsm.ProbeSteady, fsm.ProbeSilent)
}
