package cluster

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// pairSite simulates how well each balancer of a pair serves clients, which the standby compares before it takes the address from
// a silent holder.
type pairSite struct {
	w *world

	mu     sync.Mutex
	grades map[string]placement.Grade // by node
	rounds int
}

func (s *pairSite) set(name string, g placement.Grade) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grades[name] = g
}

func (s *pairSite) countRounds() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rounds
}

// comparerOf returns the Comparer of a node. A holder that accepts no connection makes the round wait.
func (s *pairSite) comparerOf(name string) Comparer {
	return func(ctx context.Context, _, _ netip.Addr, _ []uint16) placement.Round {
		holder := s.w.cloud.holder()
		s.mu.Lock()
		g := placement.PortGrades{Port: 80, HTTP: true, Standby: s.grades[name], Holder: s.grades[holder]}
		s.rounds++
		s.mu.Unlock()
		if g.Holder == placement.GradeNoConnection {
			_ = clock.Sleep(ctx, 500*time.Millisecond)
		}
		return placement.Round{Ports: []placement.PortGrades{g}, Way: fsm.ProbeFloatingIP}
	}
}

// formPair forms a pair in which lb1 has the higher priority and the address, and lb2 has the vote.
func (w *world) formPair() *pairSite {
	w.t.Helper()
	s := &pairSite{w: w, grades: map[string]placement.Grade{"lb1": placement.GradeAnswer, "lb2": placement.GradeAnswer}}
	for i, name := range []string{"lb1", "lb2"} {
		w.addNode(name, 150-50*i, func(n *testNode) {
			n.member.Pair, n.member.RestartGrace, n.compare = true, 10*time.Second, s.comparerOf(name)
		})
	}
	w.formCluster("lb1", "lb2")
	w.awaitPair("lb1", "lb2", 5*time.Second)
	time.Sleep(2 * tickInterval)
	w.clearEvents()
	return s
}

// withPair calls body with a pair in which lb1 has the higher priority and holds the address, and lb2 has the only vote.
// Afterwards it verifies the writes to the cloud with checkWrites.
func withPair(t *testing.T, body func(t *testing.T, w *world, s *pairSite)) {
	t.Helper()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		body(t, w, w.formPair())
		w.cloud.checkWrites(t)
	})
}

// awaitPair waits until the node holder has claimed the address, and the node voter is the leader and the only voter. Both may be
// the same node. It ends the test if that takes longer than within.
func (w *world) awaitPair(holder, voter string, within time.Duration) {
	w.t.Helper()
	for deadline := time.Now().Add(within); ; time.Sleep(5 * time.Millisecond) {
		l := w.leader()
		if l != nil && l.name == voter && len(l.replica.Voters()) == 1 && w.cloud.holder() == holder {
			if a := l.Status().Addresses[0]; a.State == view.AddressClaimed && a.Holder == holder {
				return
			}
		}
		if time.Now().After(deadline) {
			for _, n := range w.nodes {
				if n.Node != nil {
					w.t.Logf("%s: %s, voters %v, status %+v", n.name, n.replica.Raft.State(), n.replica.Voters(), n.Status())
				}
			}
			w.t.Fatalf("after %v %s has the address; want %s, and the only vote at %s", within, w.cloud.holder(), holder, voter)
		}
	}
}

// loseMachine simulates a power cut on the named machine: clients cannot connect, and its partner gets no notice that the daemon
// has ended.
func (s *pairSite) loseMachine(name string) {
	s.set(name, placement.GradeNoConnection)
	s.w.setIsolated(name, true)
	s.w.nodes[name].killDaemon()
}

func (s *pairSite) startMachine(name string) {
	s.set(name, placement.GradeAnswer)
	s.w.nodes[name].startDaemon()
	s.w.setIsolated(name, false)
}

// wantNoHooks fails the test if the role of the node has changed since the last call.
func (w *world) wantNoHooks(name string) {
	w.t.Helper()
	r := &w.nodes[name].events
	isRole := func(line string) bool { return slices.Contains([]byte(line), '>') }
	if lines := r.take(); slices.ContainsFunc(lines, isRole) {
		w.t.Errorf("%s reported %q", name, lines)
	}
}

