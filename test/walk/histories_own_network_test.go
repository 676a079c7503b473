package walk

import (
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

var (
	ownNetwork  = rankedAndWitness.withProvider(layer2)
	ownNetworks = onShapes(ownNetwork, threeEqual.withProvider(layer2), ownNetwork.withKeeping("lb1", "lb2"))

	keepingSite  = ownNetwork.withKeeping("lb1", "lb2")
	keepingSites = onShapes(keepingSite, threeRanked.withProvider(layer2).withKeeping("lb1", "lb2", "lb3"))
)

// stayingHistories are about an address on an own network while no member is eligible, or during a pause.
var stayingHistories = []history{
	{"nobody is eligible, and the holder restarts", ownNetworks, func(s *site) {
		s.failRequiredChecks()
		began := time.Now()
		s.lb(1).restartDaemon(100 * time.Millisecond)
		s.wantServed(2 * time.Second)
		s.wantNoMovesSince(began)
	}},
	{"nobody is eligible, and another member is elected", ownNetworks, func(s *site) {
		s.failRequiredChecks()
		began := time.Now()
		for _, m := range s.machines[1:3] {
			m.forceElection()
			s.advance(2 * time.Second)
			s.wantServed(0)
			s.advance(10 * time.Second)
		}
		s.wantNoMovesSince(began)
	}},
	{"nobody is eligible, and the holder is lost for a while", ownNetworks, func(s *site) {
		s.failRequiredChecks()
		s.lb(1).powerOff()
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
		s.lb(1).startDaemon()
		s.wantHolder(s.lb(1), 5*time.Second)
	}},
	{"nobody is eligible, and a standby recovers after the holder has claimed again", ownNetworks, func(s *site) {
		s.failRequiredChecks()
		s.lb(1).restartDaemon(time.Second)
		s.advance(time.Minute)
		s.lb(2).repair()
		s.wantHolder(s.lb(2), 3*time.Second)
	}},
	{"nobody is eligible, and a drained holder restarts", ownNetworks, func(s *site) {
		s.failRequiredChecks()
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1", Force: true}))
		s.lb(1).restartDaemon(time.Second)
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
		s.mustRequest(fsm.RequestUndrain, s.lb(1))
		s.wantHolder(s.lb(1), 3*time.Second)
	}},
	{"the members lose each other during a pause", ownNetworks, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.cutMembersFor(2 * time.Second)
		s.wantHolder(s.lb(1), 4*time.Second)
	}},
	{"the holder dies during a pause", ownNetworks, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(1).killDaemon()
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
		s.lb(1).startDaemon() // This process has never had the address.
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
		s.mustRequest(fsm.RequestResume, nil)
		s.wantHolder(s.lb(1), 3*time.Second)
	}},
	{"a transfer during a pause outlasts the holder's new claim", ownNetworks, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.cutMembersFor(2 * time.Second)
		s.wantHolder(s.lb(1), 4*time.Second)
		s.advance(10 * time.Second)
		s.mustRequest(fsm.RequestResume, nil)
		s.wantHolder(s.lb(2), 3*time.Second)
	}},
}

