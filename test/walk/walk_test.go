package walk

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// bursts is how often one walk lets something happen.
const bursts = 6

// walkShapes are the sites of the walks. The seed chooses one, and drawShape varies it.
var walkShapes = []shape{
	threeRanked, threeEqual, rankedAndWitness,
	rankedPair, equalPair,
	{priorities: []int{110, 105, 100}, addresses: 2, spread: true},
	{priorities: []int{110, 105, 100}, addresses: 2},
}

func drawShape(seed uint64, random *rand.Rand) shape {
	s := walkShapes[seed%uint64(len(walkShapes))]
	if seed%2 == 0 { // The number of shapes is odd, so each gets both timings.
		s.heartbeat = setupHeartbeat
	}
	providers := []provider{digitalOcean, digitalOcean, hetzner}
	if s.addresses < 2 { // An instance has only one Elastic IP.
		providers = append(providers, aws)
	}
	if !s.pair && !s.spread {
		providers = append(providers, layer2)
	}
	s.provider = pick(random, providers)
	s.moveTime = pick(random, []time.Duration{300 * time.Millisecond, 3 * time.Second, 11 * time.Second})
	s.bridge = random.IntN(3) == 0
	if s.priorities[0] != s.priorities[1] && random.IntN(2) == 0 { // As in keepalived's tutorials, further apart than any weight.
		s.priorities = slices.Clone(s.priorities)
		s.priorities[0], s.priorities[1] = 200, 150
	}
	return s
}

func pick[T any](random *rand.Rand, options []T) T { return options[random.IntN(len(options))] }

// forSeeds runs a parallel subtest for each seed from BUOY_SEED on: BUOY_SIM of them, or usual.
func forSeeds(t *testing.T, usual uint64, test func(t *testing.T, seed uint64, random *rand.Rand)) {
	first := fromEnvironment(t, "BUOY_SEED", 1)
	for seed := first; seed < first+fromEnvironment(t, "BUOY_SIM", usual); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			test(t, seed, rand.New(rand.NewPCG(seed, 6)))
		})
	}
}

