package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestJoiningNodeAcceptsALeaderThatItDoesNotKnowYet: the start of the log names only the first member. If a later member takes over
// while a node catches up, only that member can send the rest.
func TestJoiningNodeAcceptsALeaderThatItDoesNotKnowYet(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		var first raft.Log
		w.must(w.nodes["lb1"].dir.Logs.GetLog(1, &first))
		lb4 := w.addNode("lb4", 10, func(n *testNode) {
			w.must(n.dir.Logs.StoreLog(&first))
		})
		if got := len(lb4.Members.Servers()); got != 1 {
			t.Fatalf("lb4 knows %d members, want only the first", got)
		}
		lb2 := w.nodes["lb2"].member.ID
		if !lb4.Members.AllowsRaft(lb2) {
			t.Error("lb4 refuses the streams of lb2")
		}
		if lb4.Members.AllowsRequests(lb2) {
			t.Error("lb4 accepts requests from a node that it does not know")
		}
	})
}

// TestJoinContinuesAtTheNextLeader: the time for which the first leader has waited for the new node is not time without a leader.
func TestJoinContinuesAtTheNextLeader(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1, lb4 := w.nodes["lb1"], w.addNode("lb4", 10, nil)
		resume := lb4.disk.hang()
		joined := make(chan error, 1)
		go func() { joined <- lb4.Members.Join(t.Context(), lb1.member.Address, false, ignoreProgress) }()
		time.Sleep(time.Second)
		lb1.failHAProxyCheck()
		w.awaitSettledOn("lb2", 10*time.Second)
		time.Sleep(12 * time.Second)
		resume()
		w.must(<-joined)
		w.awaitMembers("lb1", "lb2", "lb3", "lb4")
	})
}
