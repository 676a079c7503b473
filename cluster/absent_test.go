package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// threeWithPeers is three with nodes that join a cluster by themselves.
func threeWithPeers(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	withThreeCustomNodes(t, func(n *testNode) { n.seeds = []string{"10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"} }, body)
}

// TestRemovedMemberStaysOut: what an operator removes does not join again by itself, even if it has been absent for
// long.
func TestRemovedMemberStaysOut(t *testing.T) {
	testutil.SlowWithRace(t)
	threeWithPeers(t, func(t *testing.T, w *world) {
		lb1, lb3 := w.nodes["lb1"], w.nodes["lb3"]
		lb3.killDaemon()
		// A leader has begun to remove it, and died.
		begun := fsm.Absence{Member: lb3.member.ID, Time: removeAfter, Removal: true}
		_, err := lb1.Members.Apply(t.Context(), fsm.Command{Absence: &begun}, time.Second)
		w.must(err)
		w.must(lb1.Members.Remove(context.Background(), fsm.Request{Member: lb3.member.ID}))
		lb3.startDaemon()
		lb3.awaitLeaveAndRestart(20 * time.Second)
		time.Sleep(time.Minute)
		w.awaitMembers("lb1", "lb2")
	})
}

// TestAbsentMemberReturns: a member that was removed because it was absent joins again by itself.
func TestAbsentMemberReturns(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, tc := range map[string]struct {
		away func(w *world, lb3 *testNode)
		back func(w *world, lb3 *testNode)
	}{
		"it was off":     {func(_ *world, lb3 *testNode) { lb3.stopDaemon() }, func(_ *world, lb3 *testNode) { lb3.startDaemon() }},
		"it was cut off": {func(w *world, _ *testNode) { w.setIsolated("lb3", true) }, func(w *world, _ *testNode) { w.setIsolated("lb3", false) }},
		"it returns while there is no leader": {func(_ *world, lb3 *testNode) { lb3.stopDaemon() }, func(w *world, lb3 *testNode) {
			w.nodes["lb1"].killDaemon()
			lb3.startDaemon()
			time.Sleep(time.Minute)
			if n := len(lb3.Members.Servers()); n != 3 {
				w.t.Errorf("lb3 has a configuration of %d members without a word from a leader, want the old one", n)
			}
			w.nodes["lb1"].startDaemon()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			threeWithPeers(t, func(t *testing.T, w *world) {
				lb3 := w.nodes["lb3"]
				w.enableRemoveAfter()
				tc.away(w, lb3)
				time.Sleep(2 * removeAfter)
				if got := w.nodes["lb1"].memberNames(); len(got) != 2 {
					t.Fatalf("the members are %v, want lb3 to be removed", got)
				}
				tc.back(w, lb3)
				lb3.awaitLeaveAndRestart(30 * time.Second)
				w.awaitMembers("lb1", "lb2", "lb3")
				w.awaitSettledOn("lb1", 10*time.Second)
				w.cloud.checkWrites(t)
			})
		})
	}
}

// TestSimKillsDuringTheRemovalOfAnAbsent: the leader dies after any of its writes. The member joins again all the same.
func TestSimKillsDuringTheRemovalOfAnAbsent(t *testing.T) {
	testutil.VerySlow(t)
	for n, died := 1, true; died; n++ {
		t.Run(fmt.Sprint("after write ", n), func(t *testing.T) {
			threeWithPeers(t, func(t *testing.T, w *world) {
				w.enableRemoveAfter()
				lb1, lb3 := w.nodes["lb1"], w.nodes["lb3"]
				lb3.killDaemon()
				w.await(func() bool { return lb1.replica.State().Absences[lb3.member.ID] > 0 })
				time.Sleep(removeAfter * 96 / 100)
				k := lb1.killAfter(n)
				select {
				case <-k.killed:
				case <-time.After(20 * time.Second):
				}
				if died = k.hasHit(); died {
					w.restart(lb1, k)
				}
				w.enableRemoveAfter()
				w.await(func() bool { return len(w.nodes["lb2"].memberNames()) == 2 })
				lb3.startDaemon()
				lb3.awaitLeaveAndRestart(30 * time.Second)
				w.awaitCluster([]string{"lb1", "lb2", "lb3"})
			})
		})
		if t.Failed() {
			return
		}
	}
}

