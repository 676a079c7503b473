package walk

import (
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file has the histories about the end of a fault on an own network: a carrier returns, or a claim has failed.

const (
	// servedAfterReturn is how soon clients must be served after a carrier has returned, and servedAfterElection how
	// soon if the members need an election first.
	servedAfterReturn   = 3 * time.Second
	servedAfterElection = 5 * time.Second
	// longOutage is long enough for the self-test and the claims to be repeated at their longest intervals.
	longOutage = 200 * time.Second
)

var (
	defaultOwnNetwork = shape{priorities: []int{110, 100, 0}, provider: layer2, heartbeat: setupHeartbeat}
	dualStack         = shape{priorities: []int{110, 100, 0}, provider: layer2, addresses: 2}
	switchedSites     = onShapes(defaultOwnNetwork, threeEqual.withProvider(layer2), dualStack, keepingSite)
)

// returningCarriers returns the histories in which a lost carrier returns.
func returningCarriers() (all []history) {
	for _, away := range []time.Duration{2500 * time.Millisecond, 4 * time.Second, 50 * time.Second, longOutage} {
		all = append(all, history{fmt.Sprint("the clients' switch is off for ", away), switchedSites, func(s *site) {
			s.setSwitch(noCarrier)
			s.advance(away)
			s.setSwitch(publicWorks)
			s.wantServedForGood(servedAfterReturn)
		}})
	}
	return append(all, onlyCarrierReturns...)
}

var onlyCarrierReturns = []history{
	{"the only switch is off", switchedSites, func(s *site) {
		s.setSwitch(noCarrier)
		s.cutMembersFor(longOutage)
		s.setSwitch(publicWorks)
		s.wantServedForGood(servedAfterElection)
	}},
	{"after a power cut, the daemons start before the only switch", switchedSites, func(s *site) {
		members := s.machines[:len(s.priorities)]
		for _, m := range members {
			m.powerOff()
		}
		s.setSwitch(noCarrier)
		for _, m := range members {
			m.setFaults(func(f *faults) { f.isolated = true })
			m.startDaemon()
		}
		s.cutMembersFor(20 * time.Second)
		s.setSwitch(publicWorks)
		s.wantServedForGood(servedAfterElection)
	}},
	{"the carrier of the only eligible member returns", switchedSites[:1], func(s *site) {
		s.mustRequest(fsm.RequestDrain, s.lb(2))
		s.lb(1).changeLink(noCarrier)
		s.advance(longOutage)
		s.lb(1).changeLink(publicWorks)
		s.wantServedForGood(servedAfterReturn)
	}},
	{"only one carrier returns", switchedSites, func(s *site) {
		for _, m := range s.machines[:2] {
			s.setSwitch(noCarrier)
			s.advance(50 * time.Second)
			m.changeLink(publicWorks)
			s.wantServedForGood(servedAfterReturn)
		}
	}},
	{"a carrier returns after the other balancer was lost", switchedSites[:1], func(s *site) {
		s.wantServedAfterBothFail((*machine).powerOff, servedAfterReturn)
	}},
	{"a carrier returns after the other HAProxy has died", switchedSites[:1], func(s *site) {
		s.wantServedAfterBothFail(func(m *machine) { m.setFaults(haproxyDies) }, servedAfterReturn)
	}},
	{"a carrier returns after the other balancer has lost its servers", switchedSites[:1], func(s *site) {
		// That holder stays eligible, so the address leaves it only when the probes have reached lb1 again.
		s.wantServedAfterBothFail((*machine).breakAllBackends, servedAfterReturn+time.Second)
	}},
	{"the holder is lost just after the carrier of the standby has returned", switchedSites[:1], func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.advance(50 * time.Second)
		s.lb(1).changeLink(publicWorks)
		s.advance(time.Second)
		s.lb(2).powerOff()
		s.wantServedForGood(servedAfterElection)
	}},
	{"a carrier returns just after the other HAProxy has died", switchedSites[:1], func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.advance(50 * time.Second)
		s.lb(2).setFaults(haproxyDies)
		s.advance(100 * time.Millisecond)
		s.lb(1).changeLink(publicWorks)
		s.wantServedForGood(servedAfterReturn)
	}},
	{"the only switch is off during a pause", switchedSites, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.setSwitch(noCarrier)
		s.cutMembersFor(longOutage)
		s.setSwitch(publicWorks)
		s.wantServedForGood(servedAfterElection)
	}},
	{"the holder restarts without a carrier during a pause", switchedSites, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.setSwitch(noCarrier)
		s.lb(1).restartDaemon(time.Second)
		s.advance(longOutage)
		s.setSwitch(publicWorks)
		s.wantServedForGood(servedAfterReturn)
	}},
	{"the switch returns while no member can claim the second address", onShapes(dualStack), func(s *site) {
		for _, m := range s.machines {
			m.setFaults(func(f *faults) { f.unclaimable = s.ips[1] })
		}
		s.setSwitch(noCarrier)
		s.advance(10 * time.Second)
		s.setSwitch(publicWorks)
		s.wantFirstAddressServed(servedAfterReturn)
	}},
	{"a returned carrier does not hasten the failback", blockedPortSites, func(s *site) {
		s.wantNoFailbackToBlockedPort(false)
	}},
	{"a returned carrier and network do not hasten the failback", blockedPortSites, func(s *site) {
		s.wantNoFailbackToBlockedPort(true)
	}},
	{"a restart of the other HAProxy does not hasten the failback", blockedPortSites, func(s *site) {
		s.wantNoFailbackAfterGap(func(holder *machine) {
			holder.setFaults(func(f *faults) { f.haproxyDead, f.returnsAt = true, time.Now().Add(time.Second) })
			s.advance(1200 * time.Millisecond)
			holder.repair()
		})
	}},
	{"a restart of the other daemon does not hasten the failback", blockedPortSites, func(s *site) {
		s.wantNoFailbackAfterGap(func(holder *machine) { holder.restartDaemon(time.Second) })
	}},
	{"a carrier returns, but only the standby can claim the second address", onShapes(dualStack), func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).setFaults(func(f *faults) { f.unclaimable = s.ips[1] })
		s.lb(1).changeLink(publicWorks)
		s.wantMoves(0, 70*time.Second)
		s.lb(2).setFaults(haproxyDies)
		s.wantFirstAddressServed(servedAfterElection)
	}},
	{"a carrier returns before the members' network, without the second address", onShapes(dualStack), func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).setFaults(func(f *faults) { f.isolated, f.unclaimable = true, s.ips[1] })
		s.lb(1).changeLink(publicWorks)
		s.advance(50 * time.Second)
		s.lb(1).setFaults(func(f *faults) { f.isolated = false })
		s.wantMoves(0, 30*time.Second)
	}},
	{"a carrier returns while the holder lacks the second address too", onShapes(dualStack), func(s *site) {
		for _, m := range s.machines {
			m.setFaults(func(f *faults) { f.unclaimable = s.ips[1] })
		}
		s.lb(1).changeLink(noCarrier)
		s.advance(10 * time.Second)
		s.lb(1).changeLink(publicWorks)
		s.advance(70 * time.Second)
		s.holderOf(s.ips[0]).setFaults(haproxyDies)
		s.wantFirstAddressServed(time.Second)
	}},
	{"the carriers go in turn, and the first returns", switchedSites[:1], func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.advance(6 * time.Second)
		s.lb(2).changeLink(noCarrier)
		s.advance(500 * time.Millisecond)
		s.lb(1).changeLink(publicWorks)
		s.wantServedForGood(servedAfterReturn)
	}},
	{"a backend that fails everywhere does not hasten the failback", blockedPortSites, func(s *site) {
		for _, m := range s.machines {
			m.setBackends(true, backends[len(backends)-1])
		}
		s.wantNoFailbackToBlockedPort(false)
	}},
}

