package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

var testIP2 = netip.MustParseAddr("203.0.113.11")

// spread is three balancers that share two addresses.
func spread(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	withThreeCustomNodes(t, func(n *testNode) { n.ips, n.spread = []netip.Addr{testIP, testIP2}, true }, body)
}

// awaitHolders waits until the addresses are at these members, according to the cloud and the status.
func (w *world) awaitHolders(first, second string) {
	w.t.Helper()
	var got []string
	deadline := time.Now().Add(10 * time.Second)
	for !slices.Equal(got, []string{first, second, first, second}) {
		if time.Now().After(deadline) {
			w.t.Fatalf("the addresses are at %q (cloud, status), want %s and %s", got, first, second)
		}
		time.Sleep(20 * time.Millisecond)
		got = []string{w.cloud.holderOf(testIP), w.cloud.holderOf(testIP2)}
		if l := w.leader(); l != nil {
			for _, a := range l.Status().Addresses {
				got = append(got, a.Holder)
			}
		}
	}
}

// TestTransferDisturbsNoOtherAddress: lb1, which gives an address away, outranks lb2, which has the other one.
func TestTransferDisturbsNoOtherAddress(t *testing.T) {
	testutil.SlowWithRace(t)
	spread(t, func(t *testing.T, w *world) {
		w.cloud.delayMoves(testIP, 5*time.Second)
		before := len(w.cloud.writes())
		if to, err := w.leader().Transfer(t.Context(), "lb3", testIP); to != "lb3" || err != nil {
			t.Errorf("transferred to %q, %v", to, err)
		}
		w.awaitHolders("lb3", "lb2")
		time.Sleep(time.Minute)
		w.awaitHolders("lb3", "lb2")
		if n := len(w.cloud.writes()) - before; n != 1 {
			t.Errorf("%d writes, want one", n)
		}
	})
}

// Each address has its own roles.
func TestEventsOfSpreadAddresses(t *testing.T) {
	testutil.SlowWithRace(t)
	spread(t, func(t *testing.T, w *world) {
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitHolders("lb3", "lb2")
		time.Sleep(tickInterval)
		roles := map[string]fsm.VRRP{}
		for name, n := range w.nodes {
			n.events.mu.Lock()
			for _, e := range n.events.events {
				if e.Kind == fsm.EventRole {
					roles[fmt.Sprintf("%s %s", name, e.IP)] = e.State
				}
			}
			n.events.mu.Unlock()
		}
		for key, want := range map[string]fsm.VRRP{
			"lb1 203.0.113.10": fsm.VRRPFault, "lb1 203.0.113.11": fsm.VRRPFault,
			"lb2 203.0.113.10": fsm.VRRPBackup, "lb2 203.0.113.11": fsm.VRRPMaster,
			"lb3 203.0.113.10": fsm.VRRPMaster, "lb3 203.0.113.11": fsm.VRRPBackup,
		} {
			if roles[key] != want {
				t.Errorf("%s: %s, want %s", key, roles[key], want)
			}
		}
		if len(roles) != 6 {
			t.Errorf("roles of %d addresses: %v", len(roles), roles)
		}
	})
}

// HAProxy fails on each balancer in turn, one machine is lost, and all return.
func TestSpreadAddresses(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
	testutil.Slow(t)
	testutil.SlowWithRace(t)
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
