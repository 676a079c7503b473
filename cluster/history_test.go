//go:build full

package cluster

import (
	"fmt"
	"testing"
	"time"
)

// TestMoveIsInTheHistoryOnce: also if the leader dies while it writes the move to the log, whichever of its writes is the
// last one.
func TestMoveIsInTheHistoryOnce(t *testing.T) {
	for n, died := 1, true; died; n++ {
		t.Run(fmt.Sprint("after write ", n), func(t *testing.T) {
			threeWith(t, graceful, func(t *testing.T, w *world) {
				k := &pendingKill{killed: make(chan struct{}), mayEnd: make(chan struct{})}
				k.writes.Store(int64(n))
				lb1 := w.nodes["lb1"]
				lb1.pendingKill.Store(k)
				lb1.fault()
				time.Sleep(3 * time.Second)
				lb1.pendingKill.Store(nil)
				if died = k.writes.Add(neverKilled) <= neverKilled; died { // the last write has begun
					<-k.killed
					w.restart(lb1, k)
				}
				w.settles("lb2", 30*time.Second)
				w.stays(time.Minute)
				if h := w.leader().Status().History; len(h) != 2 || h[1].To != "lb2" {
					t.Errorf("history %+v; want the move to lb1 and that to lb2", h)
				}
			})
		})
	}
}
