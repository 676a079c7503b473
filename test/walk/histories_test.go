package walk

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// history is a scripted test case: play causes faults and commands on a site, and states what must follow. It runs once for each
// entry of shapes.
type history struct {
	name   string
	shapes []shape
	play   func(s *site)
}

// settle is long enough for a failover, and for all members to agree on what is wrong.
const settle = 25 * time.Second

// longerThanAnyWait is longer than damping lasts, and longer than any hold-down that can delay a failover.
const longerThanAnyWait = 12 * time.Minute

// onAllProviders returns the shape base once for each provider: DigitalOcean, Hetzner, AWS and layer2.
func onAllProviders(base shape) []shape { return append(onAllClouds(base), base.withProvider(layer2)) }

// onAllClouds returns the shape base once for each cloud: DigitalOcean, Hetzner and AWS.
func onAllClouds(base shape) []shape {
	return []shape{base, base.withProvider(hetzner), base.withProvider(aws)}
}

// onShapes returns its arguments as a list, for a history that runs on exactly these shapes.
func onShapes(shapes ...shape) []shape { return shapes }

// allHistories returns the histories that are played beside the previous release too.
func allHistories() []history {
	return slices.Concat(lostKnowledge, guards, waits, repeatedFaults, transfers, orders, controls)
}

// playedHistories returns the histories that TestHistories plays.
func playedHistories() []history {
	return slices.Concat(allHistories(), recoveries, witnessRecoveries, slowDisks, poorMachines, clientPaths, standbys, stayingHistories,
		keepingHistories, restartWarnings, lossWarnings, differentTimers, stoppedHolders, uncheckedHistories,
		returningCarriers(), failedClaims, consoleMoves, manualAddresses, manyAddresses, severalInterfaces)
}

// TestHistories plays each history on its first shape. The quick suite has only the most ordinary failovers.
func TestHistories(t *testing.T) {
	testutil.SlowWithRace(t)
	ordinary := controls[:7]
	for _, h := range playedHistories() {
		t.Run(h.name, func(t *testing.T) {
			if !slices.ContainsFunc(ordinary, func(other history) bool { return other.name == h.name }) {
				testutil.Slow(t)
			}
			t.Parallel()
			withSite(t, h.shapes[0], h.play)
		})
	}
}

// TestSimHistories plays the histories on the shapes that TestHistories leaves out.
func TestSimHistories(t *testing.T) {
	testutil.VerySlow(t)
	for _, h := range playedHistories() {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			for _, s := range h.shapes[1:] {
				withSite(t, s, h.play)
			}
		})
	}
}