func fromEnvironment(t *testing.T, name string, otherwise uint64) uint64 {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestSimAllRules causes a few random faults, repairs and commands, and then lets everything stand as it is, again and again.
// judge_test.go has what it asks.
func TestSimAllRules(t *testing.T) {
	testutil.Slow(t)
	forSeeds(t, 28, func(t *testing.T, seed uint64, random *rand.Rand) {
		withSite(t, drawShape(seed, random), func(s *site) { newWalk(s, random).run() })
	})
}

// TestSimStalls stalls the disks of all members at a random time, for 8 to 45 s.
func TestSimStalls(t *testing.T) {
	testutil.Slow(t)
	forSeeds(t, 56, func(t *testing.T, seed uint64, random *rand.Rand) {
		upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
		withSite(t, drawShape(seed, random), func(s *site) {
			newJudge(s)
			for _, m := range s.machines[:len(s.priorities)] { // The members then test their disks, and recover, at different times.
				m.restartDaemon(time.Second)
				setFsyncTime(upTo(10*time.Millisecond), m)
				s.advance(20*time.Second + upTo(10*time.Second))
			}
			s.advance(time.Minute) // The addresses come to rest.
			s.stallDisksHarmlessly(8*time.Second+upTo(37*time.Second), s.machines...)
		})
	})
}

// TestFaultThatFollowsAnother shuts a preferred member's firewall just as its HAProxy returns. All probes until then were answered, so
// the address moves there, and the judge must not blame buoy for that.
func TestFaultThatFollowsAnother(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withSite(t, shape{priorities: []int{100, 110, 90}, prepare: func(s *site) { s.lb(2).haproxyDead = true }}, func(s *site) {
		newJudge(s)
		s.advance(2 * detectionTime)
		s.lb(2).setFaults(func(f *faults) { *f = faults{public: firewallShut} })
		s.wantHolder(s.lb(2), 3*time.Second)
		s.advance(stepInterval)
	})
}

// walk is a site on which a seeded generator causes random faults, repairs and commands, while a judge checks buoy's reaction.
type walk struct {
	*site
	random *rand.Rand
	judge  *judge
	safety *safetyJudge // nil except in TestSimChaos
	events []event
}

func newWalk(s *site, random *rand.Rand) *walk {
	return &walk{site: s, random: random, judge: newJudge(s), events: expandEvents(events, s.provider)}
}

// expandEvents returns the events that can happen with the provider, each as often as its weight says.
func expandEvents(all []event, p provider) (expanded []event) {
	for _, e := range all {
		if !e.needsCloud || p != layer2 {
			expanded = append(expanded, slices.Repeat([]event{e}, e.weight)...)
		}
	}
	return expanded
}

func (w *walk) run() {
	w.logf("%v", w.shape)
	for range bursts {
		w.burst()
		if w.random.IntN(2*bursts) == 0 {
			w.disaster()
		}
		if served := w.judge.watchCalm(w.disturb); !served || w.random.IntN(3) == 0 {
			w.repairAll()
			w.judge.watchCalm(w.disturb)
		}
	}
}

// burst lets two to seven events happen within some seconds. Every second one strikes the holder.
func (w *walk) burst() {
	var struck []*machine
	for range 2 + w.random.IntN(6) {
		m, e := pick(w.random, w.members()), pick(w.random, w.events)
		if holder := w.holder(); w.random.IntN(2) == 0 && holder != nil {
			m = holder
		}
		w.logf("%s: %v", e.name, m)
		e.do(w, m)
		struck = append(struck, m)
		w.advance(time.Duration(w.random.ExpFloat64() * float64(7*time.Second)))
		if w.random.IntN(3) == 0 { // Many faults pass soon.
			m := pick(w.random, struck)
			w.logf("repair: %v", m)
			w.repair(m)
		}
	}
}

// disturb causes an election or restarts a daemon. Neither may prolong a wait.
func (w *walk) disturb() {
	m := pick(w.random, w.members())
	if w.random.IntN(2) == 0 {
		w.logf("election during the wait: %v", m)
		w.elect(m)
	} else {
		w.logf("restart during the wait: %v", m)
		w.restart(m)
	}
	w.advance(5 * time.Second) // Until the member is back, the judge may find no rescuer.
}

// members returns the founders and, while it runs, the spare machine.
func (w *walk) members() []*machine {
	if w.spare().daemon == nil && !w.spare().isMember {
		return w.machines[:len(w.priorities)]
	}
	return w.machines
}

func (w *walk) repair(m *machine) {
	m.repair()
	if w.sendRequest(fsm.Request{Kind: fsm.RequestUndrain, Member: m.member.Name}) == nil {
		w.judge.mayBeDrained[m] = false
	}
}

func (w *walk) repairAll() {
	w.logf("all is repaired")
	w.changeAndPropagate(func() { w.sharedFaults = sharedFaults{} })
	for range 2 { // The commands need a leader.
		for _, m := range w.members() {
			w.repair(m)
		}
		_ = w.sendRequest(fsm.Request{Kind: fsm.RequestResume}) // The judge asks whether the pause has ended.
		w.advance(3 * time.Second)
	}
}

// TestSimFalseEvidence lets false evidence follow the addresses for an hour, or for BUOY_HOURS. Each address may move twice in the
// first hour, and eight times in a day. Then the holder really fails in the same way, and clients must be served in time.
func TestSimFalseEvidence(t *testing.T) {
	testutil.Slow(t)
	hours := time.Duration(fromEnvironment(t, "BUOY_HOURS", 1)) * time.Hour
	forSeeds(t, uint64(len(kindsOfFalseEvidence)), func(t *testing.T, seed uint64, random *rand.Rand) {
		evidence := kindsOfFalseEvidence[seed%uint64(len(kindsOfFalseEvidence))]
		sh := drawShape(seed, random)
		sh.weighted = random.IntN(4) == 0
		withSite(t, sh, func(s *site) {
			s.advance(time.Duration(random.IntN(20000)) * time.Millisecond)
			began := time.Now()
			s.startFalseEvidence(evidence)
			for _, limit := range []struct {
				after time.Duration
				moves int
			}{{time.Hour, 2}, {hours, 8}} {
				s.advance(limit.after - time.Since(began))
				for _, ip := range s.ips {
					moves := s.movesSince(began, ip)
					if s.logf("%v: %d moves of %s", evidence, len(moves), ip); len(moves) > limit.moves {
						s.failf("%v: %v within %v", evidence, moves, limit.after)
					}
				}
			}
			failReally(s, evidence)
		})
	})
}

// failReally causes the real fault that the false evidence has imitated.
func failReally(s *site, evidence falseEvidence) {
	switch {
	case !evidence.bans:
		s.holder().setFaults(haproxyHangs)
		s.wantServed(45 * time.Second)
	case evidence.banTime == 0: // A holder that bans the members for good cannot be watched.
	default:
		s.holder().setPublic(firewallShut)
		s.wantServed(10 * time.Minute)
	}
}
