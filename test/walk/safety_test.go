package walk

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// Besides checkRights, the judge of TestSimChaos asks:
//
//	forbidden  Has a member written although it was cut off or paused, or pointed an address at a member that must not get one?
//	needless   Has an address left a healthy holder for a member of no higher rank?
//	no rest    Does the repaired cluster come to rest where it should, with one log and one history on all members?
type safetyJudge struct {
	*site
	// unfitSince is since when a machine must not get an address, and isolatedSince since when it must not write. Each is zero otherwise.
	unfitSince, isolatedSince map[*machine]time.Time
	unfitAt                   map[*machine]time.Time // when it last had a reason to lose an address
	drainedUntil              map[*machine]time.Time
	mayBeDrainedUntil         map[*machine]time.Time // as drainedUntil, but with the requests that got no answer
	pausedAt                  time.Time              // when the pause was acknowledged; zero if there may be none
	mayBePaused               bool                   // a pause was requested, and no resume has been acknowledged since
	disturbedAt               time.Time              // when an election, the network or an operator may last have moved an address
	judgedMoves               int
}

// newsTime is how long the leader may take to learn of a fault. If the member's report is lost, the next probe brings it.
const newsTime = time.Second + ticket.Lifetime

func newSafetyJudge(s *site) *safetyJudge {
	j := &safetyJudge{
		site: s, judgedMoves: len(s.cloud.moves), unfitSince: map[*machine]time.Time{}, isolatedSince: map[*machine]time.Time{},
		unfitAt: map[*machine]time.Time{}, drainedUntil: map[*machine]time.Time{}, mayBeDrainedUntil: map[*machine]time.Time{},
	}
	s.onStep = j.watchWrites
	return j
}

// drain drains m. A request without an answer may have replaced the former drain.
func (j *safetyJudge) drain(m *machine, length time.Duration, force bool) {
	began := time.Now()
	delete(j.drainedUntil, m)
	j.watchWrites()
	if j.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: m.member.Name, For: length, Force: force}) == nil {
		j.drainedUntil[m] = began.Add(length)
	}
	if end := time.Now().Add(length); end.After(j.mayBeDrainedUntil[m]) {
		j.mayBeDrainedUntil[m] = end
	}
	j.disturbedAt = time.Now()
}

func (j *safetyJudge) pause() {
	j.mayBePaused = true
	if j.sendRequest(fsm.Request{Kind: fsm.RequestPause}) == nil && j.pausedAt.IsZero() {
		j.pausedAt = time.Now()
	}
}

func (j *safetyJudge) resume() {
	j.pausedAt = time.Time{}
	if j.sendRequest(fsm.Request{Kind: fsm.RequestResume}) == nil { // Without an answer, the pause may or may not have ended.
		j.watchWrites()
		j.mayBePaused = false
	}
}

// watchWrites notes the state of each machine, and judges the new writes.
func (j *safetyJudge) watchWrites() {
	now := time.Now()
	track := func(since map[*machine]time.Time, m *machine, isSo bool) {
		if since[m] = fsm.Earliest(since[m], now); !isSo {
			delete(since, m)
		}
	}
	j.locked(func() {
		for _, m := range j.machines {
			isUnfit := !m.isBalancer() || m.haproxyDead || m.daemon == nil || m.isolated || j.drainedUntil[m].After(now)
			track(j.unfitSince, m, isUnfit)
			track(j.isolatedSince, m, m.isolated)
			if isUnfit || m.sideCheck || m.badToken {
				j.unfitAt[m] = now
			}
			if m.isolated || m.fsyncTime > 0 || slices.ContainsFunc(j.machines, func(other *machine) bool { return !m.canReach(other) }) {
				j.disturbedAt = now
			}
		}
		for _, m := range j.cloud.moves[j.judgedMoves:] {
			if breach := j.findBreach(m); breach != "" {
				j.failf("%s: %v by %v", breach, m, m.by)
			}
		}
		j.judgedMoves = len(j.cloud.moves)
	})
}

// findBreach returns what is wrong with m, or "". The caller has the lock.
func (j *safetyJudge) findBreach(m move) string {
	hasLasted := func(since time.Time, d time.Duration) bool { return !since.IsZero() && m.asked.Sub(since) > d }
	switch {
	case m.by == nil:
		return ""
	case hasLasted(j.isolatedSince[m.by], ticket.Lifetime): // An earlier ticket stays valid.
		return "forbidden write"
	case j.isClaimToStay(m):
		return ""
	case hasLasted(j.pausedAt, ticket.Lifetime):
		return "forbidden write"
	case hasLasted(j.unfitSince[m.to], newsTime):
		return "forbidden target"
	case m.from == nil || m.from == m.to || j.spread || m.asked.Sub(j.disturbedAt) < time.Minute:
		return ""
	case m.asked.Sub(j.unfitAt[m.from]) > 5*time.Second && m.to.member.Priority <= m.from.member.Priority && !j.wasMovedByHand(m):
		return "needless"
	}
	return ""
}