// lostKnowledge are the histories in which buoy must not take the loss of what it knew for good news.
var lostKnowledge = []history{
	{"a member without its public link restarts", onAllProviders(threeRanked), func(s *site) { restartWhileCutOff(s, cablePulled) }},
	{"a member behind a closed firewall restarts", onAllProviders(threeRanked), func(s *site) { restartWhileCutOff(s, firewallShut) }},
	{"a failover skips a restarted member that is cut off", onAllProviders(threeEqual), func(s *site) {
		s.lb(3).setPublic(cablePulled)
		s.advance(time.Minute)
		s.lb(3).restartDaemon(time.Second)
		s.advance(time.Minute)
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 3*time.Second)
	}},
	{"a holder that stops does not hand the address to a preferred member that lacks a backend", onShapes(threeRanked.withProvider(layer2)), func(s *site) {
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).setBackends(true, "web")
		s.advance(time.Minute)
		began := time.Now()
		s.lb(2).stopDaemon(false)
		s.wantServed(10 * time.Second)
		if moves := s.movesSince(began, s.ips[0]); len(moves) != 1 {
			s.failf("want one move, got %v", moves)
		}
	}},
	{"two unreachable members do not take turns beside one that the cloud refused earlier", onAllClouds(threeRanked), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.busy = true })
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(3), time.Minute)
		s.lb(1).repair()
		s.lb(2).repair()
		s.advance(time.Minute)
		s.lb(1).setPublic(firewallShut)
		s.wantHolder(s.lb(3), time.Minute)
		s.lb(3).setPublic(firewallShut)
		s.wantServed(2 * time.Minute)
	}},
	{"a blip at the holder clears no standby", onAllProviders(threeRanked), func(s *site) { blipBesideClosedStandby(s, cablePulled, 4*time.Second) }},
	{"a ban at the holder clears no standby", onAllProviders(threeRanked), func(s *site) { blipBesideClosedStandby(s, membersBanned, longerThanAnyWait) }},
	{"restarts of the holder do not begin a wait anew", onShapes(twoAndWitness), func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.advance(30 * time.Second)
		s.lb(1).setPublic(firewallShut)
		for began := time.Now(); s.holder() == s.lb(1) && time.Since(began) < 9*time.Minute; s.advance(time.Minute) {
			s.lb(1).restartDaemon(time.Second)
		}
		s.wantServed(0)
	}},
	{"a leader that returns does not start a wait again", onShapes(threeRanked), func(s *site) { returnDuringWait(s, s.lb(1).powerOff) }},
	{"a leader that was isolated does not start a wait again", onShapes(threeRanked), func(s *site) {
		returnDuringWait(s, func() { s.lb(1).setFaults(func(f *faults) { f.isolated = true }) })
	}},
	{"elections do not start a wait again with layer2", onShapes(threeEqual.withProvider(layer2)), func(s *site) {
		s.lb(2).stopDaemon(false)
		s.advance(time.Minute)
		s.lb(1).setPublic(cablePulled)
		s.advance(4 * time.Minute)
		s.lb(3).forceElection()
		s.wantServed(4 * time.Minute)
	}},
	{"an election does not start the wait beside damped members again", onShapes(twoAndWitness), func(s *site) {
		s.repeatFailover(4, haproxyDies, 7*time.Second)
		s.lb(1).setFaults(haproxyDies)
		w := s.wantWait(fsm.ReasonWaiting, time.Second)
		s.advance(3 * time.Second)
		s.lb(2).forceElection()
		s.wantSameEnd(w)
		s.wantServed(3 * time.Second)
	}},
	{"a leader that returns does not start the wait beside damped members again", onShapes(twoAndWitness), func(s *site) {
		s.repeatFailover(4, haproxyDies, 7*time.Second)
		s.lb(2).killDaemon()
		s.lb(1).setFaults(haproxyDies)
		s.advance(3 * time.Second)
		s.lb(2).startDaemon()
		s.advance(1500 * time.Millisecond)
		s.lb(2).forceElection()
		s.wantServed(3 * time.Second)
	}},
	{"restarts draw no address to a standby that is cut off too", onAllProviders(threeEqual), func(s *site) {
		for _, m := range s.machines {
			m.setPublic(firewallShut)
		}
		s.wantMoves(0, time.Minute)
		began := time.Now()
		s.lb(2).restartDaemon(time.Second)
		s.lb(3).restartDaemon(time.Second)
		if s.advance(time.Minute); s.provider != layer2 && len(s.movesSince(began, s.ips[0])) > 0 {
			s.failf("the address has moved: %s", s.describe())
		}
	}},
	{"a member that does not watch clears no other", onShapes(threeRanked), func(s *site) {
		s.mustRequest(fsm.RequestDrain, s.lb(3))
		s.lb(3).watches = false
		s.lb(3).restartDaemon(time.Second)
		s.lb(1).setPublic(noRoute)
		s.wantHolder(s.lb(2), 20*time.Second)
		s.advance(time.Minute)
		s.mustRequest(fsm.RequestUndrain, s.lb(3))
		s.wantMoves(0, longerThanAnyWait)
	}},
	{"a resume does not move the address back into a fault", onAllClouds(threeEqual), func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(1).setPublic(firewallShut)
		s.advance(30 * time.Second)
		s.moveByHand(s.ips[0], s.lb(2))
		s.advance(time.Minute)
		began := time.Now()
		s.mustRequest(fsm.RequestResume, nil)
		s.advance(time.Minute)
		if moves := s.movesSince(began, s.ips[0]); slices.ContainsFunc(moves, func(m move) bool { return m.to == s.lb(1) }) {
			s.failf("moves: %v", moves)
		}
	}},
	{"the holder of a pair stays MASTER while it replays its log", onShapes(rankedPair), func(s *site) {
		s.lb(2).killDaemon()
		s.lb(1).restartDaemon(time.Second)
		s.advance(5 * time.Second)
		s.lb(1).takeHookStates()
		setFsyncTime(30*time.Millisecond, s.machines...)
		s.lb(2).startDaemon()
		s.advance(10 * time.Second)
		if roles := s.lb(1).takeHookStates(); len(roles) > 0 {
			s.failf("hooks: %v", roles)
		}
	}},
	{"a restarted holder runs no hook for BACKUP", onShapes(threeRanked, rankedPair), func(s *site) {
		for range 5 {
			s.lb(1).takeHookStates()
			s.lb(1).restartDaemon(300 * time.Millisecond)
			s.advance(10 * time.Second)
			if roles := s.lb(1).takeHookStates(); slices.Contains(roles, fsm.VRRPBackup) {
				s.failf("hooks: %v", roles)
			}
		}
	}},
}

