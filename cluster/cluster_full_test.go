//go:build full

package cluster

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

func TestHolderStaysIfAllAreFaulty(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		for _, name := range []string{"lb2", "lb3", "lb1"} {
			w.nodes[name].failHAProxyCheck()
			time.Sleep(5 * time.Second)
		}
		w.wantNoWritesFor(2 * time.Minute)
		if h := w.cloud.holder(); h != "lb1" {
			t.Fatalf("%s holds the address, want lb1", h)
		}
		a := w.nodes["lb1"].Status().Addresses[0]
		if a.State != view.AddressClaimed || a.Holder != "lb1" || time.Since(*a.VerifiedAt) > time.Minute {
			t.Errorf("the address is %s by %q, verified %v ago; want claimed by lb1 and looked after", a.State, a.Holder, time.Since(*a.VerifiedAt))
		}
		w.cloud.moveByHand("lb2")
		time.Sleep(time.Minute)
		if a := w.nodes["lb1"].Status().Addresses[0]; a.Holder != "lb2" {
			t.Errorf("the address is said to be at %q, the cloud has it at lb2", a.Holder)
		}
		w.wantNoWritesFor(time.Minute)
		w.nodes["lb3"].passHAProxyCheck()
		w.awaitSettledOn("lb3", 5*time.Second)
		w.cloud.checkWrites(t)
	})
}

// TestSimFlappingHealthIsDamped: after its second fault within ten minutes, lb1 does not take the address from an
// eligible holder until these ten minutes are over. New leaders and restarts change nothing.
func TestSimFlappingHealthIsDamped(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		for range 10 {
			w.nodes["lb1"].failHAProxyCheck()
			time.Sleep(700 * time.Millisecond)
			w.nodes["lb1"].passHAProxyCheck()
			time.Sleep(700 * time.Millisecond)
		}
		w.awaitSettledOn("lb2", 5*time.Second)
		if n := len(w.cloud.writes()); n != 4 {
			t.Errorf("%d orders; want the first, two away from lb1, and one back", n)
		}
		w.nodes["lb1"].stopDaemon()
		w.nodes["lb1"].startDaemon()
		w.nodes["lb3"].campaign()
		w.wantNoWritesFor(8 * time.Minute)
		w.awaitSettledOn("lb1", 3*time.Minute)
		w.cloud.checkWrites(t)
	})
}

// TestAMemberThatCannotWriteHolds: the address stays with it, and another member leads.
func TestAMemberThatCannotWriteHolds(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.cloud.failRequestsFrom("lb1", errOwn)
		w.cloud.failRequestsFrom("lb2", errOwn)
		w.wantNoWritesFor(2 * time.Minute)
		if l, h := w.leader().name, w.cloud.holder(); l != "lb3" || h != "lb1" {
			t.Errorf("%s leads and %s has the address; want lb3, lb1", l, h)
		}
		w.cloud.moveByHand("elsewhere")
		time.Sleep(time.Minute)
		if h := w.cloud.holder(); h != "lb1" {
			t.Errorf("%s has the address; want lb3 to have brought it back to lb1", h)
		}
		w.cloud.failRequestsFrom("lb1", nil)
		w.awaitSettledOn("lb1", 10*time.Minute)
		w.cloud.checkWrites(t)
	})
}

// TestTokenThatOnlyReads: self-tests pass, but writes fail. Another member writes instead.
func TestTokenThatOnlyReads(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.cloud.mu.Lock()
		w.cloud.reader = "lb1"
		w.cloud.mu.Unlock()
		w.cloud.moveByHand("elsewhere")
		began := w.leader().replica.Raft.CurrentTerm()
		time.Sleep(3 * time.Minute)
		if n := w.leader().replica.Raft.CurrentTerm() - began; w.cloud.holder() != "lb1" || n < 1 || n > 4 {
			t.Errorf("%s has the address after %d changes of leader; want lb1 after a few", w.cloud.holder(), n)
		}
	})
}

