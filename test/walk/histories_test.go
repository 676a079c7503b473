package walk

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// history is something that happens to a site, with what must come of it. It is played on each of its shapes.
type history struct {
	name   string
	shapes []shape
	play   func(s *site)
}

// long is longer than damping, and than any wait for a rescue.
const long = 12 * time.Minute

func everywhere(s shape) []shape { return append(inClouds(s), s.at(layer2)) }
func inClouds(s shape) []shape   { return []shape{s, s.at(hetzner), s.at(aws)} }
func only(s ...shape) []shape    { return s }

// allHistories returns the histories that members of the previous release can play too.
func allHistories() []history {
	return slices.Concat(lostKnowledge, guards, waits, repeatedFaults, transfers, orders, controls)
}

// TestHistories plays each history on its first shape, which keeps the quick suite quick.
func TestHistories(t *testing.T) { playHistories(t, func(all []shape) []shape { return all[:1] }) }

func playHistories(t *testing.T, choose func([]shape) []shape) {
	for _, h := range slices.Concat(allHistories(), recoveries, witnessRecoveries, slowDisks) {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			for _, s := range choose(h.shapes) {
				inSite(t, s, h.play)
			}
		})
	}
}

// lostKnowledge are the histories in which buoy must not take the loss of what it knew for good news.
var lostKnowledge = []history{
	{"a member without its public link restarts", everywhere(threeRanked), func(s *site) { restartWhileCutOff(s, cablePulled) }},
	{"a member behind a closed firewall restarts", everywhere(threeRanked), func(s *site) { restartWhileCutOff(s, firewallShut) }},
	{"a failover skips a restarted member that is cut off", everywhere(threeEqual), func(s *site) {
		s.lb(3).setPublic(cablePulled)
		s.run(time.Minute)
		s.lb(3).restartDaemon(time.Second)
		s.run(time.Minute)
		s.lb(1).set(haproxyDies)
		s.wantHolder(s.lb(2), 3*time.Second)
	}},
	{"a blip at the holder clears no standby", everywhere(threeRanked), func(s *site) { blipBesideClosedStandby(s, cablePulled, 4*time.Second) }},
	{"a ban at the holder clears no standby", everywhere(threeRanked), func(s *site) { blipBesideClosedStandby(s, membersBanned, long) }},
	{"restarts of the holder do not begin a wait anew", only(twoAndWitness), func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.run(30 * time.Second)
		s.lb(1).setPublic(firewallShut)
		for began := time.Now(); s.holder() == s.lb(1) && time.Since(began) < 9*time.Minute; s.run(time.Minute) {
			s.lb(1).restartDaemon(time.Second)
		}
		s.wantServed(0)
	}},
	{"a leader that returns does not start a wait again", only(threeRanked), func(s *site) { returnDuringWait(s, s.lb(1).powerOff) }},
	{"a leader that was isolated does not start a wait again", only(threeRanked), func(s *site) {
		returnDuringWait(s, func() { s.lb(1).set(func(f *faults) { f.isolated = true }) })
	}},
	{"elections do not start a wait again with layer2", only(threeEqual.at(layer2)), func(s *site) {
		s.lb(2).stopDaemon(false)
		s.run(time.Minute)
		s.lb(1).setPublic(cablePulled)
		s.run(4 * time.Minute)
		s.lb(3).forceElection()
		s.wantServed(4 * time.Minute)
	}},
	{"an election does not start the wait beside damped members again", only(twoAndWitness), func(s *site) {
		s.drill(4, haproxyDies, 7*time.Second)
		s.lb(1).set(haproxyDies)
		w := s.wantWait(fsm.ReasonWaiting, time.Second)
		s.run(3 * time.Second)
		s.lb(2).forceElection()
		s.wantSameEnd(w)
		s.wantServed(3 * time.Second)
	}},
	{"a leader that returns does not start the wait beside damped members again", only(twoAndWitness), func(s *site) {
		s.drill(4, haproxyDies, 7*time.Second)
		s.lb(2).killDaemon()
		s.lb(1).set(haproxyDies)
		s.run(3 * time.Second)
		s.lb(2).startDaemon()
		s.run(1500 * time.Millisecond)
		s.lb(2).forceElection()
		s.wantServed(3 * time.Second)
	}},
	{"restarts draw no address to a standby that is cut off too", everywhere(threeEqual), func(s *site) {
		for _, m := range s.machines {
			m.setPublic(firewallShut)
		}
		s.wantMoves(0, time.Minute)
		began := time.Now()
		s.lb(2).restartDaemon(time.Second)
		s.lb(3).restartDaemon(time.Second)
		if s.run(time.Minute); s.provider != layer2 && len(s.movesSince(began, s.ips[0])) > 0 {
			s.fail("the address has moved: %s", s.describe())
		}
	}},
	{"a member that does not watch clears no other", only(threeRanked), func(s *site) {
		s.operate(fsm.RequestDrain, s.lb(3))
		s.lb(3).watches = false
		s.lb(3).restartDaemon(time.Second)
		s.lb(1).setPublic(noRoute)
		s.wantHolder(s.lb(2), 20*time.Second)
		s.run(time.Minute)
		s.operate(fsm.RequestUndrain, s.lb(3))
		s.wantMoves(0, long)
	}},
	{"a resume does not move the address back into a fault", inClouds(threeEqual), func(s *site) {
		s.operate(fsm.RequestPause, nil)
		s.lb(1).setPublic(firewallShut)
		s.run(30 * time.Second)
		s.moveByHand(s.ips[0], s.lb(2))
		s.run(time.Minute)
		began := time.Now()
		s.operate(fsm.RequestResume, nil)
		s.run(time.Minute)
		if moves := s.movesSince(began, s.ips[0]); slices.ContainsFunc(moves, func(m move) bool { return m.to == s.lb(1) }) {
			s.fail("moves: %v", moves)
		}
	}},
	{"a restarted holder runs no hook for BACKUP", only(threeRanked, rankedPair), func(s *site) {
		for range 5 {
			s.lb(1).takeRoles()
			s.lb(1).restartDaemon(300 * time.Millisecond)
			s.run(10 * time.Second)
			if roles := s.lb(1).takeRoles(); slices.Contains(roles, fsm.VRRPBackup) {
				s.fail("hooks: %v", roles)
			}
		}
	}},
}

