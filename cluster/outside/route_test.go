package outside

import (
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestWhenANewRouteIsAFault switches the default route from eth0 to eth1 at second 10, and checks whether and when the Watcher
// reports the new route as broken.
func TestWhenANewRouteIsAFault(t *testing.T) {
	for name, tt := range map[string]struct {
		ip           netip.Addr
		holder       string
		clientsUntil int           // the last second in which new clients connect
		api          *probeHistory // the state of the probe of the cloud's API; nil if the API is not probed
		failsAt      int           // the second in which the fault must be reported; 0 for never
	}{
		"the clients stop":                  {ip: floatingIP, holder: "lb1", clientsUntil: 10, failsAt: 12},
		"they go on":                        {ip: floatingIP, holder: "lb1", clientsUntil: 13},
		"they stop, and the API answers":    {ip: floatingIP, holder: "lb1", clientsUntil: 10, api: &probeHistory{answers: 1}},
		"the API is silent":                 {ip: floatingIP, holder: "lb1", api: &probeHistory{down: true}, failsAt: 11},
		"nothing speaks for it":             {ip: floatingIP, holder: "lb1", failsAt: 40},
		"the clients may be on the segment": {ip: privateIP, holder: "lb1"},
		"a standby cannot tell":             {ip: floatingIP, holder: "lb2"},
	} {
		kernel, began, clients := &fakeKernel{}, time.Now(), &portTraffic{}
		w := newKernelWatcher(kernel, Options{}, tt.ip, tt.holder)
		w.traffic.byPort = map[netip.AddrPort]*portTraffic{netip.AddrPortFrom(tt.ip, 443): clients}
		if tt.api != nil {
			w.state.Proofs = []fsm.Proof{{IP: tt.ip, Kind: fsm.ProbeAPIFromFloatingIP, Member: "lb1"}}
			w.targets = []probeTarget{{probeKey: probeKey{fsm.ProbeAPIFromFloatingIP, tt.ip, 0}, history: tt.api}}
		}
		failsAt := 0
		for second := 1; second < 100 && failsAt == 0; second++ {
			now := began.Add(time.Duration(second) * time.Second)
			if second == 10 {
				kernel.link = "eth1"
			}
			if tt.api != nil {
				tt.api.sentAt = now
			}
			w.traffic.sampledAt = now
			clients.addSummaries(now, sampleSummary{arrived: second <= tt.clientsUntil})
			if pollKernelFault(w, now).ByTraffic {
				failsAt = second
			}
		}
		if failsAt != tt.failsAt {
			t.Errorf("%s: a fault at second %d, want %d", name, failsAt, tt.failsAt)
		}
	}
}

// TestFirstRouteFromAPrivateAddress starts a Watcher whose default route has a private source address, so that it may not lead to
// the internet, while probes of the cloud's API fail. The Watcher must report the route as broken only if the API has never
// answered over it.
func TestFirstRouteFromAPrivateAddress(t *testing.T) {
	for _, wasAnswered := range []bool{false, true} {
		w := newKernelWatcher(&fakeKernel{source: anchorIP}, Options{}, floatingIP, "lb1")
		w.location.Load().Public = []netip.Addr{publicIPOfLB2}
		api, now := &probeHistory{down: true, everAnswered: wasAnswered}, time.Now()
		w.state.Proofs = []fsm.Proof{{IP: floatingIP, Kind: fsm.ProbeAPIFromFloatingIP, Member: "lb1"}}
		w.targets = []probeTarget{{probeKey: probeKey{fsm.ProbeAPIFromFloatingIP, floatingIP, 0}, history: api}}
		pollKernelFault(w, now)
		api.sentAt = now.Add(time.Second)
		if isBlamed := pollKernelFault(w, api.sentAt).ByTraffic; isBlamed == wasAnswered {
			t.Errorf("the API has answered over this route: %v; the route is blamed: %v", wasAnswered, isBlamed)
		}
	}
}

// ruleSite is lb1 on an own network, whose default route leaves by eth0.
type ruleSite struct {
	kernel  *fakeKernel
	watcher *Watcher
	clients *portTraffic
	now     time.Time
}

func newRuleSite(settings Settings) *ruleSite {
	s := &ruleSite{kernel: &fakeKernel{}, clients: &portTraffic{}, now: time.Now()}
	s.watcher = newKernelWatcher(s.kernel, Options{Carrying: CarriedByBuoy, Settings: settings}, privateIP, "lb2")
	s.watcher.traffic.byPort = map[netip.AddrPort]*portTraffic{netip.AddrPortFrom(privateIP, 443): s.clients}
	s.watcher.state.Reports["lb1"] = fsm.Report{Health: fsm.HealthOK}
	return s
}

// play lets holder have the floating IP for some seconds, and reports whether lb1 blames its route in the last of them.
func (s *ruleSite) play(holder string, seconds int, clientsArrive bool) (isBlamed bool) {
	if state := &s.watcher.state; state.Claims[privateIP].Holder != holder {
		state.Claims[privateIP] = fsm.Holding{Holder: holder}
		state.Transitions = append(state.Transitions, fsm.Transition{IP: privateIP, To: holder, At: s.now})
	}
	for range seconds {
		s.now = s.now.Add(time.Second)
		s.watcher.traffic.sampledAt = s.now
		s.clients.addSummaries(s.now, sampleSummary{arrived: clientsArrive})
		isBlamed = pollKernelFault(s.watcher, s.now).ByTraffic
	}
	return isBlamed
}

// TestLostRoutingRule has a rule that sends the answers from the floating IP out of eth1. It is there from the start, or a hook adds it.
func TestLostRoutingRule(t *testing.T) {
	for _, byHook := range []bool{false, true} {
		s := newRuleSite(Settings{HookRuns: byHook})
		s.play("lb2", 10, false)
		if byHook {
			s.play("lb1", 1, false)
		}
		s.kernel.ruleLink = "eth1"
		for _, step := range []struct {
			name, holder, ruleLink string
			clientsArrive, want    bool
		}{
			{"the rule works", "lb1", "eth1", true, false},
			{"the site is quiet", "lb1", "eth1", false, false},
			{"the address has left", "lb2", "eth1", false, false},
			{"it is back", "lb1", "eth1", true, false},
			{"the rule is lost", "lb1", "", false, true},
			{"a standby cannot see the rule", "lb2", "", false, false},
			{"the address is back, and the rule is not", "lb1", "", false, true},
			{"the rule is back", "lb1", "eth1", true, false},
			{"it is removed, because clients need it no longer", "lb1", "", true, false},
			{"the site is quiet without it", "lb1", "", false, false},
		} {
			s.kernel.ruleLink = step.ruleLink
			if isBlamed := s.play(step.holder, 120, step.clientsArrive); isBlamed != step.want {
				t.Errorf("by a hook: %v: %s: the route is blamed: %v", byHook, step.name, isBlamed)
			}
		}
	}
}

// TestStandbyWithoutTheHoldersRule has a program that removes the rule some seconds before the address leaves.
func TestStandbyWithoutTheHoldersRule(t *testing.T) {
	s := newRuleSite(Settings{})
	s.watcher.carrying = CarriedByProgram
	s.play("lb2", 60, false)
	s.play("lb1", 1, false)
	s.kernel.ruleLink = "eth1"
	s.play("lb1", 60, true)
	s.kernel.ruleLink = ""
	s.play("lb1", 4, false)
	if s.play("lb2", 60, false) {
		t.Error("the standby blames its route")
	}
}
