package walk

import (
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

var (
	twoAndAWitness = shape{priorities: []int{110, 100, 0}}
	threeWitnesses = shape{priorities: []int{110, 100, 0, 0, 0}}
	fiveBalancers  = shape{priorities: []int{110, 105, 100, 95, 90}}
	stoppingSites  = append(onAllClouds(threeRanked), twoAndAWitness, rankedPair, fiveBalancers,
		shape{priorities: threeRanked.priorities, bridge: true, moveAfter: 5 * time.Second})
	pairsAndWitnesses = append(onAllClouds(rankedPair), twoAndAWitness)
)

// failStandbys takes all servers from the balancers other than lb1, and waits until the leader knows that.
func (s *site) failStandbys() {
	for _, m := range s.machines[1:len(s.priorities)] {
		if m.isBalancer() {
			m.breakAllBackends()
		}
	}
	s.advance(settle)
}

// stopBesideFailingStandbys stops the daemon of lb1, which must not take long, and expects that the address stays.
func (s *site) stopBesideFailingStandbys() {
	s.failStandbys()
	began := time.Now()
	s.lb(1).stopDaemon(false)
	if took := time.Since(began); took > 4*time.Second {
		s.failf("the stop took %v", took)
	}
	s.wantKeptFor(settle)
}

// stopBesideShutFirewall stops the daemon of lb1 while only probes show that clients cannot reach lb2, and expects that
// the address stays.
func (s *site) stopBesideShutFirewall() {
	s.lb(2).setPublic(firewallShut)
	s.advance(time.Minute)
	s.lb(1).stopDaemon(false)
	s.wantKeptFor(settle)
}

// wantKeptFor lets duration pass, and expects that lb1 still serves without its daemon, and that the status says so.
func (s *site) wantKeptFor(duration time.Duration) {
	s.wantMoves(0, duration)
	s.wantHolder(s.lb(1), 0)
	s.wantWait(fsm.ReasonStandbysFail, 0)
	status := s.status()
	namesHolder := func(f view.Finding) bool { return f.Code == view.Unanswered && f.Member == "lb1" }
	verdict := "served by lb1"
	if status.Addresses[0].IsUnconfirmed { // The leader has lost the API with its link.
		verdict = "seem to be served: " + s.ips[0].String() + " was last seen on lb1"
	}
	if status.Health != view.HealthWarning || !slices.ContainsFunc(status.Problems, namesHolder) ||
		!strings.Contains(status.Verdict(), verdict) {
		s.failf("want a warning about lb1, which serves: %s: %s", status.Verdict(), s.describe())
	}
}

// stoppedHolders are about a holder whose daemon ends while the standbys would fail its clients.
var stoppedHolders = []history{
	{"a stopped holder keeps the address until its daemon is back", stoppingSites, func(s *site) {
		s.stopBesideFailingStandbys()
		s.wantKeptFor(longerThanAnyWait)
		s.lb(1).startDaemon()
		s.wantMoves(0, settle)
		s.wantServed(0)
	}},
	{"a killed holder keeps the address until its daemon is back", stoppingSites, func(s *site) {
		s.failStandbys()
		s.lb(1).killDaemon()
		s.wantKeptFor(time.Minute)
		s.lb(1).startDaemon()
		s.wantMoves(0, settle)
	}},
	{"a stopped holder yields to a standby that recovers", stoppingSites, func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(2).repair()
		s.wantHolder(s.lb(2), 10*time.Second)
		s.wantServed(5 * time.Second)
	}},
	{"a stopped holder keeps the address under a new leader", onShapes(fiveBalancers), func(s *site) {
		s.stopBesideFailingStandbys()
		for range 3 {
			s.leader().restartDaemon(time.Second)
			s.wantKeptFor(settle)
		}
		s.lb(1).setFaults(haproxyDies)
		s.wantMoves(1, 10*time.Second)
	}},
	{"a stopped holder keeps the address under a witness", onShapes(threeWitnesses), func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(3).forceElection()
		s.wantKeptFor(settle)
	}},
	{"a stopped holder keeps the address while its HAProxy restarts", onShapes(threeRanked), func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(1).setFaults(func(f *faults) { f.returnsAt = time.Now().Add(time.Second) })
		s.wantKeptFor(settle)
	}},
	{"a stopped holder loses the address with its HAProxy", onShapes(threeRanked, rankedPair), func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 3*time.Second+s.moveTime)
	}},
	{"a holder that reboots loses the address to a standby that fails", stoppingSites, func(s *site) {
		s.failStandbys()
		s.lb(1).stopDaemon(false)
		s.lb(1).powerOff()
		s.wantHolder(s.lb(2), 4*time.Second+s.moveTime)
	}},
	{"a stopped holder keeps the address through a short loss of its link", pairsAndWitnesses, func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(1).setPublic(cablePulled)
		s.advance(20 * time.Second)
		s.lb(1).repair()
		s.wantMoves(0, 2*time.Minute)
		s.wantServed(0)
	}},
	{"a stopped holder keeps the address when its standby is cut off", pairsAndWitnesses, func(s *site) {
		s.stopBesideFailingStandbys()
		s.lb(2).setPublic(cablePulled)
		s.wantKeptFor(2 * time.Minute)
	}},
	{"a stopped holder keeps the address from a standby behind a firewall", pairsAndWitnesses, func(s *site) {
		s.stopBesideShutFirewall()
		s.wantKeptFor(longerThanAnyWait)
		s.lb(1).startDaemon()
		s.wantMoves(0, 2*time.Minute)
		s.wantServed(0)
	}},
	{"a stopped holder yields when a witness sees the firewall open", onShapes(twoAndAWitness), func(s *site) {
		s.stopBesideShutFirewall()
		s.lb(2).repair()
		s.wantHolder(s.lb(2), time.Minute)
	}},
	{"a transfer ends the wait of a pair for a firewall", onShapes(rankedPair), func(s *site) {
		s.stopBesideShutFirewall()
		s.lb(2).repair()
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.wantHolder(s.lb(2), 10*time.Second)
		s.wantServed(5 * time.Second)
	}},
	{"a reboot ends the wait of a pair for a firewall", onShapes(rankedPair), func(s *site) {
		s.stopBesideShutFirewall()
		s.lb(2).repair()
		s.lb(1).powerOff()
		s.wantHolder(s.lb(2), 4*time.Second+s.moveTime)
	}},
	{"only a forced drain takes the address from a stopped holder", onShapes(threeRanked), func(s *site) {
		s.stopBesideFailingStandbys()
		s.wantDrainRefused()
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1", Force: true}))
		s.wantHolder(s.lb(2), 10*time.Second)
	}},
	{"a holder that stops in FAULT does not seem to serve", onShapes(threeRanked, twoAndAWitness), func(s *site) {
		for _, m := range slices.Backward(s.machines[:len(s.priorities)]) {
			if m.isBalancer() {
				m.setFaults(haproxyDies)
				s.advance(settle)
			}
		}
		s.lb(1).stopDaemon(false)
		s.advance(settle)
		if status := s.status(); len(status.ListOutageProblems()) == 0 {
			s.failf("the verdict is %q: %s", status.Verdict(), s.describe())
		}
	}},
	{"a stopped holder keeps nothing on an own network", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.failStandbys()
		s.lb(1).stopDaemon(false)
		s.wantHolder(s.lb(2), 3*time.Second)
	}},
}
