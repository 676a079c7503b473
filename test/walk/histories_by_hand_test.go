package walk

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// consoleMoves are about an address whose holder the cloud does not confirm.
var consoleMoves = []history{
	{"the token is revoked, and the address is moved in the console", withHints, func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.moveInConsole()
	}},
	{"the API fails, and the address is moved in the console", withHints, func(s *site) {
		s.changeAndPropagate(func() { s.apiFails = true })
		s.moveInConsole()
	}},
	{"the member that got the address in the console loses a backend", onShapes(threeRanked), func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.moveByHand(s.ips[0], s.lb(2))
		s.wantVerdict(s.lb(3), "Clients are served by lb2", 15*time.Second)
		s.lb(2).breakAllBackends()
		s.wantVerdict(s.lb(3), "Clients get errors: "+s.ips[0].String()+" is on lb2", 30*time.Second)
	}},
	{"the member that got the address in the console is lost", onShapes(threeRanked), func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.moveByHand(s.ips[0], s.lb(2))
		s.wantVerdict(s.lb(3), "Clients are served by lb2", 15*time.Second)
		s.lb(2).powerOff()
		s.advance(10 * time.Second)
		s.wantVerdict(s.lb(3), "Clients may not be served", 0)
		s.lb(3).powerOff()
		s.advance(10 * time.Second)
		s.wantVerdict(s.lb(1), "Clients may not be served", 0)
	}},
	{"the address does not arrive after a move in the console", withHints[:2], func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.lb(2).setFaults(func(f *faults) { f.cursed = true })
		s.moveByHand(s.ips[0], s.lb(2))
		s.advance(time.Minute)
		s.wantVerdict(s.lb(3), "Clients may not be served: "+s.ips[0].String()+" is on lb2", 0)
	}},
	{"the address is moved in the console from a holder that is cut off", withHints[:2], func(s *site) {
		s.changeAndPropagate(func() { s.apiFails = true })
		s.lb(1).setPublic(firewallShut)
		s.advance(time.Minute)
		s.moveByHand(s.ips[0], s.lb(2))
		s.advance(settle)
		s.wantVerdict(s.lb(3), "Clients are served by lb2", 0)
	}},
	{"the holder is drained while the API fails", onShapes(threeRanked), func(s *site) {
		s.changeAndPropagate(func() { s.apiFails = true })
		s.advance(3 * time.Minute)
		if s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1"}) == nil {
			s.failf("the drain was accepted")
		}
	}},
	{"the holder's drain is forced while only the reads of the API fail", onShapes(threeRanked), func(s *site) {
		s.changeAndPropagate(func() { s.cloud.readsFail = true })
		s.advance(time.Minute)
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1", Force: true}))
		s.wantHolder(s.lb(2), 5*time.Second)
	}},
	{"a move in the console runs no hook on a drained holder", onShapes(threeRanked), func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.advance(time.Minute)
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1", Force: true}))
		s.advance(10 * time.Second)
		s.lb(1).takeHookStates()
		s.lb(2).takeHookStates()
		s.moveByHand(s.ips[0], s.lb(2))
		s.wantVerdict(s.lb(1), "Clients are served by lb2", 5*time.Second)
		if states := append(s.lb(1).takeHookStates(), s.lb(2).takeHookStates()...); len(states) > 0 {
			s.failf("hooks: %v", states)
		}
	}},
	{"nothing shows a move in the console", onShapes(threeRanked.withProvider(hetzner)), func(s *site) {
		lastSeen := ": " + s.ips[0].String() + " was last seen on lb1"
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		s.wantVerdict(s.lb(2), "Clients seem to be served"+lastSeen, time.Minute)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.mustRequest(fsm.RequestUndrain, s.lb(1))
		s.lb(1).setFaults(haproxyDies)
		s.wantVerdict(s.lb(2), "Clients may not be served"+lastSeen, 5*time.Second)
		s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
		s.lb(2).powerOff()
		s.lb(3).powerOff()
		s.advance(settle)
		s.wantVerdict(s.lb(1), "Clients seem to be served"+lastSeen, 0)
	}},
	{"the cloud names the holder, and refuses each move", onShapes(threeRanked.withProvider(hetzner)), func(s *site) {
		s.changeAndPropagate(func() { s.writesFail = true })
		s.lb(1).setFaults(haproxyDies)
		s.advance(settle)
		s.wantVerdict(s.lb(2), "Clients are not served", 0)
	}},
	{"only the leader's token is revoked", onShapes(threeRanked), func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.badToken = true })
		s.advance(time.Minute)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.wantHolder(s.lb(2), 5*time.Second)
	}},
	{"another member's metadata has the address, and there is no leader", onShapes(fiveRanked.withProvider(digitalOcean)), func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.badToken = true })
		for _, number := range []int{4, 5, 1} {
			s.lb(number).powerOff()
		}
		s.wantVerdict(s.lb(3), "Clients may not be served", settle)
		s.moveByHand(s.ips[0], s.lb(2))
		s.wantVerdict(s.lb(3), "Clients are served by lb2", 5*time.Second)
	}},
}

