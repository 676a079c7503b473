package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

var _ interface {
	assigner.Provider
	assigner.Local
} = programProvider{}

// threeWithPrograms is three with the provider program.
func threeWithPrograms(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		w.local, w.blind = true, true
		for i, priority := range []int{150, 100, 50} {
			w.addNode(fmt.Sprintf("lb%d", i+1), priority, func(n *testNode) { n.member.RestartGrace = 10 * time.Second })
		}
		w.formCluster("lb1", "lb2", "lb3")
		w.ledByHolder("lb1")
		body(t, w)
	})
}

// ledByHolder waits until name leads and has the address, and nothing is under way.
func (w *world) ledByHolder(name string) {
	w.t.Helper()
	w.await(func() bool {
		l := w.leader()
		return l != nil && l.name == name && w.cloud.holder() == name && len(l.replica.State().Orders) == 0
	})
	time.Sleep(5 * time.Second)
}

// TestAddressIsNotClaimedAgainWithoutAReason: a new leader cannot ask who has the address, and trusts the log.
func TestAddressIsNotClaimedAgainWithoutAReason(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, happens := range map[string]func(w *world){
		"another leader for a moment": func(w *world) { w.nodes["lb2"].campaign() },
		"a fault that ends before lb2 leads": func(w *world) {
			w.takeoverDelay.Store(int64(50 * time.Millisecond))
			w.nodes["lb1"].failHAProxyCheck()
			time.Sleep(20 * time.Millisecond)
			w.nodes["lb1"].passHAProxyCheck()
		},
		"the daemon is restarted": func(w *world) { w.nodes["lb1"].restartDaemon(time.Second) },
		"the daemon crashes": func(w *world) {
			w.nodes["lb1"].killDaemon()
			time.Sleep(4 * time.Second)
			w.nodes["lb1"].startDaemon()
		},
	} {
		t.Run(name, func(t *testing.T) {
			threeWithPrograms(t, func(t *testing.T, w *world) {
				before := len(w.cloud.writes())
				happens(w)
				w.ledByHolder("lb1")
				time.Sleep(2 * time.Minute)
				if writes := w.cloud.writes()[before:]; len(writes) > 0 {
					t.Errorf("claimed again: %+v", writes)
				}
				if s := w.leader().replica.State(); len(s.Transitions) != 1 || len(s.Orders) > 0 {
					t.Errorf("history %+v, orders %+v", s.Transitions, s.Orders)
				}
			})
		})
	}
}

// TestAddressIsClaimedAgainWithItsReason: the log cannot show that lb1 still has the address.
func TestAddressIsClaimedAgainWithItsReason(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, happens := range map[string]func(w *world){
		"lb2 has taken it, and died without an answer": func(w *world) {
			w.cloud.mu.Lock()
			w.cloud.mute = true
			w.cloud.mu.Unlock()
			w.nodes["lb1"].failHAProxyCheck()
			w.await(func() bool { return w.cloud.holder() == "lb2" })
			w.nodes["lb1"].passHAProxyCheck()
			w.nodes["lb2"].killDaemon()
			w.cloud.mu.Lock()
			w.cloud.mute = false
			w.cloud.mu.Unlock()
			w.nodes["lb3"].campaign()
		},
		"its machine was restarted, and has the address on an interface": func(w *world) {
			for _, n := range w.nodes {
				n.killDaemon()
			}
			w.cloud.moveByHand("")
			time.Sleep(time.Minute)
			for _, n := range w.nodes {
				n.booted = time.Now()
				n.startDaemon()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			threeWithPrograms(t, func(t *testing.T, w *world) {
				happens(w)
				w.ledByHolder("lb1")
				w.wantNoWritesFor(2 * time.Minute)
				s := w.leader().replica.State()
				last := s.Transitions[len(s.Transitions)-1]
				if last.Code != fsm.MoveOther || last.Reason != "lb1 claimed the address again after an election" || len(s.Orders) > 0 {
					t.Errorf("the last move is %+v, and the orders are %+v", last, s.Orders)
				}
			})
		})
	}
}

// TestNewClusterFindsItsHolder: the members join before the first read has ended. Whichever of them has the address keeps it, and
// they do not pass the leadership around meanwhile.
func TestNewClusterFindsItsHolder(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	names := []string{"lb1", "lb2", "lb3"}
	for _, holder := range names {
		t.Run(holder, func(t *testing.T) {
			withEmptyWorld(t, func(t *testing.T, w *world) {
				w.local = true
				w.cloud.holderTime.Store(int64(5 * time.Second))
				for _, name := range names {
					w.addNode(name, 100, nil)
				}
				w.cloud.moveByHand(holder)
				w.formCluster("lb1", names...)
				w.awaitSettledOn(holder, 20*time.Second)
				if term := w.leader().replica.Raft.CurrentTerm(); term > 3 {
					t.Errorf("term %d; want at most one handover", term)
				}
			})
		})
	}
}

// TestLateHeartbeatDoesNotReviveACrashedHolder: the last heartbeat of lb1 is handled when lb2 leads already. If lb2 took that for a
// sign of life, it would ask lb1 to take over, and move the address when that fails.
func TestLateHeartbeatDoesNotReviveACrashedHolder(t *testing.T) {
	testutil.Slow(t)
	threeWithPrograms(t, func(t *testing.T, w *world) {
		lb1, lb2 := w.nodes["lb1"], w.nodes["lb2"]
		heartbeat := &raft.AppendEntriesRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(lb1.member.ID),
			Term: lb1.replica.Raft.CurrentTerm(),
		}
		waitForEnd := lb1.killDaemonAsync()
		defer waitForEnd()
		w.await(func() bool { return w.leader() == lb2 })

		to := raft.ServerAddress(lb2.member.Address)
		_, stream := raft.NewInmemTransport("")
		stream.Connect(to, lb2.trans)
		w.must(stream.AppendEntries(raft.ServerID(lb2.member.ID), to, heartbeat, &raft.AppendEntriesResponse{}))
		w.nodes["lb3"].failHAProxyCheck() // Any event makes the leader decide again.
		time.Sleep(2 * time.Second)
		if holder := w.cloud.holder(); holder != "lb1" {
			t.Errorf("the address has moved to %s, although lb1 has time to restart its daemon", holder)
		}
	})
}
