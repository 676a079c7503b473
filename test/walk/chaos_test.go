package walk

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// chaosLength is how long the events of one walk go on.
const chaosLength = 10 * time.Minute

// TestSimChaos lets faults of the daemons and of their network follow each other faster than buoy can recover. Clients may then go
// unserved, but no rule of safety_test.go may be broken, and the repaired cluster must come to rest.
func TestSimChaos(t *testing.T) {
	testutil.Slow(t)
	forSeeds(t, 8, func(t *testing.T, seed uint64, random *rand.Rand) {
		withSite(t, drawChaosShape(seed, random), func(s *site) {
			w := &walk{site: s, random: random, judge: newJudge(s), events: expandEvents(chaosEvents, s.provider)}
			w.safety = newSafetyJudge(s)
			w.logf("%v", s.shape)
			for began := time.Now(); time.Since(began) < chaosLength; {
				m, e := pick(random, w.members()), pick(random, w.events)
				w.logf("%s: %v", e.name, m)
				e.do(w, m)
				w.safety.watchWrites()
				w.advance(time.Duration(random.ExpFloat64() * float64(2*time.Second)))
			}
			w.locked(func() { w.cloud.requestDelay, w.cloud.claimDelay = 0, 0 })
			w.safety.pausedAt = time.Time{}
			clear(w.safety.drainedUntil)
			w.repairAll()
			w.repairAll() // A member whose disk has hung may have been slow to answer.
			w.safety.wantRest()
		})
	})
}

// drawChaosShape returns a site whose best member is lb1. The larger one has two equal members, one that does not preempt, and a witness.
func drawChaosShape(seed uint64, random *rand.Rand) shape {
	s := threeRanked
	if random.IntN(2) == 0 {
		s = shape{priorities: []int{150, 100, 100, 120, 0}}.prepared(func(s *site) { s.lb(4).member.Preempt = false })
	}
	s.addresses, s.spread = 1+int(seed%2), seed%4 == 3
	s.provider = pick(random, []provider{digitalOcean, hetzner})
	if seed%5 == 4 && !s.spread {
		s.provider = layer2
	}
	if seed%10 == 4 && s.provider == layer2 {
		s.keeping = []string{"lb1", "lb2", "lb4"} // lb3 lacks the key.
	}
	return s
}

var chaosEvents = []event{
	{10, "HAProxy dies", fault(haproxyDies), anywhere},
	{4, "a weighted check fails", fault(func(f *faults) { f.sideCheck = true }), anywhere},
	{4, "kill", func(_ *walk, m *machine) { m.killDaemon() }, anywhere},
	{4, "stop", func(_ *walk, m *machine) { m.stopDaemon(false) }, anywhere},
	{4, "isolated", fault(losesPrivateNetwork), anywhere},
	{3, "one-way cut", func(w *walk, m *machine) { m.cutOneWay(pick(w.random, w.members())) }, anywhere},
	{3, "its reports get lost", fault(func(f *faults) { f.losesReports = true }), anywhere},
	{3, "its disk hangs", (*walk).hangDisk, anywhere},
	{4, "election", mayMove((*walk).elect), anywhere},
	{4, "two leaders", (*walk).makeSecondLeader, inCloud},

	{4, "moved by hand", func(w *walk, m *machine) { w.moveByHand(pick(w.random, w.ips), m) }, inCloud},
	{3, "bad token", fault(func(f *faults) { f.badToken = true }), inCloud},
	{1, "the API answers 500", forAWhile(func(f *sharedFaults, on bool) { f.apiFails = on }), inCloud},
	{4, "another latency", (*walk).changeLatency, inCloud},

	{4, "transfer", mayMove(operator(fsm.RequestTransfer)), anywhere},
	{4, "drain", (*walk).drainBriefly, anywhere},
	{2, "pause", func(w *walk, _ *machine) { w.safety.pause() }, anywhere},
	{3, "resume", func(w *walk, _ *machine) { w.safety.resume() }, anywhere},
	{30, "repair", func(_ *walk, m *machine) { m.repair() }, anywhere},
}

// mayMove returns do as an event after which an address may leave a healthy holder.
func mayMove(do func(*walk, *machine)) func(*walk, *machine) {
	return func(w *walk, m *machine) {
		w.safety.disturbedAt = time.Now()
		do(w, m)
	}
}

// hangDisk lets the next writes of m take up to 3 s, which is less than ends its daemon.
func (w *walk) hangDisk(m *machine) {
	setFsyncTime(time.Duration(w.random.IntN(1500))*time.Millisecond, m)
	time.AfterFunc(time.Second, func() { m.locked(func() { m.fsyncTime = 0 }) })
}

func (w *walk) changeLatency(*machine) {
	delay := pick(w.random, []time.Duration{0, 50 * time.Millisecond, 600 * time.Millisecond, 4 * time.Second})
	w.locked(func() { w.cloud.claimDelay = delay })
}

// makeSecondLeader cuts the leader off while it writes to the cloud, and makes m the next leader. Raft then has two leaders for a moment.
func (w *walk) makeSecondLeader(m *machine) {
	leader := w.leader()
	if leader == nil || leader == m || m.daemon == nil {
		return
	}
	began := time.Now()
	w.locked(func() { w.cloud.claimDelay = 600 * time.Millisecond })
	w.moveByHand(w.ips[0], nil)
	isWriting := func() bool {
		return slices.ContainsFunc(w.cloud.delayedClaims, func(claim move) bool { return claim.asked.After(began) })
	}
	for time.Since(began) < 40*time.Second && !w.checkLocked(isWriting) {
		w.advance(20 * time.Millisecond)
	}
	leader.setFaults(func(f *faults) { f.isolated, f.rejects = true, true })
	w.elect(m)
}

func (w *walk) drainBriefly(m *machine) {
	w.safety.drain(m, 10*time.Second+time.Duration(w.random.IntN(60))*time.Second, w.random.IntN(2) == 0)
}