var withHints = onShapes(threeRanked, threeRanked.withProvider(aws), rankedAndWitness, rankedPair)

// moveInConsole moves the address from a dead HAProxy to lb2, after the caller has taken the API from all members.
func (s *site) moveInConsole() {
	s.lb(1).setFaults(haproxyDies)
	s.advance(settle)
	s.wantVerdict(s.lb(2), "Clients are not served", 0)
	s.moveByHand(s.ips[0], s.lb(2))
	s.wantVerdict(s.lb(1), "Clients are served by lb2", 5*time.Second)
	s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
	s.advance(settle)
	s.wantVerdict(s.lb(1), "Clients are served by lb2", 0)
	for _, kind := range []fsm.RequestKind{fsm.RequestDrain, fsm.RequestMayLeave} {
		err := s.sendRequest(fsm.Request{Kind: kind, Member: "lb2"})
		if refusal, _ := errors.AsType[*fsm.RefusedError](err); refusal == nil || refusal.Kind != fsm.RefusedCannotMove {
			s.failf("%s of lb2: %v", kind, err)
		}
	}
	s.mustRequest(fsm.RequestDrain, s.lb(1))
	s.mustRequest(fsm.RequestUndrain, s.lb(1))
	s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb2", Force: true}))
	s.lb(2).setFaults(haproxyDies)
	s.wantVerdict(s.lb(1), "Clients are not served: "+s.ips[0].String()+" is on lb2", 5*time.Second)
}

func (s *site) setFaultsOnAll(change func(*faults)) {
	for _, m := range s.machines {
		m.setFaults(change)
	}
}

// wantVerdict advances time until the verdict on m begins with want, and records a failure if that takes longer than
// within.
func (s *site) wantVerdict(m *machine, want string, within time.Duration) {
	if !s.await(within, func() bool { return strings.HasPrefix(m.readStatus().Verdict(), want) }) {
		s.failf("want %q on %v within %v, got: %s", want, m, within, m.readStatus().Summarize())
	}
}

var (
	equalOnOwnNetwork = twoAndWitness.withProvider(layer2)
	manualSites       = onShapes(ownNetwork, threeRanked.withProvider(layer2), keepingSite)
)

