package cluster

import (
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestOrdersDoNotOutliveTheirReason: an order that the cloud has not accepted is dropped when its reason is gone.
func TestOrdersDoNotOutliveTheirReason(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, happens := range map[string]func(w *world){
		"HAProxy is down for a moment while the API fails": func(w *world) {
			w.cloud.failAddress(testIP, errShared)
			w.nodes["lb1"].failHAProxyCheck()
			time.Sleep(2 * time.Second)
			w.nodes["lb1"].passHAProxyCheck()
			time.Sleep(13 * time.Second)
			w.cloud.failAddress(testIP, nil)
		},
		"the same, and the leader changes": func(w *world) {
			w.cloud.failAddress(testIP, errShared)
			w.nodes["lb1"].failHAProxyCheck()
			time.Sleep(2 * time.Second)
			w.nodes["lb3"].campaign()
			time.Sleep(2 * time.Second)
			w.nodes["lb1"].passHAProxyCheck()
			w.cloud.failAddress(testIP, nil)
		},
		"all daemons stop at once": func(w *world) {
			w.cloud.setLatency(5 * time.Millisecond)
			w.cloud.delayMoves(testIP, 5*time.Second)
			var all sync.WaitGroup
			for _, name := range []string{"lb1", "lb2", "lb3"} {
				all.Go(w.nodes[name].stopDaemon)
				time.Sleep(30 * time.Millisecond) // as when a person types it in three windows that share their input
			}
			all.Wait()
			w.cloud.setLatency(0)
			time.Sleep(10 * time.Second)
			for _, n := range w.nodes {
				n.startDaemon()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				before := len(w.cloud.writes())
				happens(w)
				w.awaitSettledOn("lb1", 10*time.Second)
				w.wantNoWritesFor(2 * time.Minute)
				if writes := w.cloud.writes()[before:]; len(writes) > 0 {
					t.Errorf("the address was moved: %+v", writes)
				}
				if s := w.leader().replica.State(); len(s.Orders) > 0 || len(s.Transitions) != 1 {
					t.Errorf("the log has the orders %+v, and the moves %+v", s.Orders, s.Transitions)
				}
			})
		})
	}
}

// TestOrderWithoutAnAnswer: the cloud has carried it out, at once or later, and HAProxy on lb1 is well again meanwhile.
// lb1 does not preempt, so lb2 keeps the address, and the history has one move with its true reason.
func TestOrderWithoutAnAnswer(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, late := range map[string]time.Duration{"at once": 0, "later": 8 * time.Second} {
		t.Run(name, func(t *testing.T) {
			withThreeNodesInCustomWorld(t, func(w *world) {}, func(t *testing.T, w *world) {
				w.nodes["lb1"].SetPolicy(Policy{Priority: 150})
				time.Sleep(2 * time.Second)
				w.cloud.mu.Lock()
				w.cloud.mute, w.cloud.muteFor = true, late
				w.cloud.mu.Unlock()
				before := len(w.cloud.writes())
				w.nodes["lb1"].failHAProxyCheck()
				w.await(func() bool { return len(w.cloud.writes()) > before })
				w.nodes["lb1"].passHAProxyCheck()
				w.await(func() bool { return w.cloud.holder() == "lb2" })
				w.awaitSettledOn("lb2", 15*time.Second)
				w.wantNoWritesFor(2 * time.Minute)
				s := w.leader().replica.State()
				if last := s.Transitions[len(s.Transitions)-1]; len(s.Transitions) != 2 || last.To != "lb2" || last.Code != fsm.ReasonFault || len(s.Orders) > 0 {
					t.Errorf("history %+v, orders %+v", s.Transitions, s.Orders)
				}
				if n := len(w.cloud.writes()) - before; n != 1 {
					t.Errorf("%d writes, want the one without an answer", n)
				}
			})
		})
	}
}

// TestTransferStaysInForce: across a pause, a new leader and a restart of all daemons, until its target is unfit.
func TestTransferStaysInForce(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, fails := range map[string]bool{"the target is fit": false, "the target fails": true} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				w.pauseMoves()
				if to, err := w.nodes["lb1"].Transfer(t.Context(), "lb3", netip.Addr{}); to != "lb3" || err != nil {
					t.Fatalf("%q, %v", to, err)
				}
				w.nodes["lb2"].campaign()
				w.wantNoWritesFor(time.Minute)
				var all sync.WaitGroup
				for _, n := range w.nodes {
					all.Go(n.stopDaemon)
				}
				all.Wait()
				for _, n := range w.nodes {
					n.startDaemon()
				}
				w.wantNoWritesFor(time.Minute)
				want := "lb3"
				if fails {
					w.nodes["lb3"].failHAProxyCheck()
					time.Sleep(time.Second)
					want = "lb1"
				}
				w.resumeMoves()
				w.awaitSettledOn(want, 5*time.Second)
				time.Sleep(time.Second)
				w.nodes["lb3"].passHAProxyCheck()
				w.wantNoWritesFor(time.Minute)
			})
		})
	}
}

// TestTransferToTheHolderThatIsLosing: the address is on its way from lb1 to lb2 when an operator asks for lb1.
func TestTransferToTheHolderThatIsLosing(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, local := range map[string]bool{"any leader can move it": false, "only the target can move it": true} {
		t.Run(name, func(t *testing.T) {
			withThreeNodesInCustomWorld(t, func(w *world) { w.local = local }, func(t *testing.T, w *world) {
				w.cloud.setLatency(300 * time.Millisecond)
				before := w.cloud.countWriteAttempts()
				w.nodes["lb1"].failHAProxyCheck()
				w.await(func() bool { return w.cloud.countWriteAttempts() > before })
				w.nodes["lb1"].passHAProxyCheck()
				w.await(func() bool {
					l := w.leader()
					if l == nil {
						return false
					}
					to, err := l.Transfer(t.Context(), "lb1", netip.Addr{})
					return to == "lb1" && err == nil
				})
				w.awaitSettledOn("lb1", 5*time.Second)
				w.wantNoWritesFor(time.Minute)
				if s := w.leader().replica.State(); s.Pinned != w.nodes["lb1"].member.ID {
					t.Errorf("pinned to %q", s.Pinned)
				}
			})
		})
	}
}
