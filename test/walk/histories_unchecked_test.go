package walk

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// checkUncheckedBackend returns b with what clients have shown of a backend without checks. It needs the lock.
func (m *machine) checkUncheckedBackend(b fsm.Backend, visited bool) fsm.Backend {
	now, history := time.Now(), m.haproxy.backends[b.Name]
	switch {
	case visited && history.broken:
		history.failingSince = cmp.Or(history.failingSince, now)
	case visited:
		history.failingSince, history.servedAt = time.Time{}, now
	case now.Sub(history.missedAt) >= 2*time.Minute:
		history.failingSince = time.Time{}
	}
	if m.haproxy.backends == nil {
		m.haproxy.backends = map[string]backendHistory{}
	}
	m.haproxy.backends[b.Name] = history
	b.Unchecked, b.Proven = true, !history.servedAt.IsZero()
	b.Failing = !history.failingSince.IsZero() && history.missedAt.Sub(history.failingSince) >= fsm.BrokenAfter
	b.Missed = b.Failing && now.Sub(history.missedAt) < fsm.ServingFor
	b.Serving = !b.Failing && now.Sub(history.servedAt) < fsm.ServingFor
	return b
}

// withoutChecks returns the shapes with backends whose servers have no check.
func withoutChecks(shapes ...shape) []shape {
	shapes = slices.Clone(shapes)
	for i := range shapes {
		shapes[i].unchecked = true
	}
	return shapes
}

var (
	uncheckedThree = withoutChecks(onAllProviders(threeRanked)...)
	uncheckedAll   = slices.Concat(uncheckedThree, withoutChecks(
		rankedPair, rankedAndWitness,
		shape{priorities: threeRanked.priorities, addresses: 3, provider: hetzner},
		shape{priorities: threeRanked.priorities, addresses: 3, provider: layer2},
	))
)

// firstTrialTime is enough to notice that all connections fail, for the hold-down, and for the move.
const firstTrialTime = 40 * time.Second

// uncheckedHistories are about backends in TCP mode whose servers have no check.
var uncheckedHistories = []history{
	{"the holder loses its unchecked servers", uncheckedAll, func(s *site) {
		s.lb(1).breakAllBackends()
		s.wantMoveAt(s.wantWait(fsm.ReasonPoorTarget, 10*time.Second))
		s.wantServed(2 * time.Second)
		s.lb(1).restartDaemon(time.Second)
		s.wantMoves(0, longerThanAnyWait)
		s.wantWait(fsm.ReasonHasNotServed, time.Second)

		s.lb(1).setBackends(false, backends...)
		s.mustRequest(fsm.RequestTransfer, s.lb(1))
		s.wantHolder(s.lb(1), 10*time.Second)
		s.advance(10 * time.Second)
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).repair()
		s.wantHolder(s.lb(1), time.Minute)
	}},
	{"only serving clears a member whose unchecked servers failed", uncheckedThree, func(s *site) {
		s.lb(1).breakAllBackends()
		s.wantHolder(s.lb(2), firstTrialTime)
		s.advance(3 * time.Minute)
		s.mustRequest(fsm.RequestTransfer, s.lb(3))
		s.wantHolder(s.lb(3), 10*time.Second)
		s.lb(3).powerOff()
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(3).startDaemon()
		s.wantMoves(0, 3*time.Minute)

		s.lb(1).setBackends(false, backends...)
		s.lb(3).setFaults(haproxyDies)
		s.lb(2).setFaults(haproxyDies)
		s.wantHolder(s.lb(1), 10*time.Second)
		s.advance(10 * time.Second)
		s.lb(2).repair()
		s.lb(1).setFaults(haproxyDies)
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).repair()
		s.wantHolder(s.lb(1), time.Minute)
	}},
	{"two of three lose their unchecked servers", uncheckedThree, func(s *site) {
		s.lb(1).breakAllBackends()
		s.lb(2).breakAllBackends()
		s.wantHolder(s.lb(3), 2*firstTrialTime)
		s.wantMoves(0, longerThanAnyWait)
	}},
	{"unchecked servers are down for everybody", uncheckedAll, func(s *site) {
		setEverywhere := func(broken bool) {
			for _, m := range s.machines {
				m.setBackends(broken, backends...)
			}
		}
		setEverywhere(true)
		s.wantMoves(0, 20*time.Second) // The servers restart.
		setEverywhere(false)
		s.wantMoves(0, time.Minute)

		setEverywhere(true)
		s.wantMoves(5, 10*time.Minute)
		s.wantWait(fsm.ReasonFailedTrial, time.Second)
		setEverywhere(false)
		s.wantServed(time.Second)
		s.wantMoves(0, longerThanAnyWait)
	}},
	{"one of two unchecked backends fails", uncheckedThree, func(s *site) {
		s.lb(1).setBackends(true, "web")
		s.wantMoves(0, longerThanAnyWait)
	}},
	{"unchecked servers fail during a pause", uncheckedThree, func(s *site) {
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestPause}))
		s.lb(1).breakAllBackends()
		s.wantMoves(0, 3*time.Minute)
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestResume}))
		s.wantServed(5 * time.Second)
	}},
	{"one of three holders loses its unchecked servers", withoutChecks(
		shape{priorities: threeEqual.priorities, addresses: 3, spread: true, provider: hetzner},
	), func(s *site) {
		s.advance(time.Minute)
		s.holder().breakAllBackends()
		s.wantServed(firstTrialTime)
		s.wantServedThroughout(func() { s.advance(longerThanAnyWait) })
	}},
}

// testUncheckedBesideThePreviousRelease wants a trial to end at a member of the previous release too.
func testUncheckedBesideThePreviousRelease(t *testing.T) {
	for _, sh := range withoutChecks(threeRanked, threeRanked.withProvider(layer2)) {
		sh.previous = []string{"lb2", "lb3"}
		withSite(t, sh, func(s *site) {
			began := time.Now()
			s.lb(1).breakAllBackends()
			s.wantServed(firstTrialTime)
			s.advance(8 * time.Minute)
			s.wantServed(time.Second)
			moves := s.movesSince(began, s.ips[0])
			if t.Log(moves); len(moves) > 1 {
				s.failf("restless: %v", moves)
			}
		})
	}
}
