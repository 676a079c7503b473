//go:build full

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestLastBalancerStays: only witnesses are left to lead. Their configurations have no addresses, but the log says who
// has them. So the last balancer cannot leave, and is not removed when it is absent.
func TestLastBalancerStays(t *testing.T) {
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

// TestReplaceInAFullCluster: this is allowed, because the cluster does not grow.
func TestReplaceInAFullCluster(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		var names []string
		for i := range 9 {
			names = append(names, fmt.Sprintf("lb%d", i+1))
			w.addNode(names[i], 150-10*i, nil)
		}
		w.formCluster("lb1", names...)
		last := w.nodes[names[8]]
		last.killDaemon()
		last.startWithEmptyDisk()
		w.must(last.Members.Join(context.Background(), w.nodes["lb1"].member.Address, true, ignoreProgress))
		w.awaitMembers(names...)
	})
}

// TestReplacedHolderKeepsTheAddress: the machine has the address, even with a new disk. Members of equal rank do not
// take it, and no move is recorded.
func TestReplacedHolderKeepsTheAddress(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"lb1", "lb2", "lb3"} {
			w.addNode(name, 100, nil)
		}
		w.formCluster("lb1", "lb2", "lb3")
		w.awaitSettledOn("lb1", 10*time.Second)
		w.pauseMoves()
		lb1 := w.nodes["lb1"]
		lb1.killDaemon()
		lb1.startWithEmptyDisk()
		w.must(lb1.Members.Join(context.Background(), w.nodes["lb2"].member.Address, true, ignoreProgress))
		time.Sleep(time.Minute)
		if a := w.leader().Status().Addresses[0]; a.Holder != "lb1" {
			t.Errorf("in the pause: %+v, want it at lb1", a)
		}
		w.resumeMoves()
		w.wantNoWritesFor(time.Minute)
		w.awaitSettledOn("lb1", time.Second)
		if moves := lb1.Status().History; len(moves) != 1 {
			t.Errorf("%+v; want the first move alone", moves)
		}
	})
}

// TestRestartAfterALongAbsence: the leader has trimmed its log, so it sends the member a snapshot. The member's log
// then has a gap, and entries with old addresses before it.
func TestRestartAfterALongAbsence(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1, lb2, lb3 := w.nodes["lb1"], w.nodes["lb2"], w.nodes["lb3"]
		lb3.stopDaemon()
		lb2.stopDaemon()
		lb2.setAddress("10.0.9.9:7400")
		lb2.startDaemon()
		time.Sleep(10 * time.Second) // lb1 had lost the majority
		for range 2 * 256 {          // as much as a log keeps beside a snapshot, and more
			_, err := lb1.Members.Apply(context.Background(), fsm.Command{Resume: &fsm.Resume{}}, time.Second)
			w.must(err)
		}
		w.must(lb1.replica.Raft.Snapshot().Error())
		lb3.startDaemon()
		w.awaitMembers("lb1", "lb2", "lb3")
		lb3.stopDaemon()
		lb1.stopDaemon()
		lb3.startDaemon()
		if got := lb3.Members.AddressOf(lb2.member.ID); got != lb2.member.Address {
			t.Errorf("lb3 looks for lb2 at %s, want %s", got, lb2.member.Address)
		}
	})
}

func TestAbsentMemberIsRemoved(t *testing.T) {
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

func TestLeaveIsRefused(t *testing.T) {
	refused := func(t *testing.T, n *testNode, why string) {
		t.Helper()
		var refusal *fsm.RefusedError
		if err := n.Members.Leave(context.Background(), ignoreProgress); !errors.As(err, &refusal) || !strings.Contains(err.Error(), why) {
			t.Errorf("%s leaves: %v; want a refusal that says %q", n.name, err, why)
		}
	}
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.must(lb1.Pause(context.Background(), "lb1"))
		refused(t, lb1, "paused")
		w.must(lb1.Members.WaitUntil(context.Background(), "lb1 to lead again", func() bool { l := w.leader(); return l != nil && l == lb1 }))
	})
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.nodes["lb2"].failHAProxyCheck()
		w.nodes["lb3"].failHAProxyCheck()
		time.Sleep(time.Second)
		refused(t, w.nodes["lb1"], "the check haproxy fails on lb2")
		w.awaitSettledOn("lb1", time.Second)
		w.nodes["lb2"].killDaemon()
		refused(t, w.nodes["lb3"], "would answer")
	})
	withEmptyWorld(t, func(t *testing.T, w *world) {
		refused(t, w.addNode("lb1", 100, nil), "not a member")
		w.formCluster("lb1")
		refused(t, w.nodes["lb1"], "last member")
	})
}
