package walk

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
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
		s.lb(1).startDaemon()
		s.wantHolder(s.lb(1), 4*time.Second)
	}},
	{"the holder reboots during a pause", ownNetworks, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(1).stopDaemon(false)
		s.lb(1).powerOff()
		s.advance(time.Minute)
		s.wantHolder(nil, 0)
		s.lb(1).startDaemon()
		s.wantHolder(s.lb(1), 4*time.Second)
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

// keepingHistories are about keep_without_majority.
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