// returnDuringWait lets lb1 miss the beginning of a long wait, and then lead.
func returnDuringWait(s *site, goAway func()) {
	goAway()
	s.run(time.Minute)
	s.nullRoute(true)
	s.run(5 * time.Minute)
	w := s.wantWait(fsm.ReasonFailedTrial, 30*time.Second)
	s.run(time.Minute)
	s.lb(1).repair()
	s.run(10 * time.Second)
	s.lb(1).forceElection()
	s.wantSameEnd(w)
	s.wantMoveAt(w)
}

func restartWhileCutOff(s *site, fault publicFault) {
	s.lb(1).setPublic(fault)
	s.wantHolder(s.lb(2), 20*time.Second)
	s.run(2 * time.Minute)
	s.lb(1).restartDaemon(200 * time.Millisecond)
	s.wantMoves(0, long)
}

// blipBesideClosedStandby lets the probes of the holder fail for a while, beside a preferred member that is known to be closed.
func blipBesideClosedStandby(s *site, blip publicFault, lasts time.Duration) {
	s.operate(fsm.RequestDrain, s.lb(1))
	s.wantHolder(s.lb(2), 5*time.Second)
	s.run(time.Minute)
	s.lb(1).setPublic(firewallShut) // a mistake during the maintenance
	s.run(30 * time.Second)
	s.operate(fsm.RequestUndrain, s.lb(1))
	s.wantMoves(0, time.Minute)
	s.lb(2).setPublic(blip)
	s.run(lasts)
	s.lb(2).setPublic(publicWorks)
	s.wantMoves(0, time.Minute)
	s.wantServed(0)
}

