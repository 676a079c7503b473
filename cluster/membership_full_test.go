//go:build full

package cluster

import (
	"context"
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
	bubble(t, func(t *testing.T, w *world) {
		lb1 := w.add("lb1", 150, nil)
		for _, name := range []string{"wit1", "wit2"} {
			w.add(name, 100, func(n *testNode) { n.member.Role = fsm.RoleWitness })
		}
		w.form("lb1", "wit1", "wit2")
		w.settles("lb1", 10*time.Second)
		w.removeAbsent()
		if err := lb1.Members.Leave(t.Context(), ignoreProgress); err == nil || !strings.Contains(err.Error(), "no member can take the address") {
			t.Errorf("lb1 leaves: %v; want a refusal that says why the address stays", err)
		}
		w.settles("lb1", time.Minute)
		lb1.kill()
		time.Sleep(2 * removeAfter)
		if s := w.leader().Status(); len(s.Members) != 3 || len(s.Addresses) != 1 || s.Addresses[0].Holder != "lb1" {
			t.Errorf("%d members, addresses %+v; want lb1 to be a member still, with the address", len(s.Members), s.Addresses)
		}
	})
}

func TestMemberThatReturnsIsNotRemoved(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		w.removeAbsent()
		for range 3 {
			w.nodes["lb3"].kill()
			time.Sleep(removeAfter * 8 / 10)
			w.nodes["lb3"].boot()
			time.Sleep(10 * time.Second)
		}
		w.awaitMembers("lb1", "lb2", "lb3")
	})
}

func TestSimDrainedMemberAndHolderAreNotRemoved(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		w.removeAbsent()
		lb1 := w.nodes["lb1"]
		w.must(lb1.Drain(context.Background(), "lb3", 0, false))
		w.nodes["lb3"].kill()
		time.Sleep(2 * removeAfter)
		if !slices.Contains(lb1.members(), "lb3") {
			t.Error("lb3 was removed although it is drained")
		}
		w.nodes["lb3"].boot()
		w.removeAbsent()
		time.Sleep(10 * time.Second)
		w.must(lb1.Pause(context.Background(), "lb1"))
		lb1.kill()
		time.Sleep(2 * removeAfter)
		if !slices.Contains(w.nodes["lb2"].members(), "lb1") {
			t.Error("lb1 was removed although it has the address")
		}
	})
}

// TestReplaceInAFullCluster: this is allowed, because the cluster does not grow.
func TestReplaceInAFullCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		var names []string
		for i := range 9 {
			names = append(names, fmt.Sprintf("lb%d", i+1))
			w.add(names[i], 150-10*i, nil)
		}
		w.form("lb1", names...)
		last := w.nodes[names[8]]
		last.kill()
		last.wipe()
		w.must(last.Members.Join(context.Background(), w.nodes["lb1"].member.Address, true, ignoreProgress))
		w.awaitMembers(names...)
	})
}

// TestReplacedHolderKeepsTheAddress: the machine has the address, even with a new disk. Members of equal rank do not
// take it, and no move is recorded.
func TestReplacedHolderKeepsTheAddress(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		for _, name := range []string{"lb1", "lb2", "lb3"} {
			w.add(name, 100, nil)
		}
		w.form("lb1", "lb2", "lb3")
		w.settles("lb1", 10*time.Second)
		w.pause()
		lb1 := w.nodes["lb1"]
		lb1.kill()
		lb1.wipe()
		w.must(lb1.Members.Join(context.Background(), w.nodes["lb2"].member.Address, true, ignoreProgress))
		time.Sleep(time.Minute)
		if a := w.leader().Status().Addresses[0]; a.Holder != "lb1" {
			t.Errorf("in the pause: %+v, want it at lb1", a)
		}
		w.resume()
		w.stays(time.Minute)
		w.settles("lb1", time.Second)
		if moves := lb1.Status().History; len(moves) != 1 {
			t.Errorf("%+v; want the first move alone", moves)
		}
	})
}

// TestRestartAfterALongAbsence: the leader has trimmed its log, so it sends the member a snapshot. The member's log
// then has a gap, and entries with old addresses before it.
func TestRestartAfterALongAbsence(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		lb1, lb2, lb3 := w.nodes["lb1"], w.nodes["lb2"], w.nodes["lb3"]
		lb3.quit()
		lb2.quit()
		lb2.setAddress("10.0.9.9:7400")
		lb2.boot()
		time.Sleep(10 * time.Second) // lb1 had lost the majority
		for range 2 * 256 {          // as much as a log keeps beside a snapshot, and more
			_, err := lb1.Members.Apply(context.Background(), fsm.Command{Resume: &fsm.Resume{}}, time.Second)
			w.must(err)
		}
		w.must(lb1.replica.Raft.Snapshot().Error())
		lb3.boot()
		w.awaitMembers("lb1", "lb2", "lb3")
		lb3.quit()
		lb1.quit()
		lb3.boot()
		if got := lb3.Members.AddressOf(lb2.member.ID); got != lb2.member.Address {
			t.Errorf("lb3 looks for lb2 at %s, want %s", got, lb2.member.Address)
		}
	})
}

func TestAbsentMemberIsRemoved(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		w.removeAbsent()
		w.nodes["lb3"].kill()
		time.Sleep(removeAfter * 6 / 10)
		w.must(w.nodes["lb1"].Drain(context.Background(), "lb1", 0, false)) // lb2 gets the address, and then leads
		w.settles("lb2", 10*time.Second)
		if !slices.Contains(w.nodes["lb2"].members(), "lb3") {
			t.Fatal("lb3 was removed too early")
		}
		time.Sleep(removeAfter * 6 / 10)
		w.awaitMembers("lb1", "lb2")
		w.cloud.checkWrites(t)
	})
}

// TestTimeOffDoesNotCount: while all members are off, none is absent.
func TestTimeOffDoesNotCount(t *testing.T) {
	three(t, func(t *testing.T, w *world) {
		w.removeAbsent()
		w.nodes["lb3"].kill()
		time.Sleep(removeAfter / 2)
		w.nodes["lb1"].kill()
		w.nodes["lb2"].kill()
		time.Sleep(2 * removeAfter)
		w.nodes["lb1"].boot()
		w.nodes["lb2"].boot()
		w.removeAbsent()
		time.Sleep(removeAfter / 4)
		w.nodes["lb3"].boot()
		time.Sleep(10 * time.Second)
		w.awaitMembers("lb1", "lb2", "lb3")
	})
}
