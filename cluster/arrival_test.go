//go:build full

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cluster/arrival"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestADeadAddressIsNoticed: lb3 is a witness, gets no answer from the address after a move, and the leader warns. An
// address that has never answered proves nothing, because a firewall may forbid the connection.
func TestADeadAddressIsNoticed(t *testing.T) {
	warned := func(w *world) bool {
		return slices.ContainsFunc(w.leader().Status().Found, func(f view.Finding) bool {
			return strings.HasPrefix(f.Fact(), "lb3 has had no answer from "+testIP.String()+" since it moved to lb2") &&
				strings.HasPrefix(f.Remedy, "unassign the address")
		})
	}
	for name, answeredBefore := range map[string]bool{"answered before": true, "never answered": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.deadAddress = !answeredBefore
				for i, priority := range []int{150, 100, 50} {
					w.add([]string{"lb1", "lb2", "lb3"}[i], priority, func(n *testNode) {
						n.member.Provider = "hetzner"
						if i == 2 {
							n.member.Role = fsm.RoleWitness
						}
					})
				}
				w.form("lb1", "lb2", "lb3")
				w.settles("lb1", 10*time.Second)
				time.Sleep(2 * arrival.Interval)
				if warned(w) {
					t.Error("a warning before the move")
				}
				w.mu.Lock()
				w.deadAddress = true
				w.mu.Unlock()
				w.nodes["lb1"].fault()
				w.settles("lb2", 10*time.Second)
				time.Sleep(5 * arrival.Retry)
				if warned(w) != answeredBefore {
					t.Errorf("warnings: %q", w.leader().Status().Warnings)
				}
				w.mu.Lock()
				w.deadAddress = false
				w.mu.Unlock()
				time.Sleep(time.Minute)
				if warned(w) {
					t.Error("the warning stays although the address answers")
				}
			})
		})
	}
}
