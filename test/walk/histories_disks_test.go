package walk

import (
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// An fsync takes slowFsync on a disk that causes no warning yet, and verySlowFsync on a disk that does.
const (
	slowFsync     = 100 * time.Millisecond
	verySlowFsync = 250 * time.Millisecond
	// tooSlowForFailback makes each failback fail with layer2. The leader waits 500 ms for the two fsyncs of an entry. With
	// verySlowFsync that is a tie, and a failback succeeds now and then.
	tooSlowForFailback = 260 * time.Millisecond
)

var manyLayouts = onShapes(threeRanked, threeEqual, twoAndWitness, fiveEqual, rankedPair, threeRanked.withProvider(layer2))

// twoOnLayer2 has two addresses, so that an order for the second one is written while the first one is handed over.
var twoOnLayer2 = shape{priorities: threeRanked.priorities, addresses: 2, provider: layer2}

// threeWitnessesOnLayer2 keeps its majority without lb1's link to the witnesses.
var threeWitnessesOnLayer2 = shape{priorities: []int{110, 105, 0, 0, 0}, provider: layer2}

// slowDisks are the histories in which writes to the disks take long.
var slowDisks = []history{
	{"a power cut on slow disks", manyLayouts, func(s *site) {
		s.slowDownAndWait(slowFsync, s.machines...)
		s.lb(1).powerOff()
		s.wantServed(5 * time.Second)
	}},
	{"a power cut on very slow disks", manyLayouts, func(s *site) {
		s.slowDownAndWait(verySlowFsync, s.machines...)
		s.lb(1).powerOff()
		s.wantServed(20 * time.Second)
	}},
	{"a power cut just as the disks become slow", manyLayouts, func(s *site) {
		setFsyncTime(slowFsync, s.machines...)
		s.lb(1).powerOff()
		s.wantServed(5 * time.Second)
	}},
	{"a power cut when only the voter's disk is slow", onShapes(threeRanked, twoAndWitness), func(s *site) {
		s.slowDownAndWait(verySlowFsync, s.lb(3))
		s.lb(1).powerOff()
		s.wantServed(20 * time.Second)
	}},
	{"a power cut when a commit takes seconds", onShapes(threeRanked), func(s *site) {
		s.slowDownAndWait(time.Second, s.machines...)
		s.lb(1).powerOff()
		s.wantServed(2 * time.Minute)
	}},
	{"HAProxy stops just as the disks become very slow", onShapes(threeRanked, twoAndWitness, rankedPair), func(s *site) {
		setFsyncTime(verySlowFsync, s.machines...)
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(6 * time.Second)
	}},
	{"HAProxy stops when a slow write outlasts a request", onShapes(threeRanked), func(s *site) {
		setFsyncTime(500*time.Millisecond, s.machines...)
		term := s.status().Raft.Term
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(30 * time.Second)
		if s.status().Raft.Term != term {
			s.failf("the leader has not made the move: %s", s.describe())
		}
	}},
	{"a slow election begins as soon as a majority is connected", onShapes(threeRanked), func(s *site) {
		s.slowDownAndWait(time.Second, s.machines...) // An election timeout is now 20 s or more.
		s.lb(2).cutFrom(s.lb(3))
		s.lb(1).powerOff()
		s.advance(10 * time.Second)
		s.changeAndPropagate(func() { s.lb(2).setCut(s.lb(3), false) })
		if !s.await(2*time.Second, func() bool { return s.lb(2).daemon.Contact().Voting || s.lb(3).daemon.Contact().Voting }) {
			s.failf("nobody stands for election: %s", s.describe())
		}
	}},
	{"the fast members let a slow member take over", onShapes(threeRanked, threeEqual, shape{priorities: []int{110, 105, 100, 100, 100}}), func(s *site) {
		next := s.status().Successors[0]
		heir := s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.member.Name == next })]
		s.slowDownAndWait(verySlowFsync, heir)
		term := s.status().Raft.Term
		s.lb(1).setFaults(haproxyDies)
		s.advance(time.Minute)
		if elections := s.status().Raft.Term - term; s.leader() != heir || elections > 2 { // A member that lacks no entry may lead in between.
			s.failf("want %v to lead after two elections at most, got %d; %s", heir, elections, s.describe())
		}
	}},
	{"the only good standby has a slow disk", onShapes(twoOnLayer2, twoOnLayer2.withSetupTiming()), func(s *site) {
		s.lb(3).setFaults(haproxyDies)
		s.slowDownAndWait(400*time.Millisecond, s.lb(2))
		s.lb(1).setPublic(firewallShut)
		s.wantServed(time.Minute)
	}},
	{"the disk of the best standby stalls, and the next one takes over", onShapes(threeRanked.withProvider(layer2), twoOnLayer2.withSetupTiming()), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.stalledUntil = time.Now().Add(time.Minute) })
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(3 * time.Second)
	}},
	{"a holder that stops waits for the slow disk of its successor", onShapes(threeRanked.withProvider(layer2), twoAndWitness.withProvider(layer2)), func(s *site) {
		s.slowDownAndWait(300*time.Millisecond, s.lb(2))
		s.lb(1).stopDaemon(false)
		s.wantHolder(s.lb(2), 5*time.Second)
		s.wantMoves(0, time.Minute)
	}},
	{"failed failbacks delay no failover", onShapes(rankedAndWitness.withProvider(layer2), rankedAndWitness.withProvider(layer2).withSetupTiming()), func(s *site) {
		s.lb(1).returnWithDisk(tooSlowForFailback)
		s.wantHolder(s.lb(2), 0)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 10*time.Second)
	}},
	{"failed failbacks delay no second failover", onShapes(rankedAndWitness.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(tooSlowForFailback)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 10*time.Second)
		s.lb(2).setFaults(func(f *faults) { f.haproxyDead = false })
		s.advance(5 * time.Second)
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 5*time.Second)
		s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
		s.advance(5 * time.Second)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 15*time.Second) // The address first stays for 5 s, because lb1 has failed recently too.
	}},
	{"the wait for a slow member ends when the holder recovers", onShapes(rankedAndWitness.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(600 * time.Millisecond)
		s.lb(2).setFaults(haproxyDies)
		s.advance(time.Second)
		s.lb(2).setFaults(func(f *faults) { f.haproxyDead = false })
		s.wantMoves(0, 20*time.Second)
	}},
	{"the wait for a slow member ends when a fast one recovers", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(600 * time.Millisecond)
		s.lb(3).setFaults(haproxyDies)
		s.lb(2).setFaults(haproxyDies)
		s.advance(time.Second)
		s.lb(3).setFaults(func(f *faults) { f.haproxyDead = false })
		s.wantHolder(s.lb(3), 2*time.Second)
	}},
	{"short faults of the holder delay no later failover to a slow standby", onShapes(rankedAndWitness.withProvider(layer2)), func(s *site) {
		s.slowDownAndWait(600*time.Millisecond, s.lb(2))
		s.lb(1).setFaults(haproxyDies)
		for range 6 {
			s.advance(2 * time.Second)
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
			s.wantMoves(0, 10*time.Second)
			s.lb(1).setFaults(haproxyDies)
		}
		s.wantHolder(s.lb(2), 20*time.Second)
	}},
	{"after short faults of the holder, a slow standby does not hide a fast one", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.slowDownAndWait(1500*time.Millisecond, s.lb(2))
		for range 4 {
			s.lb(1).setFaults(haproxyDies)
			s.advance(2 * time.Second)
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
			s.advance(8 * time.Second)
		}
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(3), 5*time.Second)
	}},
	{"a slow standby gets its time if clients cannot reach the fast one", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(600 * time.Millisecond)
		s.lb(3).setPublic(cablePulled)
		s.advance(time.Minute)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 15*time.Second)
	}},
	{"a slow standby gets its time if only it outranks a degraded holder", onShapes(shape{priorities: []int{110, 108, 100}, provider: layer2}), func(s *site) {
		s.slowDownAndWait(300*time.Millisecond, s.lb(2))
		s.lb(1).setFaults(func(f *faults) { f.sideCheck = true })
		s.wantHolder(s.lb(2), time.Minute)
	}},
	{"a drain does not ask a member whose failbacks have failed", onShapes(threeWitnessesOnLayer2), func(s *site) {
		setFsyncTime(400*time.Millisecond, s.lb(1))
		s.lb(1).returnWithoutWitnesses()
		s.lb(2).tryToDrain()
		s.advance(10 * time.Second)
		s.wantServed(0)
	}},
	{"failed failbacks delay no failover from a drained holder", onShapes(rankedAndWitness.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(tooSlowForFailback)
		s.lb(2).tryToDrain()
		s.advance(2 * time.Second)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 10*time.Second)
	}},
	{"a short fault does not restart the failbacks that only depose the leader", onShapes(threeWitnessesOnLayer2), func(s *site) {
		s.lb(1).returnWithoutWitnesses()
		term := s.status().Raft.Term
		s.lb(2).setFaults(haproxyDies)
		s.advance(time.Second)
		s.lb(2).setFaults(func(f *faults) { f.haproxyDead = false })
		s.advance(time.Minute)
		if elections := s.status().Raft.Term - term; elections > 7 { // One failover and one failback may have been tried.
			s.failf("%d elections; %s", elections, s.describe())
		}
	}},
	{"a weighted check does not restart the failbacks that only depose the leader", onShapes(threeWitnessesOnLayer2), func(s *site) {
		s.lb(1).returnWithoutWitnesses()
		term := s.status().Raft.Term
		s.lb(2).setFaults(func(f *faults) { f.sideCheck = true })
		s.advance(3 * time.Minute)
		if elections := s.status().Raft.Term - term; elections > 10 { // One attempt a minute costs two or three elections.
			s.failf("%d elections; %s", elections, s.describe())
		}
	}},
	{"the target of a drain does not wait for a member whose failbacks have failed", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.lb(1).returnWithDisk(tooSlowForFailback)
		s.lb(2).tryToDrain()
		s.wantHolder(s.lb(3), 2*time.Second)
	}},
	{"a transfer waits for the slow disk of its target", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.slowDownAndWait(200*time.Millisecond, s.lb(2))
		_ = s.sendRequest(fsm.Request{Kind: fsm.RequestTransfer, Target: "lb2"}) // The slow election outlasts the request.
		s.wantHolder(s.lb(2), 5*time.Second)
	}},
	{"a successor whose disk hangs does not block the leader", onShapes(threeRanked), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.answerDelay = 100 * time.Millisecond }) // The handover then takes a moment.
		s.lb(1).setFaults(haproxyDies)
		for began := time.Now(); s.status().LastMove().To != "lb2" && time.Since(began) < time.Minute; {
			s.advance(10 * time.Millisecond)
		}
		s.advance(10 * time.Millisecond) // lb2 stores the entry about the move. Without that entry it would not be asked.
		setFsyncTime(15*time.Second, s.lb(2))
		if !s.await(time.Second, func() bool { return s.lb(2).daemon.Contact().Voting }) {
			s.failf("lb2 has not been asked to take over: %s", s.describe())
		}
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(3), 10*time.Second)
		setFsyncTime(0, s.lb(2))
	}},
	{"failovers are fast again after a slow spell", onShapes(threeEqual), func(s *site) {
		s.slowDownAndWait(verySlowFsync, s.machines...)
		s.repeatFailover(2, haproxyDies, 6*time.Second)
		setFsyncTime(0, s.machines...)
		s.advance(15 * time.Second)
		s.loseLeaderWithItsTicket()
		s.wantServed(2 * time.Second)
	}},
	{"the next leader waits for a long ticket", onShapes(threeRanked), outwaitLongTicket},
	{"a slow disk causes a warning, and a slow moment does not", onShapes(threeRanked), func(s *site) {
		warns := func() bool { return hasProblem(s.status(), view.SlowDisk) }
		setFsyncTime(verySlowFsync, s.lb(3))
		if s.await(15*time.Second, warns) {
			s.failf("two slow writes have caused a warning: %s", s.describe())
		}
		if !s.await(20*time.Second, warns) {
			s.failf("no warning: %s", s.describe())
		}
		setFsyncTime(slowFsync, s.lb(3))
		if !s.await(15*time.Second, func() bool { return s.status().Health == view.HealthOK }) {
			s.failf("the warning stays: %s", s.describe())
		}
	}},
	{"no member is green during a long election", onShapes(threeRanked, threeEqual), func(s *site) {
		setFsyncTime(time.Second, s.machines...)
		s.lb(1).powerOff()
		s.advance(3500 * time.Millisecond)
		for !s.allClientsServed() && time.Since(s.start) < longerThanAnyWait {
			asked := s.machines[1:3]
			if leader := s.leader(); leader != nil { // The followers show the status of their leader.
				asked = []*machine{leader}
			}
			for _, m := range asked {
				status := m.daemon.Status()
				if !slices.ContainsFunc(status.Problems, func(f view.Finding) bool { return f.Code != view.SlowDisk }) {
					s.failf("%v finds nothing wrong, except perhaps its disk: %s", m, status.Headline())
					return
				}
			}
			s.advance(stepInterval)
		}
	}},
	{"a member that keeps voting is neither green nor MASTER", onShapes(threeRanked), func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.isolated = true })
		for range 5 {
			s.advance(time.Second)
			s.lb(1).grantVote(s.lb(2))
		}
		status := s.lb(1).daemon.Status()
		if own, _ := status.Own(); own.State == view.StateMaster || !hasProblem(status, view.NoLeader) {
			s.failf("lb1 is %s, and its status is %s", own.State, status.Health)
		}
	}},
	{"a machine joins on very slow disks", onShapes(threeRanked), func(s *site) {
		setFsyncTime(verySlowFsync, s.machines...)
		s.spare().startDaemon()
		s.must(s.spare().daemon.Join(s.t.Context(), s.lb(1).member.Address))
	}},
	{"a machine with a slow disk joins by way of a snapshot", onShapes(threeRanked), func(s *site) {
		s.lb(1).powerOffOtherMembers()
		s.lb(1).recoverAlone() // That leaves a snapshot, and no log before it.
		s.advance(10 * time.Second)
		setFsyncTime(600*time.Millisecond, s.spare()) // The answer to the first entries comes too late.
		s.lb(1).admit(s.spare())
	}},
	{"a cluster is created on a very slow disk", onShapes(twoAndWitness), func(s *site) {
		setFsyncTime(verySlowFsync, s.spare())
		s.spare().startDaemon()
		s.must(s.spare().daemon.Init(s.t.Context()))
		s.spare().killDaemon()
	}},
	{"init names the disk when it times out", onShapes(twoAndWitness), func(s *site) {
		setFsyncTime(time.Second, s.spare())
		s.spare().startDaemon()
		s.wantDiskNamed(s.spare().daemon.Init(s.t.Context()), s.spare())
	}},
	{"join names the leader's disk when it times out", onShapes(threeRanked), func(s *site) {
		setFsyncTime(2*time.Second, s.lb(1))
		s.advance(12 * time.Second)
		s.spare().startDaemon()
		s.wantDiskNamed(s.spare().daemon.Join(s.t.Context(), s.lb(1).member.Address), s.lb(1))
	}},
}

