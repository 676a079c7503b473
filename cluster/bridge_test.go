package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestBridge: while the bridge serves the clients of a holder whose HAProxy has failed, the address stays for MoveAfter.
func TestBridge(t *testing.T) {
	testutil.SlowWithRace(t)
	const moveAfter = 5 * time.Second
	on := &fsm.Bridge{Ready: true, Serving: true, Target: "lb2", Connections: 214}
	for name, tc := range map[string]struct {
		then             func(n *testNode) // 2 s after the fault
		earliest, latest time.Duration     // of the move; 0: there is none
	}{
		"HAProxy returns":         {func(n *testNode) { n.passHAProxyCheck(); n.SetBridge(&fsm.Bridge{Ready: true}) }, 0, 0},
		"HAProxy stays down":      {func(*testNode) {}, moveAfter, moveAfter + time.Second},
		"the bridge fails":        {func(n *testNode) { n.SetBridge(nil) }, 2 * time.Second, 2500 * time.Millisecond},
		"the daemon dies as well": {func(n *testNode) { n.killDaemonAsync() }, 2 * time.Second, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeCustomNodes(t, func(n *testNode) { setRestartGrace(n); n.member.MoveAfter = moveAfter }, func(t *testing.T, w *world) {
				lb1, writes := w.nodes["lb1"], len(w.cloud.writes())
				lb1.SetBridge(on)
				began := time.Now()
				lb1.failHAProxyCheck()
				time.Sleep(2 * time.Second)
				if m := w.leader().statusOf("lb1"); m.Bridge == nil || m.Bridge.Target != on.Target {
					t.Errorf("the status shows the bridge as %+v", m.Bridge)
				}
				tc.then(lb1)
				if tc.latest == 0 {
					w.wantNoWritesFor(time.Minute)
					return
				}
				w.awaitSettledOn("lb2", tc.latest)
				if took := time.Since(began); took < tc.earliest || took > tc.latest {
					t.Errorf("the address moved after %v, want %v to %v", took, tc.earliest, tc.latest)
				}
				if n := len(w.cloud.writes()) - writes; n != 1 {
					t.Errorf("%d orders", n)
				}
				if last := w.leader().Status().LastMove(); lb1.Node != nil && last.Stages.Bridge < 2*time.Second-tickInterval {
					t.Errorf("the history says %+v", last.Stages)
				}
			})
		})
	}
}
