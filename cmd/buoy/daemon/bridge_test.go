package daemon

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

// TestAwaitBridge: a fault waits for a bridge that can be expected to serve, and for no other one.
func TestAwaitBridge(t *testing.T) {
	ready, busy := &fsm.Bridge{Ready: true, Target: "lb2"}, &fsm.Bridge{Target: "lb2"}
	serving := &fsm.Bridge{Ready: true, Serving: true, Target: "lb2"}
	const proof = 400 * time.Millisecond // takes a busy machine that long
	for name, tc := range map[string]struct {
		before []*fsm.Bridge // a second apart, the last one at the fault
		after  *fsm.Bridge   // arrives when the proof is due
		want   time.Duration
	}{
		"it serves a moment later":         {[]*fsm.Bridge{ready}, serving, proof},
		"it was ready a moment ago":        {[]*fsm.Bridge{ready, busy}, serving, proof},
		"it never serves":                  {[]*fsm.Bridge{ready}, ready, bridgeServeTimeout},
		"no target answers any more":       {[]*fsm.Bridge{ready, {}}, serving, 0},
		"its targets vanish meanwhile":     {[]*fsm.Bridge{ready}, &fsm.Bridge{}, proof},
		"it ends meanwhile":                {[]*fsm.Bridge{ready}, nil, proof},
		"it has ended":                     {[]*fsm.Bridge{ready, nil}, nil, 0},
		"it was never ready":               {[]*fsm.Bridge{busy}, serving, 0},
		"it has not been ready for longer": {append([]*fsm.Bridge{ready}, repeat(busy, 10)...), serving, 0},
		"it serves already":                {[]*fsm.Bridge{serving}, serving, 0},
		"none runs":                        {[]*fsm.Bridge{nil}, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var b bridgeState
				for i, r := range tc.before {
					if i > 0 {
						time.Sleep(time.Second)
					}
					b.setReport(r)
				}
				began := time.Now()
				time.AfterFunc(proof, func() { b.setReport(tc.after) })
				b.waitUntilServing(t.Context())
				if took := time.Since(began); took < tc.want || took > tc.want+bridgePollInterval {
					t.Errorf("the fault waited for %v, want %v", took, tc.want)
				}
				time.Sleep(proof)
			})
		})
	}
}

func repeat(r *fsm.Bridge, times int) (all []*fsm.Bridge) {
	for range times {
		all = append(all, r)
	}
	return all
}