func setFsyncTime(d time.Duration, machines ...*machine) {
	for _, m := range machines {
		m.setFaults(func(f *faults) { f.fsyncTime = d })
	}
}

// slowDownAndWait makes the disks of the machines slow, and waits until the daemons have had time to notice.
func (s *site) slowDownAndWait(fsyncTime time.Duration, machines ...*machine) {
	setFsyncTime(fsyncTime, machines...)
	s.advance(45 * time.Second)
}

func (s *site) wantDiskNamed(err error, m *machine) {
	if err == nil || !strings.Contains(err.Error(), "The disk of "+m.member.Name+" is slow") {
		s.failf("want an error that names the disk of %v, got %v", m, err)
	}
}

// loseLeaderWithItsTicket makes the leader, which is the holder, take a ticket. It then cuts the power of the leader before the
// request leaves, so that the ticket is never released. From that moment on, all disks are fast.
func (s *site) loseLeaderWithItsTicket() {
	leader := s.leader()
	s.duringClaim(false, func() { leader.setFaults(haproxyDies) }, func() {
		setFsyncTime(0, s.machines...)
		leader.powerOff()
	})
}

// outwaitLongTicket wants the successors of lb1 to write nothing until its ticket has expired. A commit takes 1 s, so the ticket
// lives for at least 3 s, of which its own commit has used 1 s.
func outwaitLongTicket(s *site) {
	s.slowDownAndWait(verySlowFsync, s.machines...)
	s.loseLeaderWithItsTicket()
	s.wantMoves(0, 2*time.Second)
	s.wantServed(15 * time.Second)
}

// returnWithoutWitnesses switches the machine off for 20 s. It returns cut off from all witnesses, so it hears the leader but cannot
// be elected. Its failbacks then fail for backgroundTime.
func (m *machine) returnWithoutWitnesses() {
	m.powerOff()
	m.advance(20 * time.Second)
	for _, other := range m.machines[:len(m.priorities)] {
		if !other.isBalancer() {
			m.cutFrom(other)
		}
	}
	m.startDaemon()
	m.advance(backgroundTime)
}
