//go:build full

package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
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

// TestPairSaysBeforehandThatItIsBlind: the holder's HAProxy rejects the standby's requests, and serves its clients.
func TestPairSaysBeforehandThatItIsBlind(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		s.set("lb1", placement.GradeConnection)
		w.wantNoWritesFor(20 * time.Second)
		for _, name := range []string{"lb1", "lb2"} {
			if status := w.nodes[name].Status(); !hasProblem(status, view.PairBlind) {
				t.Errorf("%s: %+v", name, status.Problems)
			}
		}
		w.setIsolated("lb2", true)
		w.wantNoWritesFor(time.Minute)
		w.nodes["lb2"].killDaemon()
		w.nodes["lb2"].startDaemon()
		time.Sleep(time.Minute)
		if holder := w.cloud.holder(); holder != "lb1" {
			t.Fatalf("the address is at %s", holder)
		}
		w.setIsolated("lb2", false)
		s.set("lb1", placement.GradeAnswer)
		w.wantNoWritesFor(time.Minute)
		if status := w.nodes["lb2"].Status(); status.Health != view.HealthOK {
			t.Errorf("in the end: %+v", status.Problems)
		}
	})
}

func TestPauseAndDrainHoldWhenTheHolderOfAPairIsLost(t *testing.T) {
	for name, forbid := range map[string]func(*world){
		"pause": func(w *world) { w.pauseMoves() },
		"drain": func(w *world) { w.must(w.leader().Drain(context.Background(), "lb2", 0, false)) },
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(_ *testing.T, w *world, s *pairSite) {
				forbid(w)
				s.loseMachine("lb1")
				w.wantNoWritesFor(time.Minute)
			})
		})
	}
}

func TestStandbyThatIsCutOffTakesOnlyWhatHelps(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		w.setIsolated("lb2", true)
		w.wantNoWritesFor(time.Minute)
		s.set("lb2", placement.GradeConnection) // unplugged from the servers
		w.wantNoWritesFor(time.Minute)
		w.wantNoHooks("lb1")
		s.set("lb2", placement.GradeAnswer)
		s.set("lb1", placement.GradeConnection)
		w.wantNoWritesFor(1500 * time.Millisecond) // lb1 has served, and may only be busy.
		w.awaitPair("lb2", "lb2", calmInterval+1500*time.Millisecond)
		// lb1 learns from the cloud that it has lost the address.
		time.Sleep(askAloneSlowInterval + tickInterval)
		if state := w.nodes["lb1"].statusOf("lb1").State; state == view.StateMaster {
			t.Errorf("lb1 is still %s", state)
		}
		w.wantEvents("lb1", "MASTER>FAULT…")
		if writes := w.cloud.writes(); writes[len(writes)-1].node != "lb2" || len(writes) != 2 {
			t.Errorf("writes: %+v", writes)
		}
	})
}
