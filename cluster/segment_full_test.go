//go:build full

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestAStrangerHasTheAddressForAWhile: a typing error, or a copy of a virtual machine. Afterwards the cluster serves again
// within seconds.
func TestAStrangerHasTheAddressForAWhile(t *testing.T) {
	for _, d := range []time.Duration{time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 10 * time.Minute} {
		t.Run(d.String(), func(t *testing.T) {
			threeOnASegment(t, func(t *testing.T, w *world) {
				w.segment.stranger(testIP, "stranger")
				w.sleepCalmly(d, 4)
				if s := w.leader().Status(); d > time.Second && (s.Health != view.HealthDegraded || !strings.Contains(s.Problems[0].Text, "stranger")) {
					t.Errorf("nobody serves, and the status is %s: %+v", s.Health, s.Problems)
				}
				w.segment.stranger(testIP, "")
				w.servedBy("", 5*time.Second)
				w.sleepCalmly(time.Minute, 1)
				w.servedBy("", 0)
				if s := w.leader().Status(); s.Health != view.HealthOK {
					t.Errorf("the address is back, and the status says %+v", s.Problems)
				}
			})
		})
	}
}

// TestAMemberThatCannotCarryTheAddress: its self-test passes, and still it cannot put the address on its interface. The
// next member gets it, and no other one hands it back.
func TestAMemberThatCannotCarryTheAddress(t *testing.T) {
	threeOnASegment(t, func(t *testing.T, w *world) {
		s := w.segment
		s.set(s.refuses, "lb1", true)
		s.drop("lb1")
		w.servedBy("lb2", 10*time.Second)
		w.sleepCalmly(10*time.Minute, 1)
		w.servedBy("lb2", 0)
		for _, name := range []string{"lb2", "lb3"} { // now none can
			s.set(s.refuses, name, true)
			s.drop(name)
		}
		w.sleepCalmly(time.Minute, 20)
		w.sleepCalmly(10*time.Minute, 40)
		for _, name := range []string{"lb1", "lb2", "lb3"} {
			s.set(s.refuses, name, false)
		}
		w.servedBy("", time.Minute)
		w.sleepCalmly(time.Minute, 2)
		w.servedBy("", 0)
	})
}

// TestMembersThatDisagreeTakeTurns: each member believes that the address is refused to itself alone, whatever has led to
// that. They must not hand over to each other without end, and the status says that something is wrong.
func TestMembersThatDisagreeTakeTurns(t *testing.T) {
	threeOnASegment(t, func(t *testing.T, w *world) {
		believe := func(until time.Time) {
			for _, n := range w.nodes {
				n.postToLoop(func(l *loop) { l.handovers.backoffs[n.member.ID] = backoff{until: until} })
			}
		}
		believe(time.Now().Add(time.Hour))
		w.segment.stranger(testIP, "stranger")
		w.sleepCalmly(time.Minute, 40)
		w.segment.stranger(testIP, "")
		w.sleepCalmly(time.Minute, 20)
		w.sleepCalmly(10*time.Minute, 60)
		w.servedBy("", time.Minute)
	})
}

// TestAHolderThatCannotBeElected reaches only the leader. Each handover deposes that one, so it must not be repeated at
// once.
func TestAHolderThatCannotBeElected(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		names := []string{"lb1", "lb2", "lb3", "lb4", "lb5"}
		for i, name := range names {
			w.addNode(name, 150-10*i, nil)
		}
		w.formCluster("lb1", names...)
		w.awaitSettledOn("lb1", 10*time.Second)
		time.Sleep(2 * tickInterval)
		for _, name := range names[2:] {
			w.setCutOneWay("lb1", name, true)
			w.setCutOneWay(name, "lb1", true)
		}
		w.nodes["lb2"].campaign()
		w.sleepCalmly(time.Minute, 30)
		w.sleepCalmly(10*time.Minute, 60)
	})
}

// TestNobodyEligibleIsNoReasonToTakeTurns: the holder does not answer, and the others have a fault. Each leader lets another
// one look for a better member, but not every five seconds.
func TestNobodyEligibleIsNoReasonToTakeTurns(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.nodes["lb2"].failHAProxyCheck()
		w.nodes["lb3"].failHAProxyCheck()
		w.setIsolated("lb1", true)
		w.sleepCalmly(time.Minute, 10)
		w.sleepCalmly(10*time.Minute, 20)
	})
}
