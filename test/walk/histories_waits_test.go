package walk

import (
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

var shortStalls = falseEvidence{stallEvery: 4 * time.Second, stallTime: 1500 * time.Millisecond}

// waits are the histories in which the address waits, and the status must say why and until when.
var waits = []history{
	{"a null route is tried less and less often, and the status is red", everywhere(threeEqual), func(s *site) {
		s.nullRoute(true)
		s.wantHolder(s.lb(3), 30*time.Second)
		for _, patience := range []string{"30s", "1m0s", "2m0s"} {
			w := s.wantWait(fsm.ReasonFailedTrial, 30*time.Second)
			status := s.status()
			if !strings.Contains(w.Reason, patience) || status.Health != view.HealthDegraded || !strings.Contains(status.Problems[0].Text, w.Until.Local().Format(time.TimeOnly)) {
				s.fail("want a wait of %s: %s", patience, s.describe())
			}
			s.wantMoveAt(w)
		}
	}},
	{"a transfer ends the wait for a rescue", only(threeEqual), func(s *site) {
		s.nullRoute(true)
		s.run(5 * time.Minute)
		s.nullRoute(false)
		s.run(30 * time.Second)
		s.operate(fsm.RequestTransfer, nil)
		s.run(30 * time.Second)
		s.holder().setPublic(firewallShut)
		s.wantServed(10 * time.Second)
	}},
	{"the preferred member returns a minute after a hang", everywhere(threeRanked), func(s *site) {
		s.lb(1).set(haproxyHangs)
		s.wantHolder(s.lb(2), 2*time.Second)
		s.lb(1).repair()
		s.wantMoveAt(s.wantWait(fsm.ReasonOnTrial, 5*time.Second))
	}},
	{"the preferred member returns at once after a crash", only(threeRanked), func(s *site) {
		s.lb(1).set(haproxyDies)
		s.wantHolder(s.lb(2), 2*time.Second)
		s.lb(1).repair()
		s.wantHolder(s.lb(1), 3*time.Second)
	}},
	{"a damped member returns when the status says", only(threeRanked), func(s *site) {
		for range 2 {
			s.lb(1).set(haproxyDies)
			s.run(20 * time.Second)
			s.lb(1).repair()
			s.run(20 * time.Second)
		}
		s.wantMoveAt(s.wantWait(fsm.ReasonDamped, 0))
	}},
	{"only a transfer tries a member again at which the address was dead", only(threeRanked), func(s *site) {
		s.lb(1).set(func(f *faults) { f.cursed = true })
		s.wantHolder(s.lb(2), 20*time.Second)
		s.run(30 * time.Second)
		s.lb(2).set(haproxyDies)
		s.wantMoves(1, long)
		s.wantWait(fsm.ReasonWasSilent, 0)
		s.lb(1).repair()
		s.operate(fsm.RequestTransfer, s.lb(1))
		s.wantHolder(s.lb(1), 3*time.Second)
	}},
	{"a transfer ends a refusal", only(threeRanked), func(s *site) {
		s.lb(1).set(func(f *faults) { f.haproxyDead, f.busy = true, true })
		s.run(10 * time.Second)
		s.lb(1).set(func(f *faults) { f.haproxyDead = false })
		s.wantWait(fsm.ReasonRefused, 30*time.Second)
		s.lb(1).repair()
		s.operate(fsm.RequestTransfer, s.lb(1))
		s.wantHolder(s.lb(1), 3*time.Second)
		s.wantMoves(0, time.Minute)
	}},
	{"stalls that follow the address run no hook, and the status names the timeout", stallingShapes(), func(s *site) {
		s.startFalseEvidence(shortStalls)
		s.run(20 * time.Second)
		holder, began := s.holder(), time.Now()
		holder.takeRoles()
		for range 100 {
			s.run(step)
			if status := s.status(); status.Health != view.HealthWarning || !hasProblem(status, view.Stalls) {
				s.fail("want a warning of stalls: %s", s.describe())
				return
			}
		}
		if roles, moves := holder.takeRoles(), s.movesSince(began, s.ips[0]); len(roles)+len(moves) > 0 {
			s.fail("hooks %v, moves %v", roles, moves)
		}
		holder.set(haproxyHangs)
		s.wantServed(5 * time.Second)
	}},
	{"a crash does not wait for the patience with stalls", only(threeEqual), func(s *site) {
		s.startFalseEvidence(falseEvidence{stallEvery: time.Minute, stallTime: 20 * time.Second})
		s.run(long)
		s.await(time.Minute, func() bool { return s.is(func() bool { return s.holderOf(s.ips[0]).isStalled }) })
		s.holder().set(haproxyDies)
		s.wantMoves(1, step)
	}},
	{"stalls run no hook while the bridge serves", only(bridged), func(s *site) {
		s.lb(1).takeRoles()
		s.startFalseEvidence(shortStalls)
		s.wantMoves(0, time.Minute)
		if roles := s.lb(1).takeRoles(); len(roles) > 0 {
			s.fail("hooks: %v", roles)
		}
	}},
	{"the holder of a pair without a leader reports a hang", only(equalPair), func(s *site) {
		s.startFalseEvidence(shortStalls)
		s.run(time.Minute)
		s.lb(1).powerOff()
		s.lb(2).takeRoles()
		s.lb(2).set(haproxyHangs)
		if s.run(5 * time.Second); !slices.Contains(s.lb(2).takeRoles(), fsm.VRRPFault) {
			s.fail("no hook for FAULT has run")
		}
	}},
}

// stallingShapes are sites on which different checks find a stall.
func stallingShapes() []shape {
	weighted := threeRanked
	weighted.weighted = true
	return append(everywhere(threeRanked), weighted, rankedPair)
}
