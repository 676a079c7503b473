package walk

import "time"

// repeatedFaults are the histories in which an earlier move must not be held against the next one.
var repeatedFaults = []history{
	{"each firewall drill is as fast as the first", append(onAllProviders(threeEqual), threeRanked, twoAndWitness, equalPair), func(s *site) {
		s.repeatFailover(5, firewallShuts, 10*time.Second)
	}},
	{"a real fault after a short null route", append(onAllProviders(threeEqual), equalPair), func(s *site) { failAfterNullRoute(s, 100*time.Second) }},
	{"a real fault after a long null route", onShapes(threeEqual, threeRanked), func(s *site) { failAfterNullRoute(s, 10*time.Minute) }},
	{"the main site is lost after a null route", onShapes(threeEqual), func(s *site) {
		s.nullRouteFor(100 * time.Second)
		s.advance(70 * time.Second)
		s.holder().setBackends(true, "web")
		s.wantServed(10 * time.Second)
	}},
	{"a rollout breaks the main site on two of three", onShapes(threeRanked), func(s *site) {
		breakOnTwoHolders(s, "web")
		s.wantMoves(0, 30*time.Second)
		s.wantServed(10 * time.Second)
	}},
	{"hangs stop moving the address to a standby that lacks a backend", onAllProviders(threeRanked), func(s *site) {
		s.lb(3).setPublic(cablePulled)
		s.lb(2).setBackends(true, "api")
		s.advance(time.Minute)
		began := time.Now()
		s.startFalseEvidence(falseEvidence{stallEvery: 10 * time.Second, stallTime: 3 * time.Second})
		s.advance(longerThanAnyWait)
		if moves := s.movesSince(began, s.ips[0]); len(moves) > maxMovesForHangs {
			s.failf("restless: %v", moves)
		}
		s.wantHolder(s.lb(1), time.Second)
	}},
	{"a short hang does not return the address to a member that was unreachable", onShapes(twoAndWitness.withProvider(aws), twoAndWitness), func(s *site) {
		s.lb(1).setFaults(firewallShuts)
		s.wantHolder(s.lb(2), 30*time.Second)
		s.advance(5 * time.Second)
		s.lb(2).setFaults(haproxyHangs)
		s.wantMoves(0, 5*time.Second)
		s.wantHolder(s.lb(1), 40*time.Second) // A hang that lasts leaves nothing to lose.
	}},
	{"hangs that end during the election stop the handovers", onShapes(onLayer2), func(s *site) {
		setFsyncTime(40*time.Millisecond, s.machines...)
		s.startFalseEvidence(falseEvidence{stallEvery: 10 * time.Second, stallTime: 500 * time.Millisecond})
		s.advance(time.Minute)
		term := s.status().Raft.Term
		s.advance(2 * time.Minute)
		if elections := s.status().Raft.Term - term; elections > 0 {
			s.failf("%d more elections: %s", elections, s.describe())
		}
	}},
	{"a rollout breaks a small site on two of three", onShapes(threeRanked), func(s *site) {
		breakOnTwoHolders(s, "api")
		s.wantMoves(0, 2*time.Minute)
	}},
	{"a backend that is down everywhere has not followed the address", onShapes(threeRanked), func(s *site) {
		for _, m := range s.machines {
			m.setBackends(true, "api")
		}
		s.advance(time.Minute)
		s.lb(1).setBackends(true, "web")
		s.wantHolder(s.lb(2), 15*time.Second)
		s.lb(1).setBackends(false, "web")
		s.wantHolder(s.lb(1), 90*time.Second)
	}},
	{"deploys that all balancers share delay no rescue", onShapes(threeRanked), func(s *site) {
		for _, broken := range []bool{true, false, true, false} {
			for _, m := range s.machines {
				m.setBackends(broken, backends...)
				s.advance(time.Second)
			}
			s.wantMoves(0, time.Minute)
		}
		s.lb(1).breakAllBackends()
		s.wantServed(15 * time.Second)
	}},
}

func failAfterNullRoute(s *site, lasts time.Duration) {
	s.nullRouteFor(lasts)
	s.advance(70 * time.Second)
	s.holder().setFaults(firewallShuts)
	s.wantServed(10 * time.Second)
}

// breakOnTwoHolders breaks a backend on lb1, and 30 s after the move on lb2.
func breakOnTwoHolders(s *site, backend string) {
	s.lb(1).setBackends(true, backend)
	s.wantHolder(s.lb(2), 15*time.Second)
	s.advance(30 * time.Second)
	s.lb(2).setBackends(true, backend)
}
