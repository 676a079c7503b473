package cluster

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// pinOf returns the pin of ip as the status shows it.
func (w *world) pinOf(ip netip.Addr) *view.Pin {
	time.Sleep(2 * tickInterval)
	for _, a := range w.leader().Status().Addresses {
		if a.IP == ip {
			return a.Pinned
		}
	}
	w.t.Fatalf("the status lacks %s", ip)
	return nil
}

// TestPinIsShownAndEnds: a transfer pins the address. The status names the transfer that ends this, after which the
// priorities count again.
func TestPinIsShownAndEnds(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		transfer := func(to string) {
			t.Helper()
			if _, err := w.leader().Transfer(context.Background(), to, netip.Addr{}); err != nil {
				t.Fatal(err)
			}
			w.awaitSettledOn(to, 5*time.Second)
		}
		if p := w.pinOf(testIP); p != nil {
			t.Errorf("%+v before any transfer", p)
		}
		began := time.Now()
		transfer("lb2")
		p := w.pinOf(testIP)
		if p == nil || p.Instead != "lb1" || p.Since.Before(began) || p.Since.After(time.Now()) {
			t.Fatalf("%+v, want that lb1 ends it", p)
		}
		transfer(p.Instead)
		if s := w.leader().replica.State(); s.Pinned != "" || w.pinOf(testIP) != nil {
			t.Errorf("still pinned to %q", s.Pinned)
		}
		w.wantNoWritesFor(time.Minute)
	})
}

// TestPinOfOneAddressEnds: the same for one of several addresses that are spread.
func TestPinOfOneAddressEnds(t *testing.T) {
	testutil.SlowWithRace(t)
	spread(t, func(t *testing.T, w *world) {
		w.awaitHolders("lb1", "lb2")
		for _, step := range []struct{ to, first, second string }{{"lb2", "lb2", "lb2"}, {"lb1", "lb1", "lb2"}} {
			if _, err := w.leader().Transfer(context.Background(), step.to, testIP); err != nil {
				t.Fatal(err)
			}
			w.awaitHolders(step.first, step.second)
			p := w.pinOf(testIP)
			if (step.to == "lb2" && (p == nil || p.Instead != "lb1")) || (step.to == "lb1" && p != nil) {
				t.Errorf("at %s: %+v", step.to, p)
			}
		}
		if s := w.leader().replica.State(); s.Pins[testIP] != "" {
			t.Errorf("still pinned to %q", s.Pins[testIP])
		}
		time.Sleep(time.Minute)
		w.awaitHolders("lb1", "lb2")
	})
}

// TestSwitchedOffInAClusterOfThree: it still votes, and is shown as switched off.
func TestSwitchedOffInAClusterOfThree(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, off := range []string{"lb3", "lb1"} { // lb1 leads
		withThreeNodes(t, func(t *testing.T, w *world) {
			w.nodes[off].stopDaemon()
			time.Sleep(probeAnswerLifetime + tickInterval)
			w.await(func() bool { return w.leader() != nil })
			m, _ := w.leader().Status().Member(off)
			if !m.Off || !m.Voter || m.StateText(time.Now()) != "off" {
				t.Errorf("%s: off %v, voter %v, %s", off, m.Off, m.Voter, m.StateText(time.Now()))
			}
		})
	}
}