func TestPairSurvivesTheLossOfEitherMember(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		w.wantNoWritesFor(time.Minute)
		if n := s.countRounds(); n != 1 {
			t.Errorf("%d comparisons in the first minute at rest", n)
		}
		s.loseMachine("lb1")
		w.awaitPair("lb2", "lb2", 1500*time.Millisecond)
		time.Sleep(10 * time.Second)
		s.startMachine("lb1")
		w.awaitPair("lb1", "lb2", 10*time.Second)
		time.Sleep(5 * time.Second)
		w.clearEvents()
		s.loseMachine("lb2")
		w.wantNoWritesFor(2 * time.Minute)
		w.wantNoHooks("lb1")
		if state := w.nodes["lb1"].statusOf("lb1").State; state != view.StateMaster {
			t.Errorf("lb1 is %s", state)
		}
		s.startMachine("lb2")
		w.awaitPair("lb1", "lb2", 5*time.Second)
		w.wantNoWritesFor(20 * time.Second)
		w.wantNoHooks("lb1")
	})
}

func TestHolderAloneWithoutTheAPI(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, c := range map[string]struct {
		hints bool
		want  view.MemberState
	}{"with a hint": {true, view.StateMaster}, "without a hint": {false, view.StateBackup}} {
		t.Run(name, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				if c.hints {
					enableHints(w)
				}
				w.formPair().loseMachine("lb2")
				time.Sleep(5 * time.Second)
				w.cloud.failRequestsFrom("lb1", errShared)
				time.Sleep(time.Minute)
				if state := w.nodes["lb1"].statusOf("lb1").State; state != c.want {
					t.Errorf("lb1 is %s, want %s", state, c.want)
				}
			})
		})
	}
}

func TestHolderThatIsCutOffFromEverythingDoesNotBecomeMasterAgain(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		enableHints(w)
		w.formPair().loseMachine("lb2")
		w.cloud.holderTime.Store(int64(time.Hour))
		time.Sleep(3 * time.Second) // The first question is under way, and the hint from before it names lb1.
		w.cloud.failHints("lb1", errShared)
		time.Sleep(7 * time.Second)
		if state := w.nodes["lb1"].statusOf("lb1").State; state == view.StateMaster {
			t.Error("lb1 is MASTER")
		}
	})
}

func TestRestartsOfAPairMoveNothingAndRunNoHook(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		before := len(w.cloud.writes())
		for range 5 {
			w.nodes["lb2"].restartDaemon(300 * time.Millisecond)
			w.awaitPair("lb1", "lb2", 1500*time.Millisecond)
		}
		w.nodes["lb2"].killDaemon()
		time.Sleep(5 * time.Second)
		w.nodes["lb2"].startDaemon()
		w.awaitPair("lb1", "lb2", 2*time.Second)
		w.wantNoHooks("lb1")
		w.nodes["lb1"].restartDaemon(time.Second)
		time.Sleep(5 * time.Second)
		w.awaitPair("lb1", "lb2", 0)
		if writes := w.cloud.writes()[before:]; len(writes) > 0 {
			t.Errorf("writes: %+v", writes)
		}
	})
}

func TestMemberThatStopsLeavesTheVoteBehind(t *testing.T) {
	withPair(t, func(_ *testing.T, w *world, _ *pairSite) {
		w.nodes["lb2"].stopDaemon()
		w.awaitPair("lb1", "lb1", 100*time.Millisecond)
		w.nodes["lb2"].startDaemon()
		w.awaitPair("lb1", "lb2", 2*time.Second)
		w.nodes["lb1"].stopDaemon()
		w.awaitPair("lb2", "lb2", 100*time.Millisecond)
	})
}

func TestPairThatStopsAtOnceKeepsTheAddress(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		before := len(w.cloud.writes())
		if took := w.quitAtOnce("lb1", "lb2"); took > 4*time.Second {
			t.Errorf("the stop took %v", took)
		}
		w.nodes["lb1"].startDaemon()
		w.nodes["lb2"].startDaemon()
		w.awaitPair("lb1", "lb2", 5*time.Second)
		if writes := w.cloud.writes()[before:]; len(writes) > 0 {
			t.Errorf("writes: %+v", writes)
		}
	})
}

func TestStandbyThatCannotWritePassesTheVote(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(_ *testing.T, w *world, _ *pairSite) {
		w.cloud.failRequestsFrom("lb2", errOwn)
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitPair("lb2", "lb1", 5*time.Second)
		w.nodes["lb1"].passHAProxyCheck()
		w.awaitPair("lb1", "lb1", 5*time.Second)
		w.quietTerm(time.Minute)
		w.cloud.failRequestsFrom("lb2", nil)
		w.awaitPair("lb1", "lb2", selfTestInterval)
	})
}

func TestPartnerDoesNotInheritARefusedOrder(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		w.cloud.mu.Lock()
		w.cloud.reader = "lb2"
		w.cloud.mu.Unlock()
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitPair("lb2", "lb1", 5*time.Second)
		if n := w.cloud.doubts.Load(); n > 0 {
			t.Errorf("%d claims expected that the refused order might have been carried out", n)
		}
	})
}

