//go:build full

package cluster

import (
	"fmt"
	"testing"
	"time"
)

func TestBalancersWithoutInstanceFailOver(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"cloud":  func(*world) {},
		"layer2": func(w *world) { w.local, w.segment = true, newSegment(w) },
	} {
		t.Run(name, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				prepare(w)
				wantMove := func(want string, cause func()) {
					t.Helper()
					earlierWrites := len(w.cloud.writes())
					cause()
					time.Sleep(40 * time.Second) // That includes a verification.
					holder := w.cloud.holder()
					if w.segment != nil {
						holder = w.segment.server(testIP)
					}
					if holder != want {
						t.Fatalf("%q has the address, want %s: %+v", holder, want, w.cloud.writes())
					}
					for _, write := range w.cloud.writes()[earlierWrites:] {
						if write.to != want {
							t.Errorf("on its way to %s, the address was pointed at %s", want, write.to)
						}
					}
				}
				for i, priority := range []int{150, 100, 50} {
					w.addNode(fmt.Sprint("lb", i+1), priority, func(n *testNode) { n.omitsInstance = true })
				}
				wantMove("lb1", func() { w.formCluster("lb1", "lb2", "lb3") })
				wantMove("lb2", w.nodes["lb1"].failHAProxyCheck)
				wantMove("lb1", w.nodes["lb1"].passHAProxyCheck)
				wantMove("lb2", w.nodes["lb1"].killDaemon)
			})
		})
	}
}
