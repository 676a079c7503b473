package walk

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// longHeartbeat is so long that raft alone would send heartbeats too rarely for a member with the lan timers.
const longHeartbeat = 3 * time.Second

// differentTimers are the histories in which the members' timers differ, as during an upgrade.
var differentTimers = []history{
	{
		"a leader with longer timers is cut off after a failback",
		onShapes(onLayer2, rankedAndWitness.withProvider(layer2)),
		func(s *site) {
			for _, heartbeat := range []time.Duration{setupHeartbeat, longHeartbeat} {
				s.lb(1).restartWithHeartbeat(heartbeat)
				s.cutOffAfterFailbacks()
			}
		},
	},
	{"a leader with shorter timers is cut off after a failback", onShapes(onLayer2.withSetupTiming()), func(s *site) {
		s.lb(1).restartWithHeartbeat(lanHeartbeat)
		s.cutOffAfterFailbacks()
	}},
	{"a leader is cut off after the standbys get shorter timers", onShapes(onLayer2.withSetupTiming()), func(s *site) {
		s.wantServedThroughout(func() {
			s.lb(3).restartWithHeartbeat(lanHeartbeat)
			s.lb(2).restartWithHeartbeat(lanHeartbeat)
		})
		s.cutOffHolder()
	}},
	{"a leader keeps the address while the standbys get much shorter timers", onShapes(onLayer2), func(s *site) {
		for _, m := range s.machines[:3] {
			m.restartWithHeartbeat(longHeartbeat)
		}
		s.wantHolder(s.lb(1), time.Minute)
		s.wantServedThroughout(func() {
			s.lb(3).restartWithHeartbeat(lanHeartbeat)
			s.lb(2).restartWithHeartbeat(lanHeartbeat)
			s.advance(time.Minute)
		})
	}},
	{"a leader with longer timers keeps the address after a failback", onShapes(onLayer2), func(s *site) {
		for _, heartbeat := range []time.Duration{setupHeartbeat, longHeartbeat} {
			s.lb(1).restartWithHeartbeat(heartbeat)
			for range 10 {
				s.failBack()
				s.wantServedThroughout(func() { s.advance(10 * time.Second) })
			}
		}
	}},
	{"a leader with longer timers leads again at once after a short cut", onShapes(onLayer2), func(s *site) {
		s.lb(1).restartWithHeartbeat(setupHeartbeat)
		s.lb(2).cutFrom(s.lb(3)) // The standbys cannot elect anybody.
		for range 5 {
			s.lb(1).setFaults(losesPrivateNetwork)
			s.advance(200 * time.Millisecond)
			s.lb(1).setFaults(func(f *faults) { f.isolated = false })
			s.advance(250 * time.Millisecond)
			if leader := s.lb(1).daemon.Status().Raft.Leader; leader != "lb1" {
				s.failf("lb1 knows the leader %q", leader)
			}
			s.wantServed(2 * time.Second)
			s.advance(10130 * time.Millisecond) // The cuts must not always meet the heartbeats at the same point.
		}
	}},
	{"a leader tolerates a short cut again when all have its timers", onShapes(onLayer2), func(s *site) {
		for _, m := range s.machines[:3] {
			m.restartWithHeartbeat(setupHeartbeat)
		}
		s.wantServedThroughout(func() {
			s.lb(1).setFaults(losesPrivateNetwork)
			s.advance(200 * time.Millisecond)
			s.lb(1).repair()
			s.advance(10 * time.Second)
		})
	}},
}

// upgradeAndRollBack changes the release of one member after the other, the holder last, and cuts the holder off after
// each change.
func upgradeAndRollBack(s *site) {
	install := func(m *machine, isPrevious bool) {
		s.locked(func() { m.isPrevious = isPrevious })
		m.restartDaemon(time.Second)
		s.advance(settle)
		s.cutOffHolder()
		s.cutOffAfterFailbacks()
	}
	for _, m := range slices.Backward(s.machines[:3]) {
		install(m, false)
	}
	for _, m := range slices.Backward(s.machines[:3]) {
		install(m, true)
	}
	install(s.lb(1), false) // Only the preferred balancer is upgraded.
}

// restartWithHeartbeat restarts the daemon with other timers, and lets the cluster come to rest.
func (m *machine) restartWithHeartbeat(heartbeat time.Duration) {
	m.locked(func() { m.ownHeartbeat = heartbeat })
	m.restartDaemon(time.Second)
	m.advance(settle)
}

// cutOffAfterFailbacks cuts lb1 off at several moments after it has taken the address back.
func (s *site) cutOffAfterFailbacks() {
	for _, milliseconds := range []time.Duration{0, 20, 60, 100, 140, 200, 400, 1000, 4000} {
		s.failBack()
		s.advance(milliseconds * time.Millisecond)
		s.cutOffHolder()
	}
}

// failBack moves the address to lb2 and back, and returns as soon as lb1 has it.
func (s *site) failBack() {
	s.mustRequest(fsm.RequestTransfer, s.lb(2))
	s.advance(10 * time.Second)
	s.mustRequest(fsm.RequestTransfer, s.lb(1))
	for end := time.Now().Add(10 * time.Second); s.holder() != s.lb(1) && time.Now().Before(end); {
		s.advance(5 * time.Millisecond)
	}
	s.wantHolder(s.lb(1), 0)
}

// cutOffHolder cuts the holder off from the other members. Another member must take the address, and never two may
// have it.
func (s *site) cutOffHolder() {
	holder := s.holder()
	if holder == nil {
		s.failf("no machine has the address: %s", s.describe())
		return
	}
	holder.setFaults(losesPrivateNetwork)
	s.wantOneCarrierAtMost(2500 * time.Millisecond)
	if !s.await(5*time.Second, func() bool { return s.holder() != nil && s.holder() != holder }) {
		s.failf("want another holder than %v, but %s", holder, s.describe())
	}
	holder.repair()
	s.advance(settle)
}
