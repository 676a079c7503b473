package walk

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// prepared returns a copy of the shape for which prepare runs before the first daemon starts.
func (s shape) prepared(prepare func(*site)) shape {
	s.prepare = prepare
	return s
}

// shutOutProbes lets the firewalls admit only a CDN, which sends no new clients.
func shutOutProbes(s *site) {
	for _, m := range s.machines {
		m.public, m.clientGap = membersBanned, 24*time.Hour
	}
}

// clientPaths are the histories about the probes of the public network.
var clientPaths = []history{
	{"a holder without a route loses the address", onShapes(threeEqual), func(s *site) { cutOffHolder(s, noRoute, 5*time.Second) }},
	{"a holder without a cable loses the address", onShapes(threeEqual), func(s *site) { cutOffHolder(s, cablePulled, 9*time.Second) }},
	{"a holder behind a firewall loses the address", onShapes(threeEqual), func(s *site) { cutOffHolder(s, firewallShut, 9*time.Second) }},
	{"a lost link gets two seconds to return, and hardly more", onShapes(threeEqual), func(s *site) { loseLinkAt(s, 0) }},
	{"a link is lost early between two rounds", onShapes(threeEqual), func(s *site) { loseLinkAt(s, 230*time.Millisecond) }},
	{"a link is lost midway between two rounds", onShapes(threeEqual), func(s *site) { loseLinkAt(s, 460*time.Millisecond) }},
	{"a link is lost late between two rounds", onShapes(threeEqual), func(s *site) { loseLinkAt(s, 920*time.Millisecond) }},
	{"after one trial the status stays red, and the alert begins and ends", onShapes(threeEqual), func(s *site) {
		s.setNullRoute(true)
		s.wantHolder(s.lb(3), 10*time.Second)
		for range 25 {
			if s.wantMoves(0, time.Second); s.status().Health != view.HealthDegraded || s.status().CountUnsettled() == 0 {
				s.failf("not red: %s", s.describe())
			}
		}
		s.setNullRoute(false)
		s.wantMoves(0, 3*time.Second)
		var phases []fsm.Phase
		s.locked(func() {
			for _, e := range s.lb(3).events {
				if e.Kind == fsm.EventClientsCutOff && e.Subject == s.ips[0].String() {
					phases = append(phases, e.Phase)
				}
			}
		})
		if !slices.Equal(phases, []fsm.Phase{fsm.PhaseBegan, fsm.PhaseOver}) {
			s.failf("alerts: %v", phases)
		}
	}},
	{"a probe that has never worked is rare, and no evidence", onShapes(threeEqual.prepared(shutOutProbes)), func(s *site) {
		s.lb(2).restartDaemon(time.Second)
		s.wantMoves(0, time.Until(s.start.Add(100*time.Second)))
		status := s.status()
		if status.Health != view.HealthOK || !slices.Equal(status.Addresses[0].WorkingProbes, []fsm.ProbeKind{fsm.ProbeAPIFromFloatingIP}) {
			s.failf("working probes %v: %s", status.Addresses[0].WorkingProbes, s.describe())
		}
		for _, to := range []netip.Addr{s.ips[0], s.lb(1).publicAddress()} {
			if at := s.lb(3).listProbes(to); len(at) != 2 || at[1].Sub(at[0]) < time.Minute {
				s.failf("lb3 has probed %s at %v", to, at)
			}
		}
		// If a round finds lb2 without its addresses, these are new after the restart, and are tried at once.
		if at := s.lb(3).listProbes(s.lb(2).publicAddress()); len(at) < 2 || len(at) > 3 {
			s.failf("lb3 has probed the restarted member at %v", at)
		}
	}},
	{"a reload with outside false ends the probes from and to a member", onShapes(threeEqual), func(s *site) {
		s.lb(2).daemon.StopWatching()
		s.advance(time.Second)
		s.locked(func() { s.probes = nil })
		s.lb(1).setPublic(firewallShut)
		s.wantHolder(s.lb(3), 13*time.Second)
		if s.checkLocked(func() bool {
			return slices.ContainsFunc(s.probes, func(p probe) bool { return p.from == s.lb(2) || p.to == s.lb(2).publicAddress() })
		}) {
			s.failf("lb2 still probes, or is probed")
		}
	}},
	{"the vote rests at a standby that clients do not reach", onShapes(equalPair), func(s *site) {
		term := s.status().Raft.Term
		s.locked(func() { s.cloud.requestDelay = 200 * time.Millisecond })
		s.lb(1).setPublic(firewallShut)
		s.wantHolder(s.lb(2), 15*time.Second)
		if s.wantMoves(0, 15*time.Second); s.leader() != s.lb(1) || s.status().Raft.Term != term+1 {
			s.failf("want one election, of lb1, got %d: %s", s.status().Raft.Term-term, s.describe())
		}
	}},
	{"a standby without the vote probes the address", onShapes(rankedPair.prepared(func(s *site) { s.lb(2).badToken = true })), func(s *site) {
		if s.advance(time.Minute); s.leader() != s.lb(1) {
			s.failf("want the vote at lb1, because lb2 cannot write: %s", s.describe())
		}
		wantOwnHealth := func(want view.Health) {
			s.advance(10 * time.Second)
			if own := s.lb(2).daemon.Status(); own.Health != want || !hasProblem(own, view.NoLeader) {
				s.failf("want %s on lb2: %s", want, own.Summarize())
			}
		}
		s.lb(1).setFaults(losesPrivateNetwork)
		wantOwnHealth(view.HealthWarning)
		s.lb(1).setPublic(cablePulled)
		wantOwnHealth(view.HealthDegraded)
	}},
}

// cutOffHolder breaks the public side of lb1. It must hand over the leadership first, because its way to the API may be broken too.
func cutOffHolder(s *site, fault publicFault, within time.Duration) {
	began := time.Now()
	s.lb(1).setPublic(fault)
	s.wantHolder(s.lb(3), within+s.moveTime)
	s.advance(5 * time.Second)
	if moves := s.movesSince(began, s.ips[0]); len(moves) != 1 || moves[0].by == s.lb(1) {
		s.failf("want one move, by another member than lb1: %v", moves)
	}
	if status := s.status(); status.LastMove().Code != fsm.ReasonCutOff || status.Health != view.HealthWarning || !hasProblem(status, view.PubliclyUnreachable) {
		s.failf("last move %+v: %s", status.LastMove(), s.describe())
	}
	err := s.sendRequest(fsm.Request{Kind: fsm.RequestTransfer, Target: "lb1"})
	if err == nil || !strings.Contains(err.Error(), "lb1 is unreachable from outside") {
		s.failf("a transfer to lb1: %v", err)
	}
}

// loseLinkAt takes the holder's link down at this phase of a second.
func loseLinkAt(s *site, phase time.Duration) {
	s.advance(time.Until(time.Now().Truncate(time.Second).Add(time.Second + phase)))
	began := time.Now()
	s.lb(1).loseLink()
	s.wantServed(5 * time.Second)
	for _, m := range s.movesSince(began, s.ips[0]) {
		if took := m.asked.Sub(began); took < 2*time.Second || took > 2600*time.Millisecond {
			s.failf("the cloud was asked after %v", took)
		}
	}
}
