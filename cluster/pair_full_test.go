//go:build full

package cluster

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// TestKillAfterEachWriteWhileTheVotePasses: a failover makes the vote pass from lb2 to lb1.
func TestKillAfterEachWriteWhileTheVotePasses(t *testing.T) {
	for _, victim := range []string{"lb1", "lb2"} {
		for _, downtime := range []time.Duration{0, 5 * time.Second} {
			n := 1
			for died := true; died; n++ {
				withEmptyWorld(t, func(t *testing.T, w *world) {
					defer func() {
						if t.Failed() {
							t.Logf("%s died after write %d, for %v", victim, n, downtime)
						}
					}()
					died = false
					w.formPair().set("lb1", placement.GradeNoConnection)
					died = w.survivesKillWhileTheVotePasses(victim, n, downtime, w.nodes["lb1"].failHAProxyCheck, "lb2", "lb1")
				})
			}
			if n < 10 {
				t.Errorf("%s has made only %d writes", victim, n-2)
			}
		}
	}
}

func TestPairPassesTheVoteAfterAFailover(t *testing.T) {
	withPair(t, func(_ *testing.T, w *world, _ *pairSite) {
		for range 3 {
			w.nodes["lb1"].failHAProxyCheck()
			w.awaitPair("lb2", "lb1", time.Second)
			w.nodes["lb1"].passHAProxyCheck()
			w.awaitPair("lb1", "lb2", time.Second)
			time.Sleep(fsm.FaultWindow)
		}
	})
}

// Two balancers with the key become a pair by themselves when remove_after has removed the third member.
func TestRemoveAfterLeavesAPair(t *testing.T) {
	for name, priority := range map[string]int{"standby": 50, "holder": 200} {
		t.Run("the third was the "+name, func(t *testing.T) {
			withPair(t, func(t *testing.T, w *world, s *pairSite) {
				lb3 := w.addNode("lb3", priority, nil)
				w.must(lb3.Members.Join(t.Context(), w.nodes["lb1"].member.Address, false, ignoreProgress))
				w.awaitSettledOn(map[string]string{"standby": "lb1", "holder": "lb3"}[name], 5*time.Second)
				w.enableRemoveAfter()
				s.loseMachine("lb3")
				w.awaitSettledOn("lb1", 5*time.Second)
				before := len(w.cloud.writes())
				w.awaitPair("lb1", "lb2", 3*removeAfter)
				if writes := w.cloud.writes()[before:]; len(writes) > 0 {
					t.Errorf("writes: %+v", writes)
				}
				s.loseMachine("lb1")
				w.awaitPair("lb2", "lb2", 5*time.Second)
			})
		})
	}
}
