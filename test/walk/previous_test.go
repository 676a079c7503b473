package walk

import (
	"flag"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/lab/variant"
	"github.com/buoy-lb/buoy/test/testutil"
)

// registerPrevious is added to this package, together with the source of the previous release.
const registerPrevious = `package walk

import previous "github.com/buoy-lb/buoy/test/walk/previous/test/walk/daemon"

func init() { startPrevious = previous.Start }
`

// TestSimBesideThePreviousRelease wants a cluster of two releases neither to fight, nor to lose a failover that the previous release
// makes. It compiles itself again with the source of that release.
func TestSimBesideThePreviousRelease(t *testing.T) {
	testutil.Slow(t)
	if startPrevious == nil {
		runWithPrevious(t)
		return
	}
	t.Run("histories", func(t *testing.T) {
		testutil.VerySlow(t)
		for i, h := range slices.Concat(allHistories(), standbys, stayingHistories, keepingHistories) {
			t.Run(h.name, func(t *testing.T) {
				t.Parallel()
				compareReleases(t, h, fromEnvironment(t, "BUOY_SEED", 1)+uint64(i))
			})
		}
	})
	t.Run("long ticket", func(t *testing.T) {
		s := threeRanked
		s.previous = []string{"lb2", "lb3"}
		withSite(t, s, outwaitLongTicket)
	})
	t.Run("keep_without_majority", func(t *testing.T) {
		s := ownNetwork.withKeeping("lb1")
		s.previous = []string{"lb2", "lb3"}
		withSite(t, s, keepBesideThePreviousRelease)
	})
	t.Run("keep_without_majority at the previous release", func(t *testing.T) {
		s := ownNetwork.withKeeping("lb1")
		s.previous = []string{"lb1"}
		withSite(t, s, keepBesideThePreviousRelease)
	})
	t.Run("upgrade and rollback", func(t *testing.T) {
		s := onLayer2
		s.previous, s.heartbeat = []string{"lb1", "lb2", "lb3"}, setupHeartbeat
		withSite(t, s, upgradeAndRollBack)
	})
	t.Run("many addresses", func(t *testing.T) {
		s := twoAndWitness.withAddresses(20)
		s.previous = []string{"lb2", "lb3"}
		withSite(t, s, moveManyBesideThePreviousRelease)
	})
	t.Run("unchecked backends", testUncheckedBesideThePreviousRelease)
	t.Run("missing clients", testFollowingBesideThePreviousRelease)
	t.Run("walk", func(t *testing.T) {
		forSeeds(t, 7, func(t *testing.T, seed uint64, random *rand.Rand) {
			s := drawShape(seed, random)
			s.previous = drawMix(s, random.Uint64())
			withSite(t, s, func(s *site) { newWalk(s, random).run() })
		})
	})
}

// keepBesideThePreviousRelease wants lb1 to keep the address without the others, and to yield to a leader of the other release.
func keepBesideThePreviousRelease(s *site) {
	s.onStep = s.wantOneCarrier
	s.lb(3).powerOff()
	s.wantServedThroughout(func() { s.lb(2).restartDaemon(20 * time.Second) })
	s.lb(3).startDaemon()
	s.advance(time.Minute)
	s.lb(1).setFaults(losesPrivateNetwork)
	s.wantHolder(s.lb(2), 3*time.Second)
	s.advance(10 * time.Second)
}

// drawMix returns some, but not all, of the founders of s.
func drawMix(s shape, n uint64) (names []string) {
	bits := 1 + n%(1<<len(s.priorities)-2)
	for i, name := range []string{"lb1", "lb2", "lb3"} {
		if bits&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// compareReleases plays h with a mix of releases. The mix must neither move more often than both releases alone, nor leave clients
// unserved in the end if the previous release serves them.
//
// raft draws its own timers, so some histories have one move more in some plays than in others, with any release. A single
// comparison would blame the mix for that. The mix therefore fails only if it is worse in each of several comparisons.
func compareReleases(t *testing.T, h history, n uint64) {
	play := func(previous []string) (moves []move, served bool) {
		sh := h.shapes[n%uint64(len(h.shapes))]
		sh.previous = previous
		runSite(t, sh, func(s *site) {
			began := time.Now()
			h.play(s)
			s.advance(time.Minute)
			moves, served = s.movesSince(began, s.ips[0]), s.allClientsServed()
		})
		return moves, served
	}
	mix := drawMix(h.shapes[n%uint64(len(h.shapes))], n/7)
	const comparisons = 6
	for range comparisons {
		moves, served := play(mix)
		if len(moves) <= 1 && served {
			return
		}
		previousMoves, previousServes := play([]string{"lb1", "lb2", "lb3"})
		ownMoves, _ := play(nil)
		movesMore := len(moves) > max(len(previousMoves), len(ownMoves))
		losesFailover := previousServes && !served
		if !movesMore && !losesFailover {
			return
		}
		t.Logf("with %v of the previous release: %v, served=%v; the previous release alone: %v, served=%v; this one: %v",
			mix, moves, served, previousMoves, previousServes, ownMoves)
	}
	t.Errorf("the mix of releases was worse in each of %d comparisons", comparisons)
}

func runWithPrevious(t *testing.T) {
	overlay, err := variant.OverlayPrevious(t.Context(), "../..", t.TempDir(), variant.Embedding{
		Below: "test/walk/previous", Ours: "test/walk/daemon",
		Theirs: []string{"cluster", "fsm", "internal/diskspeed", "internal/view"},
		Add:    map[string]string{"test/walk/register_test.go": registerPrevious},
	})
	if err != nil {
		t.Fatal(err)
	}
	pattern := "^" + t.Name() + "$"
	if _, subtests, found := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); found {
		pattern += "/" + subtests
	}
	args := []string{"test", "-trimpath", "-vet=off", "-count=1", "-timeout=0", "-overlay", overlay}
	cmd := exec.CommandContext(t.Context(), "go", append(args, "-run", pattern, ".")...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Logf("the tests with both releases:\n%s", out)
		t.Error(err)
	}
}