// manualAddresses are about an address that an operator adds by hand on an own network.
var manualAddresses = []history{
	{"the others return together to an address that was added by hand", manualSites, func(s *site) {
		s.addByHandOnSurvivor()
		s.wantBriefDuplicates(func() {
			s.lb(1).startDaemon()
			s.lb(3).startDaemon()
		})
		s.wantFailoverFrom(s.lb(1))
	}},
	{"the third member returns first to an address that was added by hand", manualSites, func(s *site) {
		s.addByHandOnSurvivor()
		s.lb(2).restartDaemon(time.Second)
		s.wantServedThroughout(func() {
			s.lb(3).startDaemon()
			s.advance(10 * time.Second)
		})
		if move := s.status().LastMove(); move == nil || move.From != "lb1" || move.To != "lb2" {
			s.failf("want the move by hand to be the last in the history, got %+v", move)
		}
		if s.checkLocked(func() bool { return s.lb(2).hasByHand(s.ips[0]) }) {
			s.failf("lb2 has not taken the address over: %s", s.describe())
		}
		s.wantBriefDuplicates(s.lb(1).startDaemon)
		s.wantFailoverFrom(s.lb(1))
	}},
	{"an equal member leaves the address where it was added by hand", onShapes(equalOnOwnNetwork), func(s *site) {
		s.addByHandOnSurvivor()
		began := time.Now()
		s.wantBriefDuplicates(s.lb(1).startDaemon)
		if s.advance(time.Minute); len(s.movesSince(began, s.ips[0])) > 0 {
			s.failf("the address has moved: %s", s.describe())
		}
		s.wantFailoverFrom(s.lb(2))
	}},
	{"the address is added by hand on its last holder", onShapes(ownNetwork), func(s *site) {
		s.lb(2).powerOff()
		s.lb(3).powerOff()
		s.advance(settle)
		s.lb(1).addByHand(s.ips...)
		s.wantVerdict(s.lb(1), "Clients seem to be served by lb1", 3*time.Second)
		s.wantBriefDuplicates(s.lb(2).startDaemon)
		s.wantFailoverFrom(s.lb(1))
	}},
	{"the address is added by hand beside a holder at rest", manualSites, func(s *site) {
		s.advance(2 * time.Minute)
		s.lb(2).addByHand(s.ips...)
		s.advance(3 * time.Second)
		s.wantOneCarrier()
		s.wantHolder(s.lb(1), 0)
	}},
	{"an address that was added by hand outlasts a pause", onShapes(ownNetwork), func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(2).addByHand(s.ips...)
		s.advance(time.Minute)
		s.wantVerdict(s.lb(3), "Clients may not be served: "+s.ips[0].String()+" is on lb1 and lb2", 0)
		s.lb(1).powerOff()
		s.advance(time.Minute)
		s.wantVerdict(s.lb(3), "Clients seem to be served by lb2", 0)
		if !s.checkLocked(func() bool { return s.lb(2).hasByHand(s.ips[0]) }) {
			s.failf("lb2 has taken the address over during the pause")
		}
		s.mustRequest(fsm.RequestResume, nil)
		s.advance(2 * time.Second)
		if s.checkLocked(func() bool { return s.lb(2).hasByHand(s.ips[0]) }) {
			s.failf("lb2 has not taken the address over: %s", s.describe())
		}
	}},
	{"the daemon beside an address that was added by hand is stopped", onShapes(ownNetwork), func(s *site) {
		s.addByHandOnSurvivor()
		s.lb(2).stopDaemon(false)
		s.lb(1).startDaemon()
		s.lb(3).startDaemon()
		s.advance(settle)
		for range 30 {
			s.wantVerdict(s.lb(3), "Clients may not be served: "+s.ips[0].String()+" is on lb1 and lb2", 0)
			s.advance(time.Second)
		}
		s.lb(2).startDaemon()
		s.wantVerdict(s.lb(3), "Clients are served by lb1", 20*time.Second)
		s.wantOneCarrier()
	}},
	{"the address is added by hand before the member has learnt of the pause", onShapes(ownNetwork), func(s *site) {
		for range 10 {
			s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestPause}))
			s.lb(2).addByHand(s.ips...)
			s.advance(3 * time.Second)
			if !s.checkLocked(func() bool { return s.lb(2).hasByHand(s.ips[0]) }) {
				s.failf("lb2 has removed the address during the pause")
			}
			s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestResume}))
			s.advance(5100 * time.Millisecond) // Each round begins at another time between two reads of the hint.
		}
	}},
	{"the address is added by hand beside a holder whose HAProxy is dead", onShapes(ownNetwork), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.requiredCheck = true })
		s.advance(settle)
		s.lb(1).setFaults(haproxyDies)
		s.wantRescueByHandToLast()
		s.wantAdviceToStopTheLeader()
		s.lb(1).stopDaemon(false)
		s.advance(settle)
		s.wantOneCarrier()
		s.wantServed(0)
	}},
	{"the address is added by hand beside a holder whose nginx is dead", onShapes(ownNetwork), func(s *site) {
		s.changeAndPropagate(func() { s.lb(1).isOther, s.lb(2).isOther = true, true })
		s.mustRequest(fsm.RequestDrain, s.lb(2))
		s.advance(settle)
		s.lb(1).setFaults(haproxyDies)
		s.wantRescueByHandToLast()
		s.wantAdviceToStopTheLeader()
	}},
	{"HAProxy restarts on the member that serves by hand", onShapes(ownNetwork), func(s *site) {
		s.mustRequest(fsm.RequestDrain, s.lb(2))
		s.lb(1).setFaults(haproxyDies)
		s.wantRescueByHandToLast()
		s.lb(2).setFaults(haproxyDies)
		s.advance(2 * time.Second)
		s.lb(2).repair()
		s.advance(settle)
		if !s.checkLocked(func() bool { return s.lb(2).carries(s.ips[0]) }) {
			s.failf("lb2 has removed the address: %s", s.describe())
		}
	}},
	{"the address is added by hand beside a holder that is cut off", onShapes(ownNetwork), func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.advance(time.Minute)
		s.lb(1).setPublic(cablePulled)
		s.wantRescueByHandToLast()
	}},
	{"the address is added by hand beside a holder that serves in FAULT", onShapes(ownNetwork), func(s *site) {
		s.setFaultsOnAll(func(f *faults) { f.requiredCheck = true })
		s.wantAdditionByHandToEnd()
	}},
	{"the address is added by hand while all servers are down", onShapes(ownNetwork), func(s *site) {
		s.lb(1).breakAllBackends()
		s.lb(2).breakAllBackends()
		s.wantAdditionByHandToEnd()
		s.wantVerdict(s.lb(3), "Clients get errors", 0)
	}},
	{"the address is added by hand on two members", onShapes(fiveRanked.withProvider(layer2)), func(s *site) {
		for _, number := range []int{4, 5, 1} {
			s.lb(number).powerOff()
		}
		s.advance(settle)
		s.lb(2).addByHand(s.ips...)
		s.lb(3).addByHand(s.ips...)
		s.wantVerdict(s.lb(2), "Clients may not be served: "+s.ips[0].String()+" is on lb2 and lb3", 3*time.Second)
		s.lb(4).startDaemon()
		s.advance(10 * time.Second)
		s.wantVerdict(s.lb(2), "Clients are served by", 0)
		s.wantOneCarrier()
	}},
}

