package walk

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// refusalTime is long enough for each balancer to lead, and to find that it cannot write.
const refusalTime = 40 * time.Second

// setOnAll changes the faults of all machines.
func (s *site) setOnAll(change func(*faults)) {
	for _, m := range s.machines {
		m.setFaults(change)
	}
}

// refuseWhile causes a move while no token may write. Later the token of lb2 is repaired, and the address arrives at a new holder.
func (s *site) refuseWhile(cause func()) {
	s.setOnAll(func(f *faults) { f.readOnly = true })
	cause()
	s.advance(refusalTime)
	s.lb(2).setFaults(func(f *faults) { f.readOnly = false })
}

// wantRecordedTotal waits for the next move, and expects that the history counts it from began on, give or take slack.
func (s *site) wantRecordedTotal(began time.Time, slack time.Duration) fsm.Transition {
	var move fsm.Transition
	if !s.await(3*time.Minute, func() bool {
		if last := s.status().LastMove(); last != nil {
			move = *last
		}
		return move.At.After(began)
	}) {
		s.failf("the address has not moved: %s", s.describe())
	}
	if took := move.At.Sub(began); (move.Stages.Total() - took).Abs() > slack {
		s.failf("a move of %v is recorded as %v: %+v", took, move.Stages.Total(), move.Stages)
	}
	return move
}

// failWritesWhile causes a move while the API answers each write with 500, and has another member elected meanwhile.
func (s *site) failWritesWhile(cause func()) {
	s.changeAndPropagate(func() { s.writesFail = true })
	cause()
	s.advance(refusalTime / 2)
	s.follower().forceElection()
	s.advance(refusalTime / 2)
	s.changeAndPropagate(func() { s.writesFail = false })
}

// killLeaderWhile causes a move while the cloud refuses all targets, and kills the daemon of the leader meanwhile.
func (s *site) killLeaderWhile(cause func()) {
	s.setOnAll(func(f *faults) { f.busy = true })
	cause()
	s.advance(refusalTime / 2)
	leader := s.leader()
	leader.killDaemon()
	s.advance(time.Second)
	leader.startDaemon()
	s.advance(refusalTime / 2)
	s.setOnAll(func(f *faults) { f.busy = false })
}

// follower returns a running member that does not lead.
func (s *site) follower() *machine {
	if s.leader() == s.lb(3) {
		return s.lb(2)
	}
	return s.lb(3)
}

func TestTotalCoversTheWaitForASecondHang(t *testing.T) {
	testutil.SlowWithRace(t)
	withSite(t, threeEqual, func(s *site) {
		hangAgain(0)(s)
		s.wantRecordedTotal(time.Now(), time.Second)
	})
}

// hangAgain returns a situation in which a hang has moved the address, and HAProxy on the new holder has now hung for so long.
func hangAgain(length time.Duration) func(*site) *machine {
	return func(s *site) *machine {
		s.lb(1).setFaults(haproxyHangs)
		s.advance(10 * time.Second)
		s.lb(1).repair()
		s.advance(settle)
		s.holder().setFaults(haproxyHangs)
		s.advance(length)
		return s.lb(2)
	}
}

// TestTotalCoversTheWholeMove delays a move in several ways, and changes the leader meanwhile.
func TestTotalCoversTheWholeMove(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	drain := func(m *machine) { m.mustRequest(fsm.RequestDrain, m) }
	for name, tc := range map[string]struct {
		cause func(holder *machine)
		delay func(s *site, cause func())
	}{
		"a lost holder, and refusals":      {(*machine).powerOff, (*site).refuseWhile},
		"a lost holder, and a lost leader": {(*machine).powerOff, (*site).killLeaderWhile},
		"a crash, and refusals":            {stopHAProxy, (*site).refuseWhile},
		"a drain, and failed writes":       {drain, (*site).failWritesWhile},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSite(t, threeRanked, func(s *site) {
				began := time.Now()
				tc.delay(s, func() { tc.cause(s.lb(1)) })
				if move := s.wantRecordedTotal(began, 1500*time.Millisecond); move.Stages.Detect > 3*time.Second {
					s.failf("the wait for the cloud counts as detection: %+v", move.Stages)
				}
			})
		})
	}
}

// TestTotalLeavesOutAMoveThatWasGivenUp lets the holder recover while the cloud refuses. Its next fault is a new move.
func TestTotalLeavesOutAMoveThatWasGivenUp(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, sh := range onShapes(threeRanked, rankedPair) {
		withSite(t, sh, func(s *site) {
			s.setOnAll(func(f *faults) { f.readOnly = true })
			s.lb(1).setFaults(haproxyDies)
			s.advance(10 * time.Second)
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
			s.advance(10 * time.Second)
			s.setOnAll(func(f *faults) { f.readOnly = false })
			s.wantMoves(0, time.Minute)
			began := time.Now()
			s.lb(1).powerOff()
			s.wantRecordedTotal(began, 1500*time.Millisecond)
		})
	}
}
