package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestReturning: while systemd is starting the HAProxy of a holder again, the address stays for fsm.ReturnTime.
func TestReturning(t *testing.T) {
	testutil.SlowWithRace(t)
	const later = 500 * time.Millisecond
	for name, tc := range map[string]struct {
		then             func(n *testNode) // later
		earliest, latest time.Duration     // of the move; 0: there is none
	}{
		"HAProxy returns":    {(*testNode).passHAProxyCheck, 0, 0},
		"systemd gives up":   {(*testNode).failHAProxyCheck, later, later + 100*time.Millisecond},
		"HAProxy stays down": {func(*testNode) {}, fsm.ReturnTime, fsm.ReturnTime + 100*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeCustomNodes(t, setRestartGrace, func(t *testing.T, w *world) {
				lb1, writes := w.nodes["lb1"], len(w.cloud.writes())
				began := time.Since(w.start)
				lb1.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, Fault: true, Output: "gone"}}, true, time.Millisecond)
				time.Sleep(later)
				tc.then(lb1)
				if tc.latest == 0 {
					w.wantNoWritesFor(time.Minute)
					return
				}
				w.awaitSettledOn("lb2", time.Minute)
				if took := w.cloud.writes()[writes].at - began; took < tc.earliest || took > tc.latest {
					t.Errorf("the address was moved after %v, want %v to %v", took, tc.earliest, tc.latest)
				}
			})
		})
	}
}
