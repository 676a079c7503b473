//go:build full

package cluster

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// HAProxy fails on each balancer in turn, one machine is lost, and all return.
func TestSpreadAddresses(t *testing.T) {
	spread(t, func(t *testing.T, w *world) {
		w.awaitHolders("lb1", "lb2")
		for _, c := range []struct{ sick, first, second string }{{"lb1", "lb3", "lb2"}, {"lb2", "lb1", "lb3"}, {"lb3", "lb1", "lb2"}} {
			w.nodes[c.sick].failHAProxyCheck()
			w.awaitHolders(c.first, c.second)
			w.nodes[c.sick].passHAProxyCheck()
			w.awaitHolders("lb1", "lb2")
		}
		w.setIsolated("lb1", true)
		w.awaitHolders("lb3", "lb2")
		w.nodes["lb2"].failHAProxyCheck()
		w.awaitHolders("lb3", "lb3") // no other member is left
		w.nodes["lb2"].passHAProxyCheck()
		w.setIsolated("lb1", false)
		time.Sleep(fsm.FaultWindow) // two have failed twice
		// Each takes one address from lb3, as soon as it may.
		w.await(func() bool {
			first, second := w.cloud.holderOf(testIP), w.cloud.holderOf(testIP2)
			return (first == "lb1" && second == "lb2") || (first == "lb2" && second == "lb1")
		})
		writes := len(w.cloud.writes())
		time.Sleep(time.Minute)
		if more := len(w.cloud.writes()) - writes; more > 0 {
			t.Errorf("%d writes at rest", more)
		}
		w.cloud.checkWrites(t)
	})
}

// An operator moves one address; the other stays.
func TestTransferOfOneAddress(t *testing.T) {
	spread(t, func(t *testing.T, w *world) {
		ctx := context.Background()
		if _, err := w.leader().Transfer(ctx, "lb3", netip.Addr{}); err == nil {
			t.Error("a transfer was taken that does not say which address")
		}
		to, err := w.leader().Transfer(ctx, "lb3", testIP2)
		if to != "lb3" || err != nil {
			t.Errorf("transferred to %q, %v", to, err)
		}
		w.awaitHolders("lb1", "lb3")
		time.Sleep(time.Minute) // lb2 outranks lb3, and the operator has chosen
		w.awaitHolders("lb1", "lb3")
		if to, err := w.nodes["lb1"].Transfer(ctx, "lb1", testIP2); to != "lb1" || err != nil { // to the leader itself
			t.Errorf("transferred to %q, %v", to, err)
		}
		w.awaitHolders("lb1", "lb1")
		time.Sleep(time.Minute) // lb2 has none, and the operator has chosen
		w.awaitHolders("lb1", "lb1")
		w.nodes["lb1"].failHAProxyCheck() // which ends that
		w.awaitHolders("lb2", "lb3")
	})
}