// returnDuringWait lets lb1 miss the beginning of a long wait, and then lead.
func returnDuringWait(s *site, goAway func()) {
	goAway()
	s.advance(time.Minute)
	s.setNullRoute(true)
	s.advance(5 * time.Minute)
	w := s.wantWait(fsm.ReasonFailedTrial, 30*time.Second)
	s.advance(time.Minute)
	s.lb(1).repair()
	s.advance(10 * time.Second)
	s.lb(1).forceElection()
	s.wantSameEnd(w)
	s.wantMoveAt(w)
}

func restartWhileCutOff(s *site, fault publicFault) {
	s.lb(1).setPublic(fault)
	s.wantHolder(s.lb(2), 20*time.Second)
	s.advance(2 * time.Minute)
	s.lb(1).restartDaemon(200 * time.Millisecond)
	s.wantMoves(0, longerThanAnyWait)
}

// blipBesideClosedStandby lets the probes of the holder fail for a while, beside a preferred member that is known to be closed.
func blipBesideClosedStandby(s *site, blip publicFault, lasts time.Duration) {
	s.mustRequest(fsm.RequestDrain, s.lb(1))
	s.wantHolder(s.lb(2), 5*time.Second)
	s.advance(time.Minute)
	s.lb(1).setPublic(firewallShut) // a mistake during the maintenance
	s.advance(30 * time.Second)
	s.mustRequest(fsm.RequestUndrain, s.lb(1))
	s.wantMoves(0, time.Minute)
	s.lb(2).setPublic(blip)
	s.advance(lasts)
	s.lb(2).setPublic(publicWorks)
	s.wantMoves(0, time.Minute)
	s.wantServed(0)
}