// wantServedAfterBothFail lets the carrier of lb1 return after lb2 has taken over, and has failed too.
func (s *site) wantServedAfterBothFail(fail func(*machine), within time.Duration) {
	s.lb(1).changeLink(noCarrier)
	s.wantHolder(s.lb(2), 5*time.Second)
	s.advance(50 * time.Second)
	fail(s.lb(2))
	s.advance(15 * time.Second)
	s.lb(1).changeLink(publicWorks)
	s.wantServedForGood(within)
}

// blockedPortSites have `outside: false`, so that no probe protects a port that spanning tree blocks.
var blockedPortSites = onShapes(shape{priorities: []int{110, 100, 0}, provider: layer2, prepare: func(s *site) {
	for _, m := range s.machines {
		m.watches = false
	}
}})

// wantNoFailbackToBlockedPort lets the carrier of lb1 return soon after a self-test, while lb2 serves. The port is then
// blocked for 30 s. If isIsolated is set, lb1 lacks the members' network for as long as the carrier.
func (s *site) wantNoFailbackToBlockedPort(isIsolated bool) {
	s.lb(1).changeLink(noCarrier)
	s.wantHolder(s.lb(2), 10*time.Second)
	s.lb(1).setFaults(func(f *faults) { f.isolated = isIsolated })
	s.advance(50 * time.Second) // The self-test has failed again after 15 and 45 s, and is next due after 105 s.
	s.lb(1).setFaults(func(f *faults) { f.public, f.isolated = cablePulled, false })
	s.wantMoves(0, 30*time.Second)
	s.lb(1).changeLink(publicWorks)
	s.wantHolder(s.lb(1), 30*time.Second)
}

