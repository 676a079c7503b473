package walk

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the histories of a site with an inside and an outside address.

// afterLostCarrier is how soon all clients must be served again after the holder has lost a carrier.
const afterLostCarrier = 3 * time.Second

var (
	insideSecond = shape{
		priorities: []int{110, 100, 0}, provider: layer2, heartbeat: setupHeartbeat, addresses: 2, inside: 2,
	}
	insideFirst = shape{priorities: []int{110, 100, 0}, provider: layer2, addresses: 2, inside: 1}
	insideEqual = shape{priorities: []int{100, 100, 0}, provider: layer2, addresses: 2, inside: 2}
	// The inside address of insideLast is beyond outside.MaxAddresses.
	insideLast  = shape{priorities: []int{110, 100, 0}, provider: layer2, addresses: 12, inside: 12}
	insideSites = onShapes(insideSecond, insideFirst, insideEqual, insideLast, insideSecond.withKeeping("lb1", "lb2"))
	insideThree = onShapes(
		shape{priorities: []int{110, 105, 100}, provider: layer2, addresses: 2, inside: 1},
		shape{priorities: []int{110, 105, 100}, provider: layer2, addresses: 2, inside: 2},
	)
	insideDelayed   = onShapes(insideSecond.prepared(func(s *site) { s.lb(1).member.PreemptDelay = 45 * time.Second }))
	insideUnwatched = onShapes(insideSecond.prepared(func(s *site) {
		for _, m := range s.machines {
			m.watches = false
		}
	}))
)