func TestKeyIsSwitchedOffAndOn(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, name := range []string{"lb1", "lb2"} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(t *testing.T, w *world, _ *pairSite) {
				n := w.nodes[name]
				policy := Policy{Priority: n.member.Priority, Preempt: true, Ports: []uint16{80}}
				n.SetPolicy(policy)
				w.wantNoWritesFor(5 * time.Second)
				w.awaitSettledOn("lb1", time.Second)
				if w.countVoters() != 2 {
					t.Errorf("%d voters without the key", w.countVoters())
				}
				policy.Pair = true
				n.SetPolicy(policy)
				w.wantNoWritesFor(3 * time.Second)
				w.awaitPair("lb1", "lb2", 0)
				w.wantNoHooks("lb1")
			})
		})
	}
}

// TestBothKeysAreRemovedWhileThePairIsOff is also a downgrade of both members.
func TestBothKeysAreRemovedWhileThePairIsOff(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		for _, n := range []*testNode{w.nodes["lb2"], w.nodes["lb1"]} {
			n.killDaemon()
			n.member.Pair = false
		}
		w.nodes["lb1"].startDaemon()
		w.nodes["lb2"].startDaemon()
		w.wantNoWritesFor(10 * time.Second)
		if w.countVoters() != 2 {
			t.Errorf("%d voters", w.countVoters())
		}
	})
}

func TestPairGrowsAndShrinks(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		before := len(w.cloud.writes())
		lb3 := w.addNode("lb3", 50, nil)
		w.must(lb3.Members.Join(t.Context(), w.nodes["lb1"].member.Address, false, ignoreProgress))
		if n := len(lb3.replica.Voters()); n != 3 {
			t.Errorf("%d voters when the join returns", n)
		}
		w.awaitSettledOn("lb1", 3*time.Second)
		w.must(lb3.Members.Leave(t.Context(), ignoreProgress))
		w.awaitPair("lb1", "lb2", 3*time.Second)
		// A repeated join of the holder changes nothing.
		w.must(w.nodes["lb1"].Members.Join(t.Context(), w.nodes["lb2"].member.Address, false, ignoreProgress))
		if writes := w.cloud.writes()[before:]; len(writes) > 0 {
			t.Errorf("writes: %+v", writes)
		}
	})
}

func TestEitherMemberOfAPairCanLeave(t *testing.T) {
	for leaves, stays := range map[string]string{"lb1": "lb2", "lb2": "lb1"} {
		t.Run(leaves, func(t *testing.T) {
			withPair(t, func(t *testing.T, w *world, _ *pairSite) {
				w.must(w.nodes[leaves].Members.Leave(t.Context(), ignoreProgress))
				w.awaitSettledOn(stays, time.Second)
				if members := w.nodes[stays].memberNames(); !slices.Equal(members, []string{stays}) {
					t.Errorf("members: %v", members)
				}
			})
		})
	}
}

// TestVoterThatReturnsAfterARecoveryWritesNothing: lb2 is a majority by itself, and finds the holder's HAProxy dead.
func TestVoterThatReturnsAfterARecoveryWritesNothing(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		lb1 := w.nodes["lb1"]
		s.loseMachine("lb2")
		lb1.stopDaemon()
		_, err := datadir.Recover(t.Context(), lb1.dir, lb1.member.Address, simulatedPeers{lb1}.Probe, func(fsm.State) error { return nil })
		w.must(err)
		lb1.startDaemon()
		w.awaitSettledOn("lb1", 5*time.Second)
		lb1.failHAProxyCheck()
		before := len(w.cloud.writes())
		s.startMachine("lb2")
		w.nodes["lb2"].awaitLeaveAndRestart(10 * time.Second)
		if writes := w.cloud.writes()[before:]; len(writes) > 0 {
			t.Errorf("writes: %+v", writes)
		}
	})
}

// survivesKillWhileTheVotePasses lets victim die after its n-th write since cause, and start again after downtime. It returns
// false if there are fewer writes.
func (w *world) survivesKillWhileTheVotePasses(victim string, n int, downtime time.Duration, cause func(), holder, voter string) bool {
	node := w.nodes[victim]
	k := node.killAfter(n)
	cause()
	select {
	case <-k.killed:
	case <-time.After(5 * time.Second):
	}
	if !k.hasHit() {
		return false
	}
	w.setIsolated(victim, true)
	w.restart(node, k)
	time.Sleep(downtime)
	w.setIsolated(victim, false)
	w.awaitPair(holder, voter, 15*time.Second)
	w.cloud.checkWrites(w.t)
	return true
}

// TestKillAfterEachWriteWhileTheVotePasses: a failover makes the vote pass from lb2 to lb1.
func TestKillAfterEachWriteWhileTheVotePasses(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