// wantNoFailbackAfterGap lets the carrier of lb1 return while lb2 serves. While the port is still blocked, interrupt
// makes lb2 fail for a moment.
func (s *site) wantNoFailbackAfterGap(interrupt func(holder *machine)) {
	s.lb(1).changeLink(noCarrier)
	s.advance(60 * time.Second)
	s.lb(1).changeLink(cablePulled)
	s.advance(2 * time.Second)
	interrupt(s.lb(2))
	s.wantServed(2 * time.Second)
	s.wantMoves(0, 25*time.Second)
}

// wantFirstAddressServed is wantServed for a site whose second address cannot be claimed.
func (s *site) wantFirstAddressServed(within time.Duration) {
	isServed := func() bool { return s.checkLocked(func() bool { return s.holderOf(s.ips[0]).wouldServe() }) }
	if !s.await(within, isServed) {
		s.failf("want the first address served, but %s", s.describe())
	}
}

// failedClaims are the histories in which one claim fails although the self-test passes.
var failedClaims = []history{
	{"the claim of a second address fails once", twoAddressSites, func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.failsOneClaim = s.ips[1] })
		s.lb(1).powerOff()
		s.wantServedForGood(servedAfterElection)
	}},
	{"the claim of a second address fails once in a failback", twoAddressSites, func(s *site) {
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.advance(10 * time.Second)
		s.lb(1).setFaults(func(f *faults) { f.failsOneClaim = s.ips[1] })
		s.mustRequest(fsm.RequestUndrain, s.lb(1))
		s.wantHolder(s.lb(1), 3*time.Second)
		s.wantServedForGood(time.Second)
	}},
	{"the claim of a second address fails once during a pause", twoAddressSites, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(1).setFaults(func(f *faults) { f.failsOneClaim = s.ips[1] })
		s.cutMembersFor(2 * time.Second)
		s.wantServedForGood(servedAfterElection)
	}},
}

var twoAddressSites = onShapes(shape{priorities: []int{110, 105, 100}, provider: layer2, addresses: 2}, dualStack)

// setSwitch sets the state of all machines' public links, as their switch does.
func (s *site) setSwitch(state publicFault) {
	for _, m := range s.machines {
		m.changeLink(state)
	}
}

// wantServedForGood is wantServed, and then expects that no further outage of a second follows within 70 s, in which
// each member repeats its self-test. A failback may cause a shorter gap.
func (s *site) wantServedForGood(within time.Duration) {
	s.wantServed(within)
	for began := time.Now(); time.Since(began) < 70*time.Second && len(s.failures) == 0; s.advance(stepInterval) {
		s.wantServed(time.Second)
	}
}