var severalInterfaces = []history{
	{"the holder loses its inside carrier", insideSites, func(s *site) {
		began := time.Now()
		s.lb(1).setInsideCarrier(false)
		s.wantServedForGood(afterLostCarrier)
		s.wantAllOn(s.lb(2))
		if !slices.ContainsFunc(s.status().History, func(move fsm.Transition) bool {
			return move.At.After(began) && (move.Stages.Total()-move.At.Sub(began)).Abs() < time.Second/2
		}) {
			s.failf("no move counts from the loss of the carrier: %+v", s.status().History)
		}
	}},
	{"the holder loses its outside carrier, and has an inside one", insideSites, func(s *site) {
		s.lb(1).changeLink(noCarrier)
		s.wantServedForGood(afterLostCarrier)
		s.wantAllOn(s.lb(2))
	}},
	{"the holder loses its inside carrier for a second", insideSites, func(s *site) {
		s.wantNoMoveWhile(func() {
			s.lb(1).setInsideCarrier(false)
			s.advance(time.Second)
			s.lb(1).setInsideCarrier(true)
			s.wantServedForGood(0)
		})
	}},
	{"the inside switch is off, and the holder's port returns last", insideSites, func(s *site) {
		s.wantNoMoveWhile(func() {
			s.setInsideSwitch(false)
			s.wantOutsideServedFor(longOutage)
			s.wantHealth(view.HealthDegraded, 0)
			s.lb(2).setInsideCarrier(true)
			s.advance(2 * time.Second)
			s.lb(1).setInsideCarrier(true)
			s.wantHealth(view.HealthOK, servedAfterReturn)
			s.wantServedForGood(0)
		})
	}},
	{"the outside switch is off, and the inside is served", insideSites, func(s *site) {
		s.wantNoMoveWhile(func() {
			s.setSwitch(noCarrier)
			s.wantServedFor(longOutage, insideIP)
			s.wantHealth(view.HealthDegraded, 0)
			s.setSwitch(publicWorks)
			s.wantServedForGood(servedAfterReturn)
		})
	}},
	{"HAProxy dies while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).setFaults(haproxyDies)
		s.advance(time.Second)
		s.wantOutsideServedFor(longOutage)
		s.wantHealth(view.HealthDegraded, 0)
		s.setInsideSwitch(true)
		s.wantServedForGood(time.Second)
	}},
	{"HAProxy hangs while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).setFaults(haproxyHangs)
		s.advance(5 * time.Second)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder is lost while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).powerOff()
		s.advance(servedAfterElection)
		s.wantOutsideServedFor(time.Minute)
		s.setInsideSwitch(true)
		s.wantServedForGood(time.Second)
	}},
	{"the holder loses its outside carrier while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).changeLink(noCarrier)
		s.advance(afterLostCarrier)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder's firewall shuts while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).setPublic(firewallShut)
		s.advance(settle)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder loses its servers while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.lb(1).breakAllBackends()
		s.advance(settle)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder is drained while the inside switch is off", insideSites, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(settle)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.advance(time.Second)
		s.wantAllOn(s.lb(2))
	}},
	{"the holder lacks the outside carrier, and the standby the inside one", insideSites, func(s *site) {
		s.wantNoMoveWhile(func() {
			s.lb(2).setInsideCarrier(false)
			s.advance(settle)
			s.lb(1).changeLink(noCarrier)
			s.wantServedFor(longerThanAnyWait, insideIP)
		})
		s.lb(2).setInsideCarrier(true)
		s.wantServedForGood(10 * time.Second)
	}},
	{"the holder lacks the inside carrier, and the standby the outside one", insideSites, func(s *site) {
		s.wantNoMoveWhile(func() {
			s.lb(2).changeLink(noCarrier)
			s.advance(settle)
			s.lb(1).setInsideCarrier(false)
			s.wantOutsideServedFor(longerThanAnyWait)
		})
		s.lb(2).changeLink(publicWorks)
		s.wantServedForGood(settle)
	}},
	{"the inside carriers go in turn, and the addresses do not fail back", insideSites, func(s *site) {
		s.lb(1).setInsideCarrier(false)
		s.advance(settle)
		s.wantNoMoveWhile(func() {
			s.lb(2).setInsideCarrier(false)
			s.wantOutsideServedFor(longerThanAnyWait)
		})
		s.lb(1).setInsideCarrier(true)
		s.wantServedForGood(5 * time.Second)
	}},
	{"the only standby lacks the inside carrier when HAProxy dies", insideSites, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.advance(settle)
		s.lb(1).setFaults(haproxyDies)
		s.advance(time.Second)
		s.wantOutsideServedFor(time.Minute)
		s.lb(1).repair()
		s.wantServedForGood(5 * time.Second)
	}},
	{"a failover skips the standby that lacks the inside carrier", insideThree, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.advance(settle)
		s.lb(1).setFaults(haproxyDies)
		s.wantServedForGood(time.Second)
		s.wantAllOn(s.lb(3))
	}},
	{"a lost carrier skips the standby that lacks the other one", insideThree, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.advance(settle)
		s.lb(1).changeLink(noCarrier)
		s.wantServedForGood(afterLostCarrier)
		s.wantAllOn(s.lb(3))
	}},
	{"the holder loses its servers, and the standby lacks the inside carrier", insideSites, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.advance(settle)
		s.lb(1).breakAllBackends()
		s.advance(time.Minute)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder loses its servers, and the standby has only the inside carrier", insideSites, func(s *site) {
		s.lb(2).changeLink(noCarrier)
		s.advance(settle)
		s.lb(1).breakAllBackends()
		s.advance(time.Minute)
		s.wantServedFor(time.Minute, insideIP)
	}},
	{"the holder serves only the inside, and the standby could serve only the outside", insideSites, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.advance(settle)
		s.wantNoMoveWhile(func() {
			s.lb(1).changeLink(noRoute)
			s.wantServedFor(longerThanAnyWait, insideIP)
		})
	}},
	{"the holder loses its route, and the standby has only the inside carrier", insideSites, func(s *site) {
		s.lb(2).changeLink(noCarrier)
		s.advance(settle)
		s.wantNoMoveWhile(func() {
			s.lb(1).changeLink(noRoute)
			s.wantServedFor(longerThanAnyWait, insideIP)
		})
	}},
	{"the holder serves nobody, and the standby has only the inside carrier", insideSites, func(s *site) {
		s.lb(2).changeLink(noCarrier)
		s.advance(settle)
		s.lb(1).setInsideCarrier(false)
		s.advance(settle)
		s.lb(1).setPublic(firewallShut)
		s.advance(time.Minute)
		s.wantServedFor(time.Minute, insideIP)
	}},
	{"only a drained member has the inside carrier, and the holder loses its servers", insideThree, func(s *site) {
		s.leaveInsideToDrainedMember()
		s.lb(1).breakAllBackends()
		s.advance(settle)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"only a drained member has the inside carrier, and the holder's firewall shuts", insideThree, func(s *site) {
		s.leaveInsideToDrainedMember()
		s.lb(1).setPublic(firewallShut)
		s.advance(settle)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"preempt_delay counts from the return of the inside carrier", insideDelayed, func(s *site) {
		s.lb(1).setInsideCarrier(false)
		s.advance(2 * time.Minute)
		s.wantNoMoveWhile(func() {
			s.lb(1).setInsideCarrier(true)
			s.advance(45 * time.Second)
		})
		s.wantHolder(s.lb(1), 10*time.Second)
	}},
	{"HAProxy dies while the inside switch is off, with outside: false", insideUnwatched, func(s *site) {
		s.setInsideSwitch(false)
		s.advance(6 * time.Minute) // A standby's self-test runs every five minutes.
		s.lb(1).setFaults(haproxyDies)
		s.advance(time.Second)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"a failover prefers a ban of the members to a lost inside carrier", insideThree, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.lb(3).setPublic(membersBanned)
		s.advance(time.Minute)
		s.lb(1).setFaults(haproxyDies)
		s.wantServedForGood(time.Second)
	}},
	{"a failover prefers a lost inside carrier to a standby without servers", insideThree, func(s *site) {
		s.lb(2).setInsideCarrier(false)
		s.lb(3).setPublic(membersBanned)
		s.lb(3).breakAllBackends()
		s.advance(time.Minute)
		s.lb(1).setFaults(haproxyDies)
		s.advance(time.Second)
		s.wantOutsideServedFor(time.Minute)
	}},
	{"the holder loses its inside carrier, and the standby's firewall is shut", insideSites, func(s *site) {
		s.lb(2).setPublic(firewallShut)
		s.advance(time.Minute)
		s.lb(1).setInsideCarrier(false)
		s.wantOutsideServedFor(longerThanAnyWait)
	}},
	{"the holder loses its inside carrier, and a transfer overrules a ban of the members", insideSites, func(s *site) {
		s.lb(2).setPublic(membersBanned)
		s.advance(time.Minute)
		s.lb(1).setInsideCarrier(false)
		s.advance(settle)
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.wantServedForGood(time.Second)
	}},
	{"the holder loses its servers, and the standby its route and the inside carrier", insideSites, func(s *site) {
		s.lb(2).changeLink(noRoute)
		s.lb(2).setInsideCarrier(false)
		s.advance(time.Minute)
		s.wantNoMoveWhile(func() {
			s.lb(1).breakAllBackends()
			s.advance(2 * time.Minute)
		})
	}},
	{"no member probes the inside address", insideSites, func(s *site) {
		s.advance(time.Minute)
		for _, m := range s.machines {
			if probes := m.listProbes(insideIP); len(probes) > 0 {
				s.failf("%v has probed it at %v", m, probes)
			}
		}
	}},
	{"a ban of the members moves nothing, although the inside has no clients", insideSites, func(s *site) {
		s.changeAndPropagate(func() { s.unvisited = insideIP })
		s.wantNoMoveWhile(func() {
			s.lb(1).setPublic(membersBanned)
			s.advance(longerThanAnyWait)
		})
	}},
	{"the members elect while the inside switch is off during a pause", insideSites, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.setInsideSwitch(false)
		s.advance(settle)
		s.cutMembersFor(5 * time.Second)
		s.advance(servedAfterElection)
		s.wantOutsideServedFor(longOutage)
		s.setInsideSwitch(true)
		s.wantServedForGood(servedAfterReturn)
	}},
}

