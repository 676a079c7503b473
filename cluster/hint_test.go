package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// repaired moves the address away from lb1, and returns how long it took to come back.
func (w *world) repaired(to string, within time.Duration) time.Duration {
	w.t.Helper()
	began := time.Now()
	w.cloud.moveByHand(to)
	w.awaitSettledOn("lb1", within)
	return time.Since(began)
}

// TestSimDriftIsRepaired: within 5 s if the machines have hints that are a second late, otherwise with the next check,
// within 36 s. The moves come at all phases of the ticks, and long after the checks that follow a claim.
func TestSimDriftIsRepaired(t *testing.T) {
	testutil.VerySlow(t)
	for name, tc := range map[string]struct {
		hints bool
		limit time.Duration
		told  int // how many of 6 a hint finds at least: a regular check may come first
	}{
		"with hints":    {true, 5 * time.Second, 3},
		"without hints": {false, 36 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			prepare := func(w *world) {
				if tc.hints {
					w.cloud.giveHints(time.Second)
				}
			}
			withThreeNodesInCustomWorld(t, prepare, func(t *testing.T, w *world) {
				var worst time.Duration
				told := 0
				for i := range 6 {
					// Longer than externalChangeWindow, so that each one counts as the first.
					time.Sleep(6*time.Minute + time.Duration(i)*4370*time.Millisecond)
					worst = max(worst, w.repaired([]string{"lb2", "elsewhere"}[i%2], time.Minute))
					time.Sleep(time.Second)
					last := w.nodes["lb1"].Status().LastMove()
					if last.Stages.Detect <= hintGracePeriod+10*time.Millisecond {
						told++
					}
					if s := last.Stages; last.Reason != "the address had been moved away" || s.Detect > 36*time.Second || s.Claim > 100*time.Millisecond {
						t.Errorf("%s, %+v", last.Reason, s)
					}
				}
				if told < tc.told {
					t.Errorf("hints told %d times", told)
				}
				t.Logf("away for %v at most", worst)
				if worst > tc.limit {
					t.Errorf("away for %v, at most %v is promised", worst, tc.limit)
				}
				w.cloud.checkWrites(t)
			})
		})
	}
}

// TestSimHintOfAnother: the hint of another member suffices if the leader has none.
func TestSimHintOfAnother(t *testing.T) {
	testutil.VerySlow(t)
	withThreeNodesInCustomWorld(t, enableHints, func(t *testing.T, w *world) {
		w.cloud.failHints("lb1", errors.New("no metadata service"))
		for range 5 {
			time.Sleep(6*time.Minute + 370*time.Millisecond)
			if away := w.repaired("lb3", time.Minute); away > 6*time.Second { // a probe more
				t.Errorf("away for %v", away)
			}
		}
		w.cloud.failHints("lb1", nil)
		w.wantNoWritesFor(time.Minute)
	})
}

// TestSimHintsAtRest: hints cause no additional requests, neither at rest nor after a claim.
func TestSimHintsAtRest(t *testing.T) {
	testutil.VerySlow(t)
	looks := func(hints bool) (n int) {
		prepare := func(w *world) {
			if hints {
				w.cloud.giveHints(time.Second)
			}
		}
		withThreeNodesInCustomWorld(t, prepare, func(t *testing.T, w *world) {
			w.nodes["lb1"].stopDaemon()
			w.awaitSettledOn("lb2", time.Second)
			before := w.cloud.countHolderQueries()
			w.wantNoWritesFor(10 * time.Minute)
			n = w.cloud.countHolderQueries() - before
		})
		return n
	}
	// An interval of 30 s, 20 % more or less.
	if with, without := looks(true), looks(false); with > 31 || without > 31 {
		t.Errorf("%d looks in ten minutes with hints, %d without", with, without)
	}
}

// TestSimHintsThatAreWrong: they cause a check every ten seconds, and no write.
func TestSimHintsThatAreWrong(t *testing.T) {
	testutil.VerySlow(t)
	withThreeNodesInCustomWorld(t, enableHints, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		w.cloud.giveHints(time.Hour)      // as if no machine had it
		w.nodes["lb1"].failHAProxyCheck() // a new leader asks all machines anew
		w.awaitSettledOn("lb2", time.Second)
		time.Sleep(time.Minute)
		before := w.cloud.countHolderQueries()
		w.wantNoWritesFor(10 * time.Minute)
		if n := w.cloud.countHolderQueries() - before; n < 58 || n > 62 {
			t.Errorf("%d looks in ten minutes, want 60", n)
		}
	})
}

// TestSimHintThatHangs: it is cancelled, and there is never more than one.
func TestSimHintThatHangs(t *testing.T) {
	testutil.VerySlow(t)
	withThreeNodesInCustomWorld(t, enableHints, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		w.cloud.hintHangs.Store(true)
		time.Sleep(time.Minute)
		if n := w.cloud.hinting.Load(); n > 3 {
			t.Errorf("%d hints are being read by three nodes", n)
		}
		for name, node := range w.nodes {
			if c := node.Contact(); c.Hint != nil {
				t.Errorf("%s still says that it holds %v", name, c.Hint.Held)
			}
		}
		if away := w.repaired("lb2", time.Minute); away > 36*time.Second {
			t.Errorf("away for %v", away)
		}
		w.cloud.hintHangs.Store(false)
		time.Sleep(6 * time.Minute)
		if away := w.repaired("lb2", time.Minute); away > 5*time.Second {
			t.Errorf("away for %v when hints are back", away)
		}
	})
}

// TestSimHintsRespectACloudThatAsksForAPause: the hints say that the address is gone, but the token has no requests
// left.
func TestSimHintsRespectACloudThatAsksForAPause(t *testing.T) {
	testutil.VerySlow(t)
	withThreeNodesInCustomWorld(t, enableHints, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		for name := range w.nodes {
			w.cloud.failRequestsFrom(name, askedPause(time.Minute))
		}
		w.cloud.moveByHand("lb2")
		before := w.cloud.countHolderQueries()
		time.Sleep(5 * time.Minute)
		if n := w.cloud.countHolderQueries() - before; n > 6 {
			t.Errorf("%d looks in 5 minutes; the cloud wants one a minute", n)
		}
	})
}
