//go:build full

package cluster

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Repeated external changes cause one event when they begin, and one when they end.
func TestSimEventsOfExternalChanges(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		w.clearEvents()
		for range 5 {
			w.cloud.moveByHand("lb3")
			time.Sleep(45 * time.Second)
		}
		time.Sleep(10 * time.Minute)
		var changes []string
		for _, line := range w.nodes["lb1"].events.take() {
			if strings.HasPrefix(line, "contested ") {
				changes = append(changes, strings.Join(strings.Fields(line)[:3], " "))
			}
		}
		if want := []string{"contested began 203.0.113.10", "contested over 203.0.113.10"}; !slices.Equal(changes, want) {
			t.Errorf("reported %q, want %q", changes, want)
		}
	})
}

// Only the leader reports problems: when one begins, when it ends, and when the leader can no longer see it.
func TestEventsOfProblems(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.clearEvents()
		for name := range w.nodes {
			w.cloud.failRequestsFrom(name, errors.New("503"))
		}
		time.Sleep(time.Minute)
		w.wantEvents("lb1", "unconfirmed began 203.0.113.10 buoy cannot confirm where 203.0.113.10 points: 503")
		for name := range w.nodes {
			w.cloud.failRequestsFrom(name, nil)
		}
		time.Sleep(time.Minute)
		w.wantEvents("lb1", "unconfirmed over 203.0.113.10 buoy cannot confirm where 203.0.113.10 points: 503")

		w.nodes["lb3"].killDaemon()
		time.Sleep(10 * time.Second)
		w.wantEvents("lb1", "unreachable began lb3 lb3 does not answer")
		w.wantEvents("lb2")
		if _, err := w.nodes["lb1"].Transfer(t.Context(), "lb2", netip.Addr{}); err != nil {
			t.Fatal(err)
		}
		w.awaitSettledOn("lb2", 5*time.Second)
		time.Sleep(5 * time.Second)
		if got := w.nodes["lb1"].events.take(); len(got) != 2 || !strings.HasPrefix(got[0], "MASTER>BACKUP ") || got[1] != "unreachable lapsed lb3 lb3 does not answer" {
			t.Errorf("lb1 reported %q when it no longer led", got) // the new leader may be known already
		}
		if got := w.nodes["lb2"].events.take(); len(got) != 3 || !slices.Contains(got, "unreachable began lb3 lb3 does not answer") {
			t.Errorf("lb2 reported %q", got)
		}

		for _, name := range []string{"lb1", "lb2"} {
			w.nodes[name].failHAProxyCheck()
		}
		time.Sleep(10 * time.Second)
		got := append(w.nodes["lb1"].events.take(), w.nodes["lb2"].events.take()...)
		if !slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, "nobody_eligible began ") }) {
			t.Errorf("reported %q, want nobody_eligible", got)
		}
	})
}

func TestEventsOfAFailover(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		got := w.nodes["lb1"].events.take() // the events of joining members follow
		if len(got) < 3 || !strings.HasPrefix(got[0], ">BACKUP ") || got[1] != "moved 203.0.113.10 no member had the address" || got[2] != "BACKUP>MASTER no member had the address" {
			t.Errorf("lb1 reported %q at the start", got)
		}
		w.wantEvents("lb2", ">BACKUP …")
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitSettledOn("lb2", 5*time.Second)
		time.Sleep(tickInterval)
		w.wantEvents("lb1", "MASTER>FAULT the check haproxy fails on lb1")
		w.wantEvents("lb2", "moved 203.0.113.10 the check haproxy failed on lb1", "BACKUP>MASTER the check haproxy failed on lb1")
		events := w.nodes["lb2"].events.events
		if e := events[len(events)-1]; e.Leader == "" || e.Priority != 100 || e.Term == 0 || e.At.IsZero() {
			t.Errorf("incomplete: %+v", e)
		}
		if e := events[len(events)-2]; e.From != "lb1" || e.Code != fsm.ReasonFault || e.Stages.Total() == 0 {
			t.Errorf("moved: %+v, want one from lb1 for its fault, and how long it took", e)
		}
		w.nodes["lb1"].passHAProxyCheck()
		w.awaitSettledOn("lb1", 5*time.Second)
		time.Sleep(tickInterval)
		w.wantEvents("lb1", "FAULT>BACKUP …", "moved 203.0.113.10 lb1 has the higher priority (150)", "BACKUP>MASTER lb1 has the higher priority (150)")
		w.wantEvents("lb2", "MASTER>BACKUP …") // the reason depends on whether the new leader is known
		w.wantNoWritesFor(6 * time.Minute)     // a self-test and ten looks at the cloud
		for name := range w.nodes {
			if got := w.nodes[name].events.take(); len(got) > 0 && name != "lb3" {
				t.Errorf("%s reported %q although nothing happened", name, got)
			}
		}
	})
}
