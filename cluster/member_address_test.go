package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestAddressChange(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, name := range []string{"lb1", "lb3"} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				n := w.nodes[name]
				n.stopDaemon()
				n.setAddress("10.0.9.9:7400")
				n.startDaemon()
				w.awaitAddress(n)
				w.awaitSettledOn("lb1", 10*time.Second)
			})
		})
	}
}

// TestAddressChangeOfTwo: neither has a majority alone, and only the one that moved knows the other's address.
func TestAddressChangeOfTwo(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.addNode("lb1", 150, nil)
		lb2 := w.addNode("lb2", 100, nil)
		w.formCluster("lb1", "lb2")
		w.awaitSettledOn("lb1", 10*time.Second)
		lb2.stopDaemon()
		lb2.setAddress("10.0.9.9:7400")
		lb2.startDaemon()
		w.awaitAddress(lb2)
		w.awaitSettledOn("lb1", 10*time.Second)
	})
}

// TestAddressChangeAfterJoiningTwice: an address that a member announced when it joined again no longer counts when the
// log has a newer one.
func TestAddressChangeAfterJoiningTwice(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		var elsewhere *fsm.NotLeaderError
		if err := w.nodes["lb2"].Members.Admit(context.Background(), lb3.Contact()); !errors.As(err, &elsewhere) {
			t.Fatalf("lb2, which does not lead: %v", err)
		}
		lb3.stopDaemon()
		lb3.setAddress("10.0.9.9:7400")
		lb3.startDaemon()
		w.awaitAddress(lb3)
	})
}

// TestAddressChangeThereAndBack: nor does it count again when the member has returned to its old address.
func TestAddressChangeThereAndBack(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1, lb3 := w.nodes["lb1"], w.nodes["lb3"]
		before := lb3.member.Address
		lb1.failHAProxyCheck()
		w.awaitSettledOn("lb2", 10*time.Second) // lb3 asks lb1 first, and then it
		lb3.stopDaemon()
		lb3.setAddress("10.0.9.9:7400")
		lb3.startDaemon()
		w.awaitAddress(lb3)
		lb1.passHAProxyCheck()
		w.awaitSettledOn("lb1", 10*time.Second) // lb3 asks no other member
		lb3.stopDaemon()
		lb3.setAddress(before)
		lb3.startDaemon()
		w.awaitAddress(lb3)
	})
}

// TestWrongAddress: a member announces an address at which it cannot be reached. The others still use the old one.
func TestWrongAddress(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		lb3.stopDaemon()
		address := lb3.member.Address
		lb3.setAddress("10.0.9.9:7400")
		lb3.startDaemon()
		lb3.setAddress(address) // it listens there
		time.Sleep(10 * time.Second)
		for _, name := range []string{"lb1", "lb2"} {
			if got := w.nodes[name].Members.AddressOf(lb3.member.ID); got != address {
				t.Errorf("%s looks for lb3 at %s, want %s", name, got, address)
			}
		}
	})
}

// TestAddressChangeOfAll: no member is at its address in the log. Only the seeds of one daemon are right.
func TestAddressChangeOfAll(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		for _, n := range w.nodes {
			n.stopDaemon()
			n.setAddress(strings.Replace(n.member.Address, "10.0.0.", "10.0.9.", 1))
		}
		w.nodes["lb2"].seeds = []string{"10.0.9.1:7400", "10.0.9.3:7400"}
		for _, n := range w.nodes {
			n.startDaemon()
		}
		for _, n := range w.nodes {
			w.awaitAddress(n)
		}
		w.awaitSettledOn("lb1", 10*time.Second)
	})
}

// TestAddressOfAFormer: another member may use an address that a member has left. Both can be reached.
func TestAddressOfAFormer(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		lb3.stopDaemon()
		former := lb3.member.Address
		lb3.setAddress("10.0.9.9:7400")
		lb3.startDaemon()
		w.awaitAddress(lb3)
		lb4 := w.addNode("lb4", 200, func(n *testNode) { n.member.Address = former })
		w.must(lb4.Members.Join(context.Background(), lb3.member.Address, false, ignoreProgress))
		w.awaitSettledOn("lb4", 10*time.Second)
		w.awaitMembers("lb1", "lb2", "lb3", "lb4")
		w.awaitAddress(lb4)
	})
}

// TestAddressChangeBack: a member returns to a former address, and may have been down when the address changed.
func TestAddressChangeBack(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		lb3.killDaemon()
		elsewhere := lb3.member
		elsewhere.Address = "10.0.9.9:7400"
		_, err := w.nodes["lb1"].Members.Apply(context.Background(), fsm.Command{Member: &elsewhere}, time.Second)
		w.must(err)
		lb3.startDaemon()
		w.awaitAddress(lb3)
		w.awaitSettledOn("lb1", 10*time.Second)
	})
}

// TestRemovedAtAnotherAddress: a removed node that announces a new address does not become a member again.
func TestRemovedAtAnotherAddress(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		lb3.killDaemon()
		w.must(w.nodes["lb1"].Members.Remove(context.Background(), fsm.Request{Member: lb3.member.ID}))
		lb3.setAddress("10.0.9.9:7400")
		lb3.startDaemon()
		lb3.awaitLeaveAndRestart(20 * time.Second)
		w.awaitMembers("lb1", "lb2")
	})
}

// TestCopyOfAMember: a clone of a machine, with its data directory, is not accepted as the member.
func TestCopyOfAMember(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb3 := w.nodes["lb3"]
		w.addNode("copy", 50, func(n *testNode) {
			n.setDisk(copyOf(lb3.dir, false))
			n.member = lb3.member
			n.member.Address = "10.0.9.9:7400"
		})
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			for _, name := range []string{"lb1", "lb2", "lb3"} {
				if got := w.nodes[name].Members.AddressOf(lb3.member.ID); got != lb3.member.Address {
					t.Fatalf("%s looks for lb3 at %s, want %s", name, got, lb3.member.Address)
				}
			}
		}
	})
}

// awaitAddress waits until all nodes know the present address of n.
func (w *world) awaitAddress(n *testNode) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for _, other := range w.nodes {
		w.must(other.Members.WaitUntil(ctx, other.name+" learning the address of "+n.name, func() bool {
			return other.Members.AddressOf(n.member.ID) == n.member.Address
		}))
	}
}