// isClaimToStay reports whether m is the claim with which the last holder on an own network gets its address back, where safety rule 3
// lets the address stay. The caller has the lock.
func (j *safetyJudge) isClaimToStay(m move) bool {
	isDrained := j.drainedUntil[m.to].After(m.asked) && m.asked.Sub(j.unfitSince[m.to]) > newsTime
	if j.provider != layer2 || m.from != m.to || m.by != m.to || isDrained {
		return false
	}
	if !j.pausedAt.IsZero() {
		return slices.ContainsFunc(j.cloud.moves, func(earlier move) bool {
			return earlier.by == m.by && earlier.asked.Before(m.asked)
		})
	}
	isOtherFit := func(other *machine) bool {
		isLongFit := m.asked.Sub(j.unfitAt[other]) > newsTime && m.asked.Sub(j.mayBeDrainedUntil[other]) > newsTime
		return other != m.to && other.isMember && m.by.canReach(other) && isLongFit
	}
	return j.mayBePaused || !slices.ContainsFunc(j.machines, isOtherFit)
}

// wasMovedByHand reports whether the holder that m replaces had got the address by hand. The caller has the lock.
func (j *safetyJudge) wasMovedByHand(m move) bool {
	for _, earlier := range slices.Backward(j.cloud.moves) {
		if earlier.ip == m.ip && earlier.asked.Before(m.asked) {
			return earlier.by == nil
		}
	}
	return false
}

// wantRest expects that a repaired cluster comes to rest and stays there, and that its members agree.
func (j *safetyJudge) wantRest() {
	j.advance(fsm.FaultWindow)               // No member is damped any more.
	if !j.await(6*time.Minute, j.isAtRest) { // A member that could not write tests itself every five minutes.
		j.failf("no rest: %s", j.describe())
	}
	j.advance(40 * time.Second)
	moves := j.judgedMoves
	if j.advance(3 * time.Minute); j.judgedMoves != moves || !j.isAtRest() {
		j.failf("no lasting rest: %s", j.describe())
	}
	j.wantMatchingLogs()
	history := j.status().MovesWithCauses()
	for _, t := range history {
		if ms := t.StagesMS; min(ms.Detect, ms.Elect, ms.Claim, ms.Confirm) < 0 || t.Reason == "" || t.To == "" {
			j.failf("an absurd move: %+v", t)
		}
	}
	for _, m := range j.machines[:len(j.priorities)] {
		if own := m.daemon.Status().MovesWithCauses(); !reflect.DeepEqual(own, history) {
			j.failf("%v has another history than the leader:\n%+v\n%+v", m, own, history)
		}
	}
}

// isAtRest reports whether clients are served, and each address is confirmed at lb1 or where an operator has pinned it. Spread
// addresses are at different members instead.
func (j *safetyJudge) isAtRest() bool {
	addresses := j.status().Addresses
	isPinned := slices.ContainsFunc(addresses, func(a view.Address) bool { return a.Pinned != nil })
	for i, a := range addresses {
		isInPlace := a.Holder == addresses[0].Holder && (isPinned || a.Holder == "lb1")
		if j.spread {
			isInPlace = isPinned || i == 0 || a.Holder != addresses[0].Holder
		}
		if !isInPlace || a.State != view.AddressClaimed || !j.checkLocked(func() bool { return j.holderOf(a.IP).String() == a.Holder }) {
			return false
		}
	}
	return len(addresses) > 0 && j.allClientsServed()
}

// wantMatchingLogs checks raft's Log Matching property: two entries with the same index and term are equal.
func (s *site) wantMatchingLogs() {
	known := map[[2]uint64][]byte{}
	for _, m := range s.machines {
		last, err := m.disk.Store.LastIndex()
		s.must(err)
		for i := range last {
			var entry raft.Log
			if m.disk.Store.GetLog(i+1, &entry) != nil {
				continue // A snapshot has replaced it.
			}
			place := [2]uint64{entry.Index, entry.Term}
			if data, isKnown := known[place]; isKnown && !bytes.Equal(data, entry.Data) {
				s.failf("entry %d of term %d is %s at %v, and %s elsewhere", entry.Index, entry.Term, entry.Data, m, data)
			}
			known[place] = entry.Data
		}
	}
}

// TestSimSafetyJudge shows that the judge can object.
func TestSimSafetyJudge(t *testing.T) {
	testutil.Slow(t)
	withSite(t, rankedAndWitness, func(s *site) {
		j := newSafetyJudge(s)
		s.advance(time.Minute)
		want := func(breach string, from, to *machine) {
			s.locked(func() {
				if got := j.findBreach(move{ip: s.ips[0], from: from, to: to, by: s.lb(1), asked: time.Now()}); got != breach {
					t.Errorf("from %v to %v: got %q, want %q", from, to, got, breach)
				}
			})
		}
		want("", s.lb(2), s.lb(1))
		want("", s.lb(3), s.lb(1))
		want("needless", s.lb(1), s.lb(2))
		want("forbidden target", s.lb(1), s.lb(3))
		j.pause()
		s.advance(time.Second)
		want("forbidden write", s.lb(2), s.lb(1))
		want("forbidden write", s.lb(1), s.lb(1))
	})
	withSite(t, ownNetwork, func(s *site) {
		j, holder := newSafetyJudge(s), s.lb(1)
		want := func(breach string, m *machine) {
			s.advance(10 * time.Second)
			s.locked(func() {
				if got := j.findBreach(move{ip: s.ips[0], from: m, to: m, by: m, asked: time.Now()}); got != breach {
					t.Errorf("a new claim of %v: got %q, want %q", m, got, breach)
				}
			})
		}
		holder.setFaults(haproxyDies)
		want("forbidden target", holder)
		s.lb(2).setFaults(haproxyDies)
		want("", holder)
		j.pause()
		want("", holder)
		want("forbidden write", s.lb(3)) // It has never had the address.
	})
}
