package cluster

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestNewLeaderActsAfterALateHeartbeat: the former leader's last heartbeat is handled so slowly that its receiver leads by then.
func TestNewLeaderActsAfterALateHeartbeat(t *testing.T) {
	testutil.SlowWithRace(t)
	play := func(t *testing.T, w *world, next *testNode) {
		w.probeDelay.Store(int64(3 * time.Millisecond))
		next.stallsHeartbeats.Store(next.Node)
		time.Sleep(time.Second)
		w.nodes["lb1"].failHAProxyCheck()
		w.await(func() bool { return w.leader() == next })
		next.stallsHeartbeats.Store(nil)
		time.Sleep(15 * time.Second)
		if leader := next.Status().Raft.Leader; leader != next.name {
			t.Errorf("%s leads, and says that %q does", next.name, leader)
		}

		w.nodes["lb1"].passHAProxyCheck()
		w.nodes["lb2"].failHAProxyCheck()
		time.Sleep(5 * time.Second)
		if w.cloud.holder() == "lb2" {
			t.Error("the address stays at a dead HAProxy")
		}
	}
	t.Run("pair", func(t *testing.T) {
		withPair(t, func(t *testing.T, w *world, _ *pairSite) { play(t, w, w.nodes["lb1"]) })
	})
	t.Run("three", func(t *testing.T) { withThreeNodes(t, func(t *testing.T, w *world) { play(t, w, w.nodes["lb2"]) }) })
}

// DecodePeer is what raft calls after it has checked the term of a heartbeat, and before it records the sender as the leader. With
// stallsHeartbeats, it stands still until the node leads, for 120 ms at most.
func (r routedTransport) DecodePeer(encoded []byte) raft.ServerAddress {
	if n := r.from.stallsHeartbeats.Load(); n != nil && isInHeartbeat() {
		for i := 0; i < 120 && !n.replica.Leads(); i++ {
			time.Sleep(time.Millisecond)
		}
	}
	return r.InmemTransport.DecodePeer(encoded)
}

func isInHeartbeat() bool {
	var callers [8]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(2, callers[:])], func(pc uintptr) bool {
		return strings.Contains(runtime.FuncForPC(pc).Name(), "processHeartbeat")
	})
}