// keepingHistories are about keep_without_majority, and about the warning that applies without it.
var keepingHistories = []history{
	{"the holder keeps the address without a majority", keepingSites, func(s *site) {
		s.lb(3).powerOff()
		s.advance(settle)
		moves := len(s.lb(1).daemon.Status().History)
		s.wantServedThroughout(func() {
			s.lb(2).restartDaemon(20 * time.Second)
			s.advance(10 * time.Second)
			s.lb(3).startDaemon()
			s.advance(10 * time.Second)
			s.cutMembersFor(100 * time.Millisecond)
			s.lb(2).forceElection()
			s.advance(10 * time.Second)
		})
		if status := s.status(); len(status.History) != moves || s.checkLocked(func() bool { return s.lb(1).keeps(s.ips[0]) }) {
			s.failf("want the address claimed again, and no move for that: %+v", status.History)
		}
	}},
	{"the keeping holder is upgraded while a member is away", keepingSites, func(s *site) {
		s.lb(3).powerOff()
		s.advance(settle)
		s.lb(1).stopDaemon(true)
		s.wantHolder(s.lb(2), time.Second)
		s.wantServedThroughout(func() { s.advance(20 * time.Second) })
		s.lb(1).startDaemon()
		s.wantHolder(s.lb(1), 10*time.Second)
		s.wantOneCarrier()
	}},
	{"planned moves never leave the address on two keeping machines", keepingSites, func(s *site) {
		s.onStep = s.wantOneCarrier
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.wantHolder(s.lb(2), time.Second)
		s.advance(10 * time.Second)
		s.mustRequest(fsm.RequestUndrain, s.lb(1))
		s.wantHolder(s.lb(1), 3*time.Second)
	}},
	{"a keeping holder loses only the members' network", keepingSites, func(s *site) {
		s.lb(1).setFaults(losesPrivateNetwork)
		s.wantMoves(1, time.Minute)
		s.wantHolder(s.lb(2), 0)
		s.wantOneCarrier()
	}},
	{"a keeping holder loses both networks", keepingSites, func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.isolated, f.public = true, cablePulled })
		s.advance(3 * time.Second)
		s.wantHolder(s.lb(2), 0)
		s.wantOneCarrier()
	}},
	{"a standby takes nothing without a majority", keepingSites, func(s *site) {
		s.lb(3).powerOff()
		s.lb(1).powerOff()
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
	}},
	{"only one balancer has keep_without_majority", onShapes(ownNetwork.withKeeping("lb2")), func(s *site) {
		s.lb(3).powerOff()
		s.advance(settle)
		s.wantRestartWarning(true)
		if text := s.describe(); !strings.Contains(text, "except a restart of lb1") {
			s.failf("lb2 would keep the address, but: %s", text)
		}
		s.lb(2).stopDaemon(false)
		s.wantHolder(nil, 2*time.Second)
		s.lb(2).startDaemon()
		s.wantHolder(s.lb(1), 5*time.Second)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.advance(settle)
		s.wantRestartWarning(false)
		s.wantServedThroughout(func() { s.lb(1).restartDaemon(20 * time.Second) })
	}},
	{"the warning about a restart knows of an isolated holder that keeps the address", onShapes(ownNetwork.withKeeping("lb1")), func(s *site) {
		s.failRequiredChecks()
		s.lb(1).setFaults(losesPrivateNetwork)
		s.advance(settle)
		s.wantServed(0)
		s.wantRestartWarning(false)
		if verdict := s.status().Verdict(); !strings.Contains(verdict, "may not") {
			s.failf("the leader cannot know whether lb1 serves, but says: %s", verdict)
		}
	}},
	{"the warning about a restart is left out if no machine has the address", onShapes(ownNetwork), func(s *site) {
		s.lb(2).setFaults(haproxyDies)
		s.lb(1).powerOff()
		s.advance(settle)
		s.wantRestartWarning(false)
	}},
	{"the warning about a restart is true", listSitesWithOneAway(), func(s *site) {
		s.lb(len(s.priorities)).powerOff()
		s.advance(settle)
		warns := s.warnsOfRestart()
		s.lb(2).stopDaemon(true)
		s.advance(10 * time.Second)
		if isDown := !s.allClientsServed(); warns != isDown {
			s.failf("warned: %v; the site is down: %v", warns, isDown)
		}
	}},
	{"the warning about a restart is in the alert", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.lb(1).powerOff()
		s.advance(settle)
		isWarning := func(e fsm.Event) bool {
			return e.Kind == fsm.EventUnreachable && strings.Contains(e.Reason, restartWarning)
		}
		if !s.checkLocked(func() bool { return slices.ContainsFunc(s.lb(2).events, isWarning) }) {
			s.failf("the new leader's events lack the warning")
		}
	}},
}

// listSitesWithOneAway returns sites in which the absence of one member does or does not make a restart dangerous.
func listSitesWithOneAway() []shape {
	four := shape{priorities: []int{110, 105, 100, 0}, provider: layer2}
	return onShapes(ownNetwork, keepingSite, rankedAndWitness, four, fourAndWitness.withProvider(layer2))
}

const restartWarning = "Until it is back, a restart of any other member leaves the address on no machine"

// warnsOfRestart reports whether the leader's warning about a missing member has restartWarning.
func (s *site) warnsOfRestart() bool {
	return slices.ContainsFunc(s.status().Problems, func(f view.Finding) bool {
		return f.Code == view.Unanswered && strings.Contains(f.Text, restartWarning)
	})
}

func (s *site) wantRestartWarning(want bool) {
	if s.warnsOfRestart() != want {
		s.failf("want the warning about a restart: %v; %s", want, s.describe())
	}
}

// failRequiredChecks makes all balancers ineligible although they serve, the holder lb1 last.
func (s *site) failRequiredChecks() {
	for _, m := range slices.Backward(s.machines) {
		m.setFaults(func(f *faults) { f.requiredCheck = true })
		s.advance(2 * time.Second)
	}
}

// cutMembersFor cuts the whole network of the members for the time d.
func (s *site) cutMembersFor(d time.Duration) {
	setIsolated := func(isolated bool) {
		s.changeAndPropagate(func() {
			for _, m := range s.machines {
				m.isolated = isolated
			}
		})
	}
	setIsolated(true)
	s.advance(d)
	setIsolated(false)
}

// wantServedThroughout calls do, and records a failure if clients are not served at some moment.
func (s *site) wantServedThroughout(do func()) {
	done := make(chan struct{})
	unserved := make(chan time.Duration)
	go func() {
		var total time.Duration
		for tick := time.Tick(sampleInterval); ; {
			select {
			case <-tick:
				if !s.allClientsServed() {
					total += sampleInterval
				}
			case <-done:
				unserved <- total
				return
			}
		}
	}()
	do()
	close(done)
	if total := <-unserved; total > 0 {
		s.failf("clients were not served for %v; %s", total, s.describe())
	}
}

// wantNoMovesSince lets a minute pass, and expects that the address has stayed at lb1 since the given time.
func (s *site) wantNoMovesSince(since time.Time) {
	s.advance(time.Minute)
	if moves := s.movesSince(since, s.ips[0]); len(moves) > 0 || s.holder() != s.lb(1) {
		s.failf("want the address to stay, got %v; %s", moves, s.describe())
	}
}

// wantOneCarrier records a failure if several machines have the first address.
func (s *site) wantOneCarrier() {
	var carriers []*machine
	s.locked(func() {
		carriers = slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return !m.carries(s.ips[0]) })
	})
	if len(carriers) > 1 {
		s.failf("the address is on %v", carriers)
	}
}
