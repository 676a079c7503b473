package walk

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// These histories are about the warning that no client has followed a move on an own network.

// noClients is a clientGap with which no client arrives during a test.
const noClients = 1000 * time.Hour

var (
	mailingSite         = onShapes(ownNetwork.withAlerts())
	mailingThree        = onShapes(threeRanked.withProvider(layer2).withAlerts())
	mailingTwoAddresses = onShapes(withTwoAddresses(ownNetwork).withAlerts())

	followingClients = []history{
		{"the clients stay away after a drain, until one returns", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
			s.wantMoves(0, view.FindingAlertDelay-10*time.Second)
			s.wantMailsAboutClients(0, 0)
			s.wantMoves(0, 20*time.Second)
			s.wantMailsAboutClients(1, 0)
			s.sendOneClient()
			s.wantNoMissingClients(time.Minute)
			s.wantMailsAboutClients(1, 1)
		}},
		{"the holder loses its power, and the clients stay away", mailingSite, func(s *site) {
			s.setClientGap(noClients)
			s.lb(1).powerOff()
			s.wantHolder(s.lb(2), 5*time.Second)
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"the address returns, and the clients stay away there too", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(20 * time.Second)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.wantHolder(s.lb(1), 5*time.Second)
			s.wantMissingClientsAfter(time.Minute, s.lb(1))
		}},
		{"the clients had left before the move", mailingSite, func(s *site) {
			s.setClientGap(noClients)
			s.wantNoMissingClients(65 * time.Second)
			s.loseClientsAtDrain()
			s.wantNoMissingClients(5 * time.Minute)
		}},
	}
	// moreFollowingClients would make the gate too slow.
	moreFollowingClients = []history{
		{"the holder is stopped, and the clients stay away", mailingSite, func(s *site) {
			s.setClientGap(noClients)
			s.lb(1).stopDaemon(false)
			s.wantHolder(s.lb(2), 5*time.Second)
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"an outage delays the mail, and the address moves on", mailingThree, func(s *site) {
			s.mustRequest(fsm.RequestDrain, s.lb(3))
			s.loseClientsAtDrain()
			s.advance(3 * time.Minute)
			stopHAProxy(s.lb(2))
			s.advance(time.Minute)
			s.lb(2).repair()
			s.advance(3 * time.Minute)
			s.mustRequest(fsm.RequestUndrain, s.lb(3))
			s.mustRequest(fsm.RequestDrain, s.lb(2))
			s.advance(6 * time.Minute)
			s.wantMailsAboutClients(1, 0)
		}},
		{"the clients stop some seconds before a failover", mailingSite, func(s *site) {
			s.setClientGap(noClients)
			s.advance(20 * time.Second)
			stopHAProxy(s.lb(1))
			s.wantHolder(s.lb(2), 5*time.Second)
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"the clients stay away after a long time without a leader", mailingThree, func(s *site) {
			s.setClientGap(noClients)
			s.lb(3).powerOff()
			s.lb(1).powerOff()
			s.lb(2).restartDaemon(5 * time.Minute)
			s.lb(3).startDaemon()
			s.wantHolder(s.lb(2), time.Minute)
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"the clients of two addresses stay away", mailingTwoAddresses, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(10 * time.Minute)
			if found := listMissingClients(s.status().Status); len(found) != 2 {
				s.failf("want a warning for each address: %s", s.describe())
			}
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(12 * time.Minute)
			s.wantMailsAboutClients(1, 0)
			s.setClientGap(0)
			s.advance(time.Minute)
			s.wantMailsAboutClients(1, 1)
		}},
		{"the clients of only one of two addresses return", mailingTwoAddresses, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(8 * time.Minute)
			s.locked(func() { s.unvisited = s.ips[1] })
			s.setClientGap(0)
			s.advance(5 * time.Minute)
			s.wantMailsAboutClients(1, 0)
			s.locked(func() { s.unvisited = netip.Addr{} })
			s.advance(time.Minute)
			s.wantMailsAboutClients(1, 1)
			if s.countMails("resolved: no client has reached "+s.ips[0].String()) != 1 {
				s.locked(func() { s.failf("want an end that repeats the beginning: %v", s.mails) })
			}
		}},
		{"a common alert ends while its first address has the warning again", mailingTwoAddresses, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(8 * time.Minute)
			s.locked(func() { s.unvisited = s.ips[1] })
			s.setClientGap(0)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(5 * time.Minute)
			s.loseClientsAtDrain()
			s.advance(8 * time.Minute)
			s.locked(func() { s.unvisited = s.ips[0] })
			s.setClientGap(0)
			s.advance(time.Minute)
			s.wantMailsAboutClients(2, 1)
			if s.countMails("resolved: no client has reached "+s.ips[1].String()) != 1 {
				s.locked(func() { s.failf("want an end that names the second address: %v", s.mails) })
			}
		}},
		{"the former holder has failed repeatedly", mailingSite, func(s *site) {
			for failures := 1; failures <= 2; failures++ {
				s.wantHolder(s.lb(1), 5*time.Minute)
				s.advance(15 * time.Second)
				if failures == 2 {
					s.setClientGap(noClients)
				}
				stopHAProxy(s.lb(1))
				s.advance(10 * time.Second)
				s.lb(1).repair()
			}
			s.advance(time.Minute)
			problems := s.status().Problems
			if len(problems) != 2 || problems[0].Code != view.ClientsMissing || problems[1].Code != view.Damped {
				s.failf("want the missing clients before the past faults: %s", s.describe())
			}
		}},
		{"sparse clients get more time", mailingSite, func(s *site) {
			s.setClientGap(10 * time.Second)
			s.advance(3 * time.Minute)
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(3*time.Minute, s.lb(2))
		}},
		{"the address moves on before the warning", mailingThree, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(30 * time.Second)
			s.mustRequest(fsm.RequestTransfer, s.lb(3))
			s.wantHolder(s.lb(3), 5*time.Second)
			s.wantMissingClientsAfter(time.Minute, s.lb(3))
		}},
		{"the address returns only for a moment", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(20 * time.Second)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.wantHolder(s.lb(1), 5*time.Second)
			s.advance(3 * time.Second)
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"the address moves on before the mail", mailingThree, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(5 * time.Minute)
			s.mustRequest(fsm.RequestTransfer, s.lb(3))
			s.advance(20 * time.Minute)
			s.wantMissingClients(s.lb(3))
			s.wantMailsAboutClients(1, 0)
		}},
		{"clients that stop for good cause one mail", mailingThree, func(s *site) {
			s.loseClientsAtDrain()
			s.await(10*time.Minute, func() bool { return s.countMails("no client has reached") > 0 })
			s.mustRequest(fsm.RequestTransfer, s.lb(3))
			s.advance(11 * time.Minute)
			s.wantMissingClients(s.lb(3))
			s.mustRequest(fsm.RequestDrain, s.lb(2))
			s.lb(3).restartDaemon(time.Second)
			s.advance(11 * time.Minute)
			s.wantMissingClients(s.lb(3))
			s.mustRequest(fsm.RequestUndrain, s.lb(2))
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(settle)
			for _, m := range []*machine{s.lb(1), s.lb(2)} {
				s.mustRequest(fsm.RequestTransfer, m)
				s.advance(11 * time.Minute)
				s.wantMissingClients(m)
			}
			s.wantMailsAboutClients(1, 0)
		}},
		{"the clients return with the address", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(7 * time.Minute)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.wantHolder(s.lb(1), 5*time.Second)
			s.setClientGap(0)
			s.advance(time.Minute)
			s.wantMailsAboutClients(1, 1)
		}},
		{"an outage hides the warning", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(2 * time.Minute)
			stopHAProxy(s.lb(2))
			s.advance(settle)
			s.wantNoMissingClients(time.Minute)
		}},
		{"the time in which the new holder fails does not count", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(10 * time.Second)
			stopHAProxy(s.lb(2))
			s.advance(2 * time.Minute)
			s.lb(2).repair()
			s.wantNoMissingClients(50 * time.Second)
		}},
		{"the clients follow, and leave soon", mailingSite, func(s *site) {
			s.mustRequest(fsm.RequestDrain, s.lb(1))
			s.wantHolder(s.lb(2), 5*time.Second)
			s.advance(2 * time.Second)
			s.setClientGap(noClients)
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"the clients were not regular", mailingSite, func(s *site) {
			s.setClientGap(20 * time.Second)
			s.advance(3 * time.Minute)
			s.loseClientsAtDrain()
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"a burst of clients has ended before the move", mailingSite, func(s *site) {
			s.sendBurst(6 * time.Second)
			s.advance(30 * time.Second)
			s.loseClientsAtDrain()
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"new clients stop some seconds before the move", mailingSite, func(s *site) {
			s.sendBurst(10 * time.Second)
			s.advance(21 * time.Second)
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"lasting clients stop long before the move", mailingSite, func(s *site) {
			s.sendBurst(time.Minute)
			s.advance(50 * time.Second)
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"a real fault comes first in the status", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(2 * time.Minute)
			if s.status().Problems[0].Code != view.ClientsMissing {
				s.failf("want the guess before the warning about the drain: %s", s.describe())
			}
			s.lb(3).powerOff()
			s.advance(time.Minute)
			s.wantMissingClients(s.lb(2))
			if s.status().Problems[0].Code != view.Unanswered {
				s.failf("want the guess after the lost member: %s", s.describe())
			}
		}},
		{"the former holder has long had no carrier", mailingSite, moveLongAfter(noCarrier)},
		{"the former holder has long had no route", mailingSite, moveLongAfter(noRoute)},
		{"the former holder has long had a dead link", mailingSite, moveLongAfter(cablePulled)},
		{"the former holder has long had a closed firewall", mailingSite, moveLongAfter(firewallShut)},
		{"the former holder was cut off during a pause", mailingSite, func(s *site) {
			s.mustRequest(fsm.RequestPause, nil)
			s.lb(1).changeLink(cablePulled)
			s.setClientGap(noClients)
			s.advance(90 * time.Second)
			s.mustRequest(fsm.RequestResume, nil)
			s.wantHolder(s.lb(2), time.Minute)
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		}},
		{"a closed firewall delays the mail, and the address moves on", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(4 * time.Minute)
			s.lb(2).changeLink(firewallShut)
			s.advance(time.Minute)
			s.lb(2).changeLink(publicWorks)
			s.advance(150 * time.Second)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(12 * time.Minute)
			s.wantMailsAboutClients(1, 0)
		}},
		{"an election comes before the mail, and a move after it", mailingSite, func(s *site) {
			s.loseClientsAtDrain()
			s.advance(4 * time.Minute)
			s.lb(3).forceElection()
			s.advance(150 * time.Second)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(12 * time.Minute)
			if mails := s.countMails("no client has reached"); mails < 1 || mails > 2 {
				s.failf("%d mails, want one, and at worst one repetition", mails)
			}
		}},
		{"the mail about one address does not stand for a later one", mailingTwoAddresses, func(s *site) {
			s.locked(func() { s.unvisited = s.ips[1] })
			s.mustRequest(fsm.RequestDrain, s.lb(1))
			s.advance(8 * time.Minute)
			s.wantMailsAboutClients(1, 0)
			s.mustRequest(fsm.RequestUndrain, s.lb(1))
			s.advance(15 * time.Minute)
			s.loseClientsAtDrain()
			s.advance(7 * time.Minute)
			s.wantMailsAboutClients(2, 0)
			s.setClientGap(0)
			s.advance(time.Minute)
			s.wantMailsAboutClients(2, 1)
		}},
		{"the clients leave at a restart that moves nothing", mailingSite, func(s *site) {
			s.mustRequest(fsm.RequestDrain, s.lb(2))
			s.setClientGap(noClients)
			s.lb(1).restartDaemon(time.Second)
			s.wantNoMissingClients(2 * time.Minute)
			s.mustRequest(fsm.RequestUndrain, s.lb(2))
			s.loseClientsAtDrain()
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"a holder in between does not look for clients", mailingThree, func(s *site) {
			s.lb(2).watches = false
			s.lb(2).restartDaemon(time.Second)
			s.advance(settle)
			s.loseClientsAtDrain()
			s.wantNoMissingClients(2 * time.Minute)
			s.mustRequest(fsm.RequestTransfer, s.lb(3))
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"the clients stay away in a cloud", onShapes(ownNetwork.withProvider(hetzner)), func(s *site) {
			s.loseClientsAtDrain()
			s.wantNoMissingClients(5 * time.Minute)
		}},
		{"steady clients cause no entries in the log", mailingSite, func(s *site) {
			for _, gap := range []time.Duration{0, 5 * time.Second, 10 * time.Second, 30 * time.Second, noClients} {
				s.setClientGap(gap)
				s.advance(3 * time.Minute)
				before := s.lb(1).daemon.Contact().Report.Seq
				s.advance(5 * time.Minute)
				if reports := s.lb(1).daemon.Contact().Report.Seq - before; reports > 0 {
					s.failf("%d reports with a client every %v", reports, gap)
				}
			}
		}},
	}
)

func TestWhetherClientsFollow(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	playOnFirstShapes(t, followingClients)
}

func TestSimWhetherClientsFollow(t *testing.T) {
	testutil.VerySlow(t)
	playOnFirstShapes(t, moreFollowingClients)
}

// testFollowingBesideThePreviousRelease wants the clients of a holder of that release to be missed at the next holder,
// and the other way round.
func testFollowingBesideThePreviousRelease(t *testing.T) {
	for _, previous := range []string{"lb1", "lb2"} {
		layout := mailingThree[0]
		layout.previous = []string{previous}
		withSite(t, layout, func(s *site) {
			s.loseClientsAtDrain()
			s.wantMissingClientsAfter(time.Minute, s.lb(2))
		})
	}
}

func playOnFirstShapes(t *testing.T, histories []history) {
	for _, h := range histories {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			withSite(t, h.shapes[0], h.play)
		})
	}
}

func withTwoAddresses(layout shape) shape {
	layout.addresses = 2
	return layout
}

func (s *site) setClientGap(gap time.Duration) { s.locked(func() { s.clientGap = gap }) }

// sendOneClient lets a single connection arrive, and waits for the holder's next sample.
func (s *site) sendOneClient() {
	s.setClientGap(time.Since(s.start) - time.Second) // The next client would come when the site is twice as old.
	s.advance(2 * time.Second)
	s.setClientGap(noClients)
}

// sendBurst makes the site quiet, and then lets clients come all the time for duration.
func (s *site) sendBurst(duration time.Duration) {
	s.setClientGap(noClients)
	s.advance(3 * time.Minute)
	s.setClientGap(0)
	s.advance(duration)
	s.setClientGap(noClients)
}

// moveLongAfter returns a history in which the address leaves its holder long after fault, and no client follows.
func moveLongAfter(fault publicFault) func(*site) {
	return func(s *site) {
		s.mustRequest(fsm.RequestDrain, s.lb(2))
		s.lb(1).changeLink(fault)
		s.advance(2 * time.Minute) // An old connection outlasts a closed firewall for a while.
		s.setClientGap(noClients)
		s.mustRequest(fsm.RequestUndrain, s.lb(2))
		s.wantHolder(s.lb(2), time.Minute)
		s.wantMissingClientsAfter(time.Minute, s.lb(2))
	}
}

// loseClientsAtDrain drains lb1, and lets no client reach lb2, which gets the address.
func (s *site) loseClientsAtDrain() {
	s.setClientGap(noClients)
	s.mustRequest(fsm.RequestDrain, s.lb(1))
	s.wantHolder(s.lb(2), 5*time.Second)
}

func listMissingClients(status view.Status) []view.Finding {
	return slices.DeleteFunc(slices.Clone(status.Problems), func(f view.Finding) bool {
		return f.Code != view.ClientsMissing
	})
}

// wantNoMissingClients lets duration pass, and wants no warning about missing clients in that time.
func (s *site) wantNoMissingClients(duration time.Duration) {
	if s.await(duration, func() bool { return len(listMissingClients(s.status().Status)) > 0 }) {
		s.failf("want no warning about missing clients: %s", s.describe())
	}
}

// wantMissingClientsAfter wants the warning to begin when about this time has passed.
func (s *site) wantMissingClientsAfter(wait time.Duration, holder *machine) {
	s.wantNoMissingClients(wait - 2*time.Second)
	s.advance(7 * time.Second)
	s.wantMissingClients(holder)
}

// wantMissingClients wants the warning about holder, as another member gets it, and nothing worse.
func (s *site) wantMissingClients(holder *machine) {
	status := view.Diagnosis{Status: passAsJSON(s.status().Status)}
	verdict, isSettled, outages := status.Verdict(), status.IsSettled(), status.ListOutageProblems()
	found := listMissingClients(status.Status)
	switch {
	case len(found) != 1 || found[0].Member != holder.member.Name:
		s.failf("want the warning about missing clients on %v: %s", holder, s.describe())
	case status.Health != view.HealthWarning || !isSettled || len(outages) > 0:
		s.failf("want only a warning: %s", s.describe())
	case verdict != "Clients seem to be served by "+holder.member.Name:
		s.failf("the verdict is %q", verdict)
	}
}

func (s *site) countMails(words string) (count int) {
	s.locked(func() {
		for _, m := range s.mails {
			if strings.Contains(m.title, words) {
				count++
			}
		}
	})
	return count
}

// wantMailsAboutClients wants so many mails about the beginning of the warning, and about its end.
func (s *site) wantMailsAboutClients(beginnings, ends int) {
	all, resolved := s.countMails("no client has reached"), s.countMails("resolved: no client has reached")
	if all-resolved != beginnings || resolved != ends {
		s.locked(func() { s.failf("want %d beginnings and %d ends: %v", beginnings, ends, s.mails) })
	}
}
