package walk

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// withAddresses returns a copy of the shape on an own network, with this many addresses.
func (s shape) withAddresses(count int) shape {
	s.provider, s.addresses = layer2, count
	return s
}

// moreThanTheHistoryShows is a number of addresses whose one move has more entries than a small site's history.
const moreThanTheHistoryShows = fsm.MaxTransitions + 10

// manyAddresses are the histories in which a large site must fare as a small one does.
var manyAddresses = []history{
	{"many addresses move on slow disks", onShapes(twoAndWitness.withAddresses(moreThanTheHistoryShows)), func(s *site) {
		for _, m := range s.machines {
			m.setFaults(func(f *faults) { f.fsyncTime = slowFsync })
		}
		s.advance(3 * time.Second)
		s.lb(1).setFaults(haproxyDies)
		s.wantServed(5 * time.Second) // With a commit for each address, it takes a minute.
		s.lb(1).repair()
		s.advance(5 * time.Second)
		s.lb(2).setFaults(haproxyDies) // The log must be complete by now.
		s.wantServed(5 * time.Second)
	}},
	{"one of many addresses cannot be claimed at first", onShapes(twoAndWitness.withAddresses(30)), func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.failsOneClaim = s.ips[17] })
		s.lb(1).setFaults(haproxyDies)
		s.advance(100 * time.Millisecond)
		for i, ip := range s.ips {
			if s.checkLocked(func() bool { return s.lb(2).carries(ip) }) != (i != 17) {
				s.failf("want all addresses on lb2 but %s, and %s differs", s.ips[17], ip)
			}
		}
		s.wantServed(time.Second)
	}},
	{"a holder of many addresses is damped", onShapes(threeRanked.withAddresses(moreThanTheHistoryShows)), func(s *site) {
		for range 2 {
			s.wantHolder(s.lb(1), time.Minute)
			s.advance(time.Second)
			s.lb(1).setFaults(haproxyDies)
			s.wantHolder(s.lb(2), time.Second)
			s.advance(2 * time.Second)
			s.lb(1).repair()
		}
		s.advance(3 * time.Second)
		if !s.status().OfMember("lb1").Damped {
			s.failf("lb1 is not damped: %s", s.describe())
		}
	}},
}

// moveManyBesideThePreviousRelease moves the addresses from this release to the previous one, and back. Each member
// must then know where all of them are.
func moveManyBesideThePreviousRelease(s *site) {
	for _, next := range []*machine{s.lb(2), s.lb(1), s.lb(2)} {
		former := s.holder()
		former.setFaults(haproxyDies)
		s.wantHolder(next, time.Second)
		s.wantServed(time.Second)
		former.repair()
		s.advance(settle)
		for _, m := range s.machines[:3] {
			for _, ip := range m.daemon.Status().Addresses {
				if ip.Holder != next.member.Name {
					s.failf("%v has %s on %q, want %v", m, ip.IP, ip.Holder, next)
				}
			}
		}
	}
}