// guards are the histories in which a guard against needless moves must not forbid a rescue.
var guards = []history{
	{"an old silence, then no servers", append(only(twoAndWitness, equalPair), twoAndWitness.at(layer2)), func(s *site) {
		s.nullRoute(true)
		s.wantHolder(s.lb(2), 30*time.Second)
		s.nullRoute(false)
		s.run(30 * time.Second)
		s.lb(2).losesAllServers()
		s.wantServed(15 * time.Second)
	}},
	{"the next holder is closed too", everywhere(threeRanked), func(s *site) {
		s.lb(1).setPublic(firewallShut)
		s.wantHolder(s.lb(2), 20*time.Second)
		// With fewer than five samples of new clients, a busy old connection would speak for lb2.
		s.run(15 * time.Second)
		s.lb(2).setPublic(firewallShut) // A rollout reaches the second machine.
		s.wantHolder(s.lb(3), 50*time.Second)
	}},
	{"all seem unreachable, and only the last one serves", only(threeRanked), func(s *site) {
		s.lb(2).setPublic(firewallShut)
		s.lb(3).setPublic(membersBanned)
		s.run(30 * time.Second)
		s.lb(1).setPublic(firewallShut)
		s.wantServed(8 * time.Minute)
	}},
	{"the cloud keeps refusing the best target of a rescue", only(threeRanked), func(s *site) { bestStaysRefused(s, s.lb(1).losesAllServers) }},
	{"the cloud keeps refusing the best target of a failover", only(threeRanked), func(s *site) {
		bestStaysRefused(s, func() { s.lb(1).set(haproxyDies) })
	}},
	{"a refused rescue from a loss of servers", inClouds(twoAndWitness), func(s *site) { rescueIsRefused(s, s.lb(1).losesAllServers) }},
	{"a refused rescue from a firewall", inClouds(twoAndWitness), func(s *site) { rescueIsRefused(s, func() { s.lb(1).setPublic(firewallShut) }) }},
	{"the leader's token only reads", inClouds(threeEqual), func(s *site) {
		s.lb(1).set(func(f *faults) { f.readOnly = true })
		s.lb(1).losesAllServers()
		s.wantServed(15 * time.Second)
	}},
	{"the leader does not hear the only standby", everywhere(twoAndWitness), func(s *site) {
		s.lb(1).cutFrom(s.lb(2)) // The zone of lb1 loses the zone of lb2, and the servers.
		s.lb(1).losesAllServers()
		s.wantServed(20 * time.Second)
	}},
	{"a balancer is off during an outage of all servers", everywhere(threeRanked), func(s *site) {
		s.lb(3).powerOff()
		s.lb(1).losesAllServers()
		s.lb(2).losesAllServers()
		term := s.status().Raft.Term
		if s.wantMoves(0, long); s.status().Raft.Term != term {
			s.fail("the leadership has passed around: %s", s.describe())
		}
	}},
	{"a weighted check against a lost backend", everywhere(twoAndWitness), func(s *site) {
		s.lb(2).set(func(f *faults) { f.sideCheck = true })
		s.lb(1).setBackends(true, "web")
		s.wantMoves(1, 2*long)
	}},
	{"damping, then no servers", everywhere(twoAndWitness), func(s *site) {
		for range 8 { // A request kills each HAProxy in turn. Then that is over.
			holder := s.holder()
			holder.set(haproxyDies)
			s.run(10 * time.Second)
			holder.repair()
			s.run(5 * time.Second)
		}
		s.holder().losesAllServers()
		s.wantServed(100 * time.Second)
	}},
	{"no servers, and the only standby shuts out the probes", inClouds(twoAndWitness), func(s *site) {
		loseServersBesideBan(s)
		s.wantServed(45 * time.Second)
	}},
	{"no servers, a closed firewall, and the only standby shuts out the probes", only(twoAndWitness), func(s *site) {
		loseServersBesideBan(s)
		s.lb(1).set(firewallShuts)
		s.wantServed(45 * time.Second)
	}},
	{"no route, and the only standby shuts out the probes", only(twoAndWitness), func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.run(2 * time.Minute)
		s.lb(1).setPublic(noRoute)
		s.wantServed(45 * time.Second)
	}},
	{"a standby does not list its backends", only(twoAndWitness), func(s *site) {
		s.lb(2).set(func(f *faults) { f.socketLost = true })
		s.lb(1).losesAllServers()
		s.wantMoveAt(s.wantWait(fsm.ReasonPoorTarget, 10*time.Second))
	}},
	{"a balancer that is no HAProxy stops no rescue", only(threeRanked), func(s *site) {
		s.lb(2).isOther = true
		s.lb(1).setBackends(true, "web")
		s.wantServed(10 * time.Second)
		s.run(2 * time.Minute)
		s.wantMoves(0, long)
	}},
	{"a member that does not watch stops no rescue", only(threeEqual), func(s *site) {
		s.lb(2).watches = false
		s.lb(2).restartDaemon(time.Second)
		s.lb(1).setPublic(firewallShut)
		s.wantServed(15 * time.Second)
	}},
	{"the route is lost while the bridge serves", only(bridged), func(s *site) { cutOffWhileBridged(s, noRoute) }},
	{"the firewall closes while the bridge serves", only(bridged), func(s *site) { cutOffWhileBridged(s, firewallShut) }},
	{"the standby of a pair has lost the API for a while", inClouds(equalPair), func(s *site) {
		s.lb(2).set(func(f *faults) { f.noResolver = true })
		s.run(45 * time.Second)
		s.lb(2).repair()
		s.lb(1).powerOff()
		s.wantServed(10 * time.Second)
	}},
	{"the holder of a pair verifies for a standby without the API", inClouds(equalPair), func(s *site) {
		s.lb(2).set(func(f *faults) { f.badToken = true })
		s.run(2 * time.Minute)
		if status := s.status(); status.Raft.Leader != "lb2" || status.Addresses[0].State != view.AddressClaimed {
			s.fail("want lb2 to keep the vote, and the address verified: %s", s.describe())
		}
		s.moveByHand(s.ips[0], nil)
		s.wantServed(40 * time.Second)
		s.run(2 * time.Second)
		if last := s.status().LastMove(); last.Code != fsm.MoveDrift {
			s.fail("the theft is recorded as %q", last.Code)
		}
	}},
	{"the holder of a pair fails beside a standby without the API", inClouds(equalPair), func(s *site) {
		s.lb(2).set(func(f *faults) { f.badToken = true })
		s.run(2 * time.Minute)
		s.lb(1).set(haproxyDies)
		s.wantServed(3 * time.Second)
	}},
}

var bridged = shape{priorities: threeEqual.priorities, bridge: true, moveAfter: 5 * time.Minute}

func rescueIsRefused(s *site, fault func()) {
	s.lb(2).set(func(f *faults) { f.busy = true })
	fault()
	s.run(30 * time.Second)
	s.lb(2).repair()
	s.wantServed(time.Minute)
}

func bestStaysRefused(s *site, fault func()) {
	s.lb(2).set(func(f *faults) { f.busy = true })
	s.lb(3).setPublic(membersBanned)
	s.run(30 * time.Second)
	fault()
	s.wantServed(9 * time.Minute)
}

func cutOffWhileBridged(s *site, fault publicFault) {
	s.lb(1).set(haproxyDies)
	s.wantMoves(0, 10*time.Second)
	s.lb(1).setPublic(fault)
	s.wantServed(15 * time.Second)
}