// guards are the histories in which a guard against needless moves must not forbid a rescue.
var guards = []history{
	{"an old silence, then no servers", append(onShapes(twoAndWitness, equalPair), twoAndWitness.withProvider(layer2)), func(s *site) {
		s.setNullRoute(true)
		s.wantHolder(s.lb(2), 30*time.Second)
		s.setNullRoute(false)
		s.advance(30 * time.Second)
		s.lb(2).breakAllBackends()
		s.wantServed(15 * time.Second)
	}},
	{"the next holder is closed too", onAllProviders(threeRanked), func(s *site) {
		s.lb(1).setPublic(firewallShut)
		s.wantHolder(s.lb(2), 20*time.Second)
		// With fewer than five samples of new clients, a busy old connection would speak for lb2.
		s.advance(15 * time.Second)
		s.lb(2).setPublic(firewallShut) // A rollout reaches the second machine.
		s.wantHolder(s.lb(3), 50*time.Second)
	}},
	{"all seem unreachable, and only the last one serves", onShapes(threeRanked), func(s *site) {
		s.lb(2).setPublic(firewallShut)
		s.lb(3).setPublic(membersBanned)
		s.advance(30 * time.Second)
		s.lb(1).setPublic(firewallShut)
		s.wantServed(8 * time.Minute)
	}},
	{"the cloud keeps refusing the best target of a rescue", onShapes(threeRanked), func(s *site) { bestStaysRefused(s, s.lb(1).breakAllBackends) }},
	{"the cloud keeps refusing the best target of a failover", onShapes(threeRanked), func(s *site) {
		bestStaysRefused(s, func() { s.lb(1).setFaults(haproxyDies) })
	}},
	{"a refused rescue from a loss of servers", onAllClouds(twoAndWitness), func(s *site) { rescueIsRefused(s, s.lb(1).breakAllBackends) }},
	{"a refused rescue from a firewall", onAllClouds(twoAndWitness), func(s *site) { rescueIsRefused(s, func() { s.lb(1).setPublic(firewallShut) }) }},
	{"the leader's token only reads", onAllClouds(threeEqual), func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.readOnly = true })
		s.lb(1).breakAllBackends()
		s.wantServed(15 * time.Second)
	}},
	{"the leader does not hear the only standby", onAllProviders(twoAndWitness), func(s *site) {
		s.lb(1).cutFrom(s.lb(2)) // The zone of lb1 loses the zone of lb2, and the servers.
		s.lb(1).breakAllBackends()
		s.wantServed(20 * time.Second)
	}},
	{"a balancer is off during an outage of all servers", onAllProviders(threeRanked), func(s *site) {
		s.lb(3).powerOff()
		s.lb(1).breakAllBackends()
		s.lb(2).breakAllBackends()
		term := s.status().Raft.Term
		if s.wantMoves(0, longerThanAnyWait); s.status().Raft.Term != term {
			s.failf("the leadership has passed around: %s", s.describe())
		}
	}},
	{"a weighted check against a lost backend", onAllProviders(twoAndWitness), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.sideCheck = true })
		s.lb(1).setBackends(true, "web")
		s.wantMoves(1, 2*longerThanAnyWait)
	}},
	{"damping, then no servers", onAllProviders(twoAndWitness), func(s *site) {
		for range 8 { // A request kills each HAProxy in turn. Then that is over.
			holder := s.holder()
			holder.setFaults(haproxyDies)
			s.advance(10 * time.Second)
			holder.repair()
			s.advance(5 * time.Second)
		}
		s.holder().breakAllBackends()
		s.wantServed(100 * time.Second)
	}},
	{"no servers, and the only standby shuts out the probes", onAllClouds(twoAndWitness), func(s *site) {
		loseServersBesideBan(s)
		s.wantServed(45 * time.Second)
	}},
	{"no servers, a closed firewall, and the only standby shuts out the probes", onShapes(twoAndWitness), func(s *site) {
		loseServersBesideBan(s)
		s.lb(1).setFaults(firewallShuts)
		s.wantServed(45 * time.Second)
	}},
	{"no route, and the only standby shuts out the probes", onShapes(twoAndWitness), func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.advance(2 * time.Minute)
		s.lb(1).setPublic(noRoute)
		s.wantServed(45 * time.Second)
	}},
	{"a standby does not list its backends", onShapes(twoAndWitness), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.socketLost = true })
		s.lb(1).breakAllBackends()
		s.wantMoveAt(s.wantWait(fsm.ReasonPoorTarget, 10*time.Second))
	}},
	{"a balancer that is no HAProxy stops no rescue", onShapes(threeRanked), func(s *site) {
		s.lb(2).isOther = true
		s.lb(1).setBackends(true, "web")
		s.wantServed(10 * time.Second)
		s.advance(2 * time.Minute)
		s.wantMoves(0, longerThanAnyWait)
	}},
	{"a member that does not watch stops no rescue", onShapes(threeEqual), func(s *site) {
		s.lb(2).watches = false
		s.lb(2).restartDaemon(time.Second)
		s.lb(1).setPublic(firewallShut)
		s.wantServed(15 * time.Second)
	}},
	{"the route is lost while the bridge serves", onShapes(bridged), func(s *site) { cutOffWhileBridged(s, noRoute) }},
	{"the firewall closes while the bridge serves", onShapes(bridged), func(s *site) { cutOffWhileBridged(s, firewallShut) }},
	{"the standby of a pair has lost the API for a while", onAllClouds(equalPair), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.noResolver = true })
		s.advance(45 * time.Second)
		s.lb(2).repair()
		s.lb(1).powerOff()
		s.wantServed(10 * time.Second)
	}},
	{"the holder of a pair verifies for a standby without the API", onAllClouds(equalPair), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.badToken = true })
		s.advance(2 * time.Minute)
		if status := s.status(); status.Raft.Leader != "lb2" || status.Addresses[0].State != view.AddressClaimed {
			s.failf("want lb2 to keep the vote, and the address verified: %s", s.describe())
		}
		s.moveByHand(s.ips[0], nil)
		s.wantServed(40 * time.Second)
		s.advance(2 * time.Second)
		if last := s.status().LastMove(); last.Code != fsm.MoveDrift {
			s.failf("the theft is recorded as %q", last.Code)
		}
	}},
	{"the holder of a pair fails beside a standby without the API", onAllClouds(equalPair), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.badToken = true })
		s.advance(2 * time.Minute)
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(3 * time.Second)
	}},
}

var bridged = shape{priorities: threeEqual.priorities, bridge: true, moveAfter: 5 * time.Minute}

func rescueIsRefused(s *site, fault func()) {
	s.lb(2).setFaults(func(f *faults) { f.busy = true })
	fault()
	s.advance(30 * time.Second)
	s.lb(2).repair()
	s.wantServed(time.Minute)
}

func bestStaysRefused(s *site, fault func()) {
	s.lb(2).setFaults(func(f *faults) { f.busy = true })
	s.lb(3).setPublic(membersBanned)
	s.advance(30 * time.Second)
	fault()
	s.wantServed(9 * time.Minute)
}

func cutOffWhileBridged(s *site, fault publicFault) {
	s.lb(1).setFaults(haproxyDies)
	s.wantMoves(0, 10*time.Second)
	s.lb(1).setPublic(fault)
	s.wantServed(15 * time.Second)
}
