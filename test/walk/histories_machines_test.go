package walk

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

var (
	onLayer2           = threeRanked.withProvider(layer2)
	threeOnBothTimings = onShapes(onLayer2.withSetupTiming(), threeRanked)
)

// withSetupTiming returns a copy of the shape with the timers that `buoy setup` writes.
func (s shape) withSetupTiming() shape {
	s.heartbeat = setupHeartbeat
	return s
}

const (
	// hungFsync makes a write take a minute.
	hungFsync = 30 * time.Second
	// longStall outlasts every timeout of the daemon.
	longStall = 100 * time.Second
	// afterStall is how long a stall is watched after its end, because the members notice that end at different times.
	afterStall = 2 * time.Minute
)

// poorMachines are the histories in which packets get lost, or storage stalls.
var poorMachines = []history{
	{"short terms replace a lost holder", onShapes(threeRanked, threeEqual, twoAndWitness), func(s *site) {
		s.lb(1).powerOff()
		s.keepEndingTerms(20*time.Second, s.allClientsServed)
	}},
	{"short terms replace a lost holder after a time without a leader", onShapes(twoAndWitness, threeRanked), func(s *site) {
		s.lb(2).cutFrom(s.lb(3))
		s.lb(1).powerOff()
		s.advance(10 * time.Second)
		s.keepEndingTerms(20*time.Second, s.allClientsServed)
	}},
	{"short terms end the grace of a holder whose daemon has died", onShapes(threeRanked, twoAndWitness), func(s *site) {
		s.lb(1).killDaemon()
		s.keepEndingTerms(40*time.Second, func() bool { return s.holder() != s.lb(1) })
	}},
	{"all disks hang", threeOnBothTimings, func(s *site) { s.stallDisksHarmlessly(longStall, s.machines...) }},
	{"all disks stall for some seconds", onShapes(threeRanked, threeEqual, onLayer2.withSetupTiming()), func(s *site) {
		for delay := range time.Duration(10) { // The stalls meet the holder's test write at each point.
			s.lb(2).restartDaemon(time.Second) // After a stall, all members would test their disks at the same time.
			s.advance(20*time.Second + delay*time.Second)
			s.stallDisksHarmlessly(9*time.Second, s.machines...)
		}
	}},
	{"the holder's disk returns a moment after the others", onShapes(threeRanked, equalPair, onLayer2.withSetupTiming()), func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.stalledUntil = time.Now().Add(17500 * time.Millisecond) })
		s.stallDisksHarmlessly(17*time.Second, s.machines[1:]...)
	}},
	{"the disks of the standbys hang", threeOnBothTimings, func(s *site) { s.stallDisksHarmlessly(longStall, s.lb(2), s.lb(3)) }},
	{"each fsync takes 4 s", threeOnBothTimings, func(s *site) {
		setFsyncTime(4*time.Second, s.machines...)
		time.AfterFunc(longStall, func() { s.locked(func() { s.lb(1).fsyncTime, s.lb(2).fsyncTime, s.lb(3).fsyncTime = 0, 0, 0 }) })
		s.wantNoHarm(longStall + afterStall)
	}},
	{"the leader's disk hangs while a standby is off", threeOnBothTimings, func(s *site) {
		s.lb(3).powerOff()
		s.stallDisksHarmlessly(longStall, s.lb(1))
	}},
	{"the leader's disk hangs while no standby could serve", onShapes(onLayer2), func(s *site) {
		s.lb(2).setFaults(haproxyDies)
		s.lb(3).setFaults(haproxyDies)
		s.stallDisksHarmlessly(longStall, s.lb(1))
	}},
	{"the leader's disk hangs while the standbys are drained for a short time", onShapes(onLayer2, onLayer2.withSetupTiming()), func(s *site) {
		for _, standby := range []string{"lb2", "lb3"} {
			s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: standby, For: 20 * time.Second, Force: true}))
		}
		setFsyncTime(hungFsync, s.lb(1))
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(time.Minute)
		setFsyncTime(0, s.lb(1))
	}},
	{"only the leader's disk hangs", threeOnBothTimings, func(s *site) {
		setFsyncTime(hungFsync, s.lb(1))
		s.wantHolder(s.lb(2), 40*time.Second)
		setFsyncTime(0, s.lb(1))
	}},
	{"a leader is cut off while its disk hangs", onShapes(onLayer2.withSetupTiming(), onLayer2), func(s *site) {
		setFsyncTime(hungFsync, s.lb(1))
		s.causeLogEntry()
		s.lb(1).setFaults(func(f *faults) { f.isolated = true })
		s.wantOneCarrierAtMost(5 * time.Second)
		s.wantHolder(s.lb(2), time.Second)
		setFsyncTime(0, s.lb(1))
	}},
	{"a leader loses its links one after the other", onShapes(onLayer2.withSetupTiming(), onLayer2), func(s *site) {
		for gap := 50 * time.Millisecond; gap <= 500*time.Millisecond; gap += 50 * time.Millisecond {
			s.lb(1).cutFrom(s.lb(2))
			s.wantOneCarrierAtMost(gap)
			s.lb(1).cutFrom(s.lb(3))
			s.wantOneCarrierAtMost(2 * time.Second)
			s.wantHolder(s.lb(2), time.Second)
			s.lb(1).repair()
			s.advance(10 * time.Second)
			s.mustRequest(fsm.RequestTransfer, s.lb(1))
			s.advance(20 * time.Second)
		}
	}},
	{"a leader whose disk has hung leads on after a short cut", onShapes(onLayer2), func(s *site) {
		setFsyncTime(5*time.Second, s.machines...)
		s.causeLogEntry()
		s.lb(2).cutFrom(s.lb(3)) // The standbys cannot elect anybody.
		s.lb(1).setFaults(func(f *faults) { f.isolated = true })
		s.advance(time.Second)
		s.lb(1).setFaults(func(f *faults) { f.isolated = false })
		setFsyncTime(0, s.machines...)
		s.wantServed(time.Minute)
	}},
}