// addByHandOnSurvivor switches all members but lb2 off, and adds the addresses there.
func (s *site) addByHandOnSurvivor() {
	s.lb(3).powerOff()
	s.lb(1).powerOff()
	s.advance(settle)
	s.lb(2).addByHand(s.ips...)
	s.wantVerdict(s.lb(2), "Clients seem to be served by lb2", 3*time.Second)
}

// wantRescueByHandToLast adds the addresses on lb2 while lb1 has them and serves nobody, and wants them to stay there.
func (s *site) wantRescueByHandToLast() {
	s.advance(30 * time.Second)
	s.lb(2).addByHand(s.ips...)
	s.advance(settle)
	if !s.checkLocked(func() bool { return s.lb(2).carries(s.ips[0]) }) {
		s.failf("lb2 has removed the address: %s", s.describe())
	}
}

func (s *site) wantAdviceToStopTheLeader() {
	if first := s.lb(3).readStatus().Problems[0]; first.Command != "sudo systemctl stop buoy" {
		s.failf("want the advice to stop buoy on lb1, got: %s", first.Text)
	}
}

// wantAdditionByHandToEnd adds the addresses on lb2 while lb1 has them, and wants lb2 to remove them.
func (s *site) wantAdditionByHandToEnd() {
	s.advance(settle)
	s.wantBriefDuplicates(func() { s.lb(2).addByHand(s.ips...) })
	s.wantOneCarrier()
}

// wantBriefDuplicates calls do, lets the site settle, and wants two machines to have had an address for under 2 s.
func (s *site) wantBriefDuplicates(do func()) {
	const step = 50 * time.Millisecond
	do()
	var total time.Duration
	for range settle / step {
		s.advance(step)
		s.locked(func() {
			isDuplicate := func(m *machine) bool { return m.carries(s.ips[0]) && m.findOtherCarrier(s.ips[0]) != nil }
			if slices.ContainsFunc(s.machines, isDuplicate) {
				total += step
			}
		})
	}
	if total >= 2*time.Second {
		s.failf("two machines have had the address for %v: %s", total, s.describe())
	}
}

// wantFailoverFrom wants the address on holder, and clients served by another member when its HAProxy dies.
func (s *site) wantFailoverFrom(holder *machine) {
	s.wantHolder(holder, time.Minute)
	holder.setFaults(haproxyDies)
	s.advance(3 * time.Second)
	s.wantServed(0)
	s.wantOneCarrier()
}