// TestTransferBeforeTheFirstClaim waits for that claim, and is not lost.
func TestTransferBeforeTheFirstClaim(t *testing.T) {
	for name, at := range map[string]string{"no member has it": "", "the cloud has it at lb1": "lb1"} {
		t.Run(name, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				w.cloud.moveByHand(at)
				w.cloud.failRequestsFrom("lb1", errShared)
				for i, member := range []string{"lb1", "lb2", "lb3"} {
					w.addNode(member, 150-50*i, nil)
				}
				w.formCluster("lb1", "lb2", "lb3")
				w.pauseMoves()
				var refused *fsm.RefusedError
				if _, err := w.leader().Transfer(t.Context(), "lb3", netip.Addr{}); !errors.As(err, &refused) {
					t.Errorf("transfer in a pause: %v, want a refusal", err)
				}
				w.resumeMoves()
				time.AfterFunc(5*time.Second, func() { w.cloud.failRequestsFrom("lb1", nil) })
				if to, err := w.leader().Transfer(t.Context(), "lb3", netip.Addr{}); err != nil || to != "lb3" {
					t.Errorf("transfer: %q, %v", to, err)
				}
				w.awaitSettledOn("lb3", 10*time.Second)
				w.wantNoWritesFor(time.Minute)
			})
		})
	}
}

func TestSharedFaultMovesNothing(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		for name := range w.nodes {
			w.cloud.failRequestsFrom(name, errShared)
		}
		w.wantNoWritesFor(2 * time.Minute)
		if l := w.leader(); l == nil || l.name != "lb1" {
			t.Fatalf("leadership moved")
		}
		for name := range w.nodes {
			w.cloud.failRequestsFrom(name, nil)
		}
		w.awaitSettledOn("lb1", 30*time.Second)
	})
}

func TestLeaderThatCanOnlyReadIsNamedBeforeAnyMove(t *testing.T) {
	withThreeCustomNodes(t, func(n *testNode) { n.dryRuns = true }, func(t *testing.T, w *world) {
		w.cloud.mu.Lock()
		w.cloud.reader = "lb1"
		w.cloud.mu.Unlock()
		w.wantNoWritesFor(selfTestInterval)
		if w.leader().statusOf("lb1").Report.ClaimFault == "" {
			t.Error("lb1 seems to be able to write")
		}
	})
}

// TestFaultThatFollowsTheAddress: HAProxy fails wherever the address is, and recovers when it has moved away.
func TestFaultThatFollowsTheAddress(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		before := len(w.cloud.writes())
		for end := time.Now().Add(90 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			for name, node := range w.nodes {
				if sick := node.checks[0].Fault; name == w.cloud.holder() && !sick {
					node.failHAProxyCheck()
				} else if name != w.cloud.holder() && sick {
					node.passHAProxyCheck()
				}
			}
		}
		if n := len(w.cloud.writes()) - before; n > 10 {
			t.Errorf("the address moved %d times in 90 s", n)
		}
		w.cloud.checkWrites(t)
	})
}

// TestElectionsMoveNothing: the healthy holder loses leadership 12 times, and the address stays.
func TestElectionsMoveNothing(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"lb1", "lb2", "lb3"} {
			w.addNode(name, 100, nil)
		}
		w.formCluster("lb1", "lb2", "lb3")
		w.awaitSettledOn("lb1", 10*time.Second)
		time.Sleep(2 * tickInterval)
		writes := len(w.cloud.writes())
		for i := range 12 {
			w.nodes[[]string{"lb2", "lb3"}[i%2]].campaign()
			w.awaitSettledOn("lb1", 5*time.Second)
			w.wantNoWritesFor(10 * time.Second)
		}
		if n := len(w.cloud.writes()); n != writes {
			t.Errorf("%d writes for elections that changed nothing", n-writes)
		}
	})
}

func TestRequestedTransferSticks(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		if to, err := w.nodes["lb1"].Transfer(context.Background(), "lb3", netip.Addr{}); err != nil || to != "lb3" {
			t.Fatalf("transfer: %q, %v", to, err)
		}
		w.awaitSettledOn("lb3", time.Second)
		w.wantNoWritesFor(2 * time.Minute)
		w.nodes["lb3"].stopDaemon()
		w.awaitSettledOn("lb1", 5*time.Second)
		w.cloud.checkWrites(t)
	})
}
