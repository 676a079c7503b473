package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestMoveIsInTheHistoryOnce: also if the leader dies while it writes the move to the log, whichever of its writes is the
// last one.
func TestMoveIsInTheHistoryOnce(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for n, died := 1, true; died; n++ {
		t.Run(fmt.Sprint("after write ", n), func(t *testing.T) {
			withThreeCustomNodes(t, setRestartGrace, func(t *testing.T, w *world) {
				lb1 := w.nodes["lb1"]
				k := lb1.killAfter(n)
				lb1.failHAProxyCheck()
				time.Sleep(3 * time.Second)
				if died = k.hasHit(); died {
					w.restart(lb1, k)
				}
				w.awaitSettledOn("lb2", 30*time.Second)
				w.wantNoWritesFor(time.Minute)
				if h := w.leader().Status().History; len(h) != 2 || h[1].To != "lb2" {
					t.Errorf("history %+v; want the move to lb1 and that to lb2", h)
				}
			})
		})
	}
}