// leaveInsideToDrainedMember drains lb3, and takes the inside carrier from the other balancers.
func (s *site) leaveInsideToDrainedMember() {
	s.mustRequest(fsm.RequestDrain, s.lb(3))
	s.lb(2).setInsideCarrier(false)
	s.lb(1).setInsideCarrier(false)
	s.advance(time.Minute)
}

// wantAllOn records a failure unless holder, and no other machine, carries each address.
func (s *site) wantAllOn(holder *machine) {
	for _, m := range s.machines {
		isWrong := func(ip netip.Addr) bool { return m.carries(ip) != (m == holder) }
		if s.checkLocked(func() bool { return slices.ContainsFunc(s.ips, isWrong) }) {
			s.failf("want all addresses on %v, but not so at %v; %s", holder, m, s.describe())
		}
	}
}

// wantNoMoveWhile calls do, and records a failure if any address has moved meanwhile.
func (s *site) wantNoMoveWhile(do func()) {
	began := time.Now()
	do()
	for _, ip := range s.ips {
		if moves := s.movesSince(began, ip); len(moves) > 0 {
			s.failf("want no move, got %v; %s", moves, s.describe())
		}
	}
}

// wantServedFor lets duration pass, and records a failure unless the clients of ips are served all the time.
func (s *site) wantServedFor(duration time.Duration, ips ...netip.Addr) {
	isUnserved := func(ip netip.Addr) bool { return s.checkLocked(func() bool { return !s.isServed(ip) }) }
	if s.await(duration, func() bool { return slices.ContainsFunc(ips, isUnserved) }) {
		s.failf("want %v served, but %s", ips, s.describe())
	}
}

func (s *site) wantOutsideServedFor(duration time.Duration) {
	isInside := func(ip netip.Addr) bool { return ip == insideIP }
	s.wantServedFor(duration, slices.DeleteFunc(slices.Clone(s.ips), isInside)...)
}

// wantHealth records a failure unless the leader's status has this health within the given time.
func (s *site) wantHealth(health view.Health, within time.Duration) {
	if !s.await(within, func() bool { return s.status().Health == health }) {
		s.failf("want the health %s, but %s", health, s.describe())
	}
}