// causeLogEntry makes the leader begin to store an entry, so that raft's main loop waits for the disk.
func (s *site) causeLogEntry() {
	s.lb(3).setFaults(func(f *faults) { f.sideCheck = true })
	s.advance(stepInterval)
}

// keepEndingTerms lets the link between lb2 and lb3 fail again and again, so that no term lasts a second, until isDone returns true.
func (s *site) keepEndingTerms(limit time.Duration, isDone func() bool) {
	for began := time.Now(); !isDone(); {
		if time.Since(began) > limit {
			s.failf("no failover within %v: %s", limit, s.describe())
			return
		}
		s.lb(2).cutFrom(s.lb(3))
		s.advance(250 * time.Millisecond)
		s.changeAndPropagate(func() { s.lb(2).setCut(s.lb(3), false) })
		for restored := time.Now(); s.leader() == nil && time.Since(restored) < 2*time.Second; {
			s.advance(20 * time.Millisecond)
		}
		s.advance(400 * time.Millisecond)
	}
}

// stallDisksHarmlessly lets no write to the disks of the machines end for the time d, as when their shared storage fails over.
// That must do no harm, neither meanwhile nor afterwards.
func (s *site) stallDisksHarmlessly(d time.Duration, machines ...*machine) {
	until := time.Now().Add(d)
	for _, m := range machines {
		m.setFaults(func(f *faults) { f.stalledUntil = until })
	}
	s.wantNoHarm(d + afterStall)
}

// wantNoHarm lets the time d pass. No daemon may end, no address may move, and all clients must be served throughout.
func (s *site) wantNoHarm(d time.Duration) {
	countStarts := func() (n int) {
		for _, m := range s.machines {
			n += m.process
		}
		return n
	}
	began, starts := time.Now(), countStarts()
	hasMoved := func(ip netip.Addr) bool { return len(s.movesSince(began, ip)) > 0 }
	isHarmed := func() bool {
		return countStarts() != starts || !s.allClientsServed() || slices.ContainsFunc(s.ips, hasMoved)
	}
	if s.await(d, isHarmed) {
		s.failf("after %v, daemons were started %d times: %s", time.Since(began), countStarts()-starts, s.describe())
	}
}

// wantOneCarrierAtMost lets duration pass, and fails if two machines have the first address on their interfaces meanwhile.
func (s *site) wantOneCarrierAtMost(duration time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end); {
		s.advance(5 * time.Millisecond)
		carriers := slices.Clone(s.machines)
		s.locked(func() { carriers = slices.DeleteFunc(carriers, func(m *machine) bool { return !m.carries(s.ips[0]) }) })
		if len(carriers) > 1 {
			s.failf("%v have the address: %s", carriers, s.describe())
			return
		}
	}
}