// enableRemoveAfter makes the running nodes remove a member that has been absent for removeAfter.
func (w *world) enableRemoveAfter() {
	for _, n := range w.nodes {
		if n.Node != nil {
			n.Members.SetRemoveAfter(removeAfter)
		}
	}
}

// TestLastBalancerStays: only witnesses are left to lead. Their configurations have no addresses, but the log says who
// has them. So the last balancer cannot leave, and is not removed when it is absent.
func TestLastBalancerStays(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withEmptyWorld(t, func(t *testing.T, w *world) {
		lb1 := w.addNode("lb1", 150, nil)
		for _, name := range []string{"wit1", "wit2"} {
			w.addNode(name, 100, func(n *testNode) { n.member.Role = fsm.RoleWitness })
		}
		w.formCluster("lb1", "wit1", "wit2")
		w.awaitSettledOn("lb1", 10*time.Second)
		w.enableRemoveAfter()
		if err := lb1.Members.Leave(t.Context(), ignoreProgress); err == nil || !strings.Contains(err.Error(), "no member can take the address") {
			t.Errorf("lb1 leaves: %v; want a refusal that says why the address stays", err)
		}
		w.awaitSettledOn("lb1", time.Minute)
		lb1.killDaemon()
		time.Sleep(2 * removeAfter)
		if s := w.leader().Status(); len(s.Members) != 3 || len(s.Addresses) != 1 || s.Addresses[0].Holder != "lb1" {
			t.Errorf("%d members, addresses %+v; want lb1 to be a member still, with the address", len(s.Members), s.Addresses)
		}
	})
}

func TestMemberThatReturnsIsNotRemoved(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.enableRemoveAfter()
		for range 3 {
			w.nodes["lb3"].killDaemon()
			time.Sleep(removeAfter * 8 / 10)
			w.nodes["lb3"].startDaemon()
			time.Sleep(10 * time.Second)
		}
		w.awaitMembers("lb1", "lb2", "lb3")
	})
}

func TestSimDrainedMemberAndHolderAreNotRemoved(t *testing.T) {
	testutil.VerySlow(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.enableRemoveAfter()
		lb1 := w.nodes["lb1"]
		w.must(lb1.Drain(context.Background(), "lb3", 0, false))
		w.nodes["lb3"].killDaemon()
		time.Sleep(2 * removeAfter)
		if !slices.Contains(lb1.memberNames(), "lb3") {
			t.Error("lb3 was removed although it is drained")
		}
		w.nodes["lb3"].startDaemon()
		w.enableRemoveAfter()
		time.Sleep(10 * time.Second)
		w.must(lb1.Pause(context.Background(), "lb1"))
		lb1.killDaemon()
		time.Sleep(2 * removeAfter)
		if !slices.Contains(w.nodes["lb2"].memberNames(), "lb1") {
			t.Error("lb1 was removed although it has the address")
		}
	})
}

func TestAbsentMemberIsRemoved(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.enableRemoveAfter()
		w.nodes["lb3"].killDaemon()
		time.Sleep(removeAfter * 6 / 10)
		w.must(w.nodes["lb1"].Drain(context.Background(), "lb1", 0, false)) // lb2 gets the address, and then leads
		w.awaitSettledOn("lb2", 10*time.Second)
		if !slices.Contains(w.nodes["lb2"].memberNames(), "lb3") {
			t.Fatal("lb3 was removed too early")
		}
		time.Sleep(removeAfter * 6 / 10)
		w.awaitMembers("lb1", "lb2")
		w.cloud.checkWrites(t)
	})
}

// TestTimeOffDoesNotCount: while all members are off, none is absent.
func TestTimeOffDoesNotCount(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.enableRemoveAfter()
		w.nodes["lb3"].killDaemon()
		time.Sleep(removeAfter / 2)
		w.nodes["lb1"].killDaemon()
		w.nodes["lb2"].killDaemon()
		time.Sleep(2 * removeAfter)
		w.nodes["lb1"].startDaemon()
		w.nodes["lb2"].startDaemon()
		w.enableRemoveAfter()
		time.Sleep(removeAfter / 4)
		w.nodes["lb3"].startDaemon()
		time.Sleep(10 * time.Second)
		w.awaitMembers("lb1", "lb2", "lb3")
	})
}
