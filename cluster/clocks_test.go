package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/replica"
	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// clocks are how far the clock of the member that writes an entry is ahead.
var clocks = map[string]time.Duration{"ahead": 2 * time.Hour, "behind": -2 * time.Hour}

// enter commits c at the leader, or at the next one if that hands over meanwhile.
func (w *world) enter(c fsm.Command) {
	w.t.Helper()
	w.await(func() bool {
		l := w.leader()
		if l == nil {
			return false
		}
		_, err := l.replica.Apply(context.Background(), c, replica.ApplyTimeout)
		return err == nil
	})
}

// drainTime is how long drainBy drains lb1.
const drainTime = 15 * time.Minute // longer than faults count

// drainBy drains lb1, as a leader does whose clock shows now.
func (w *world) drainBy(now time.Time) {
	w.t.Helper()
	w.enter(fsm.Command{Drain: &fsm.Drain{Member: w.nodes["lb1"].member.ID, Since: now, Until: now.Add(drainTime)}})
}

// storm records nine faults of lb1, as a leader does whose clock shows now.
func (w *world) storm(now time.Time) {
	w.t.Helper()
	for i := range 9 {
		at := now.Add(time.Duration(i) * time.Second)
		w.enter(fsm.Command{Transition: &fsm.Transition{At: at, IP: testIP, From: "lb1", To: "lb1", Code: fsm.ReasonFault, Term: uint64(i)}})
	}
}

// faultsOf returns how many faults of lb1 count at the member name.
func (w *world) faultsOf(name string) int {
	return len(w.nodes[name].replica.State().Faults("lb1", time.Now()))
}

// TestDurationsByAWrongClock: the history says how long a move took, whoever has ordered it.
func TestDurationsByAWrongClock(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				w.cloud.setLatency(2 * time.Second)
				lb1, lb2 := w.nodes["lb1"].member.ID, w.nodes["lb2"].member.ID
				w.enter(fsm.Command{Handover: &fsm.Handover{
					From: lb1, To: lb2, Code: fsm.ReasonRequested, Requested: true, Term: w.leader().replica.Raft.CurrentTerm(), At: time.Now().Add(ahead),
				}})
				w.awaitSettledOn("lb2", 10*time.Second)
				if s := w.nodes["lb2"].Status().LastMove().Stages; s.Total() < 2*time.Second || s.Total() > 10*time.Second {
					t.Errorf("the move took %+v, want two seconds or a little more", s)
				}
			})
		})
	}
}

// TestRefusedOrderByAWrongClock: a move counts from its first order, whatever the clock of that leader has shown.
func TestRefusedOrderByAWrongClock(t *testing.T) {
	testutil.SlowWithRace(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				term := w.leader().replica.Raft.CurrentTerm()
				o := fsm.Order{
					IP: testIP, From: "lb1", To: w.nodes["lb2"].member.ID, Code: fsm.ReasonFault, Term: term, At: time.Now().Add(ahead),
					Detect: 20 * time.Second, Requests: 1,
				}
				w.enter(fsm.Command{Ticket: &fsm.Ticket{Epoch: term, Seq: w.leader().replica.State().Ticket.Seq + 1, Order: &o}})
				time.Sleep(3 * time.Second) // The leader gives the order up, because lb1 is healthy.
				w.nodes["lb1"].failHAProxyCheck()
				w.awaitSettledOn("lb2", 10*time.Second)
				if s := w.nodes["lb2"].Status().LastMove().Stages; s.Total() < 23*time.Second || s.Total() > 30*time.Second {
					t.Errorf("the move took %+v, want 23 seconds or a little more", s)
				}
			})
		})
	}
}

// TestArrivalIsMonotonic: a clock that is set while the daemon runs does not change how old an entry is. It runs outside of a
// bubble, whose clocks are never set.
func TestArrivalIsMonotonic(t *testing.T) {
	c := fsm.Command{Transition: &fsm.Transition{At: time.Now(), IP: testIP, From: "lb1", To: "lb2", Code: fsm.ReasonFault}}
	data, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	m := applier{fsm.New(), &Node{log: hclog.NewNullLogger(), storeTimes: ticket.NewStoreTimes("boot")}}
	m.Apply(&raft.Log{Index: 1, Term: 1, Data: data})
	if at := m.State().Transitions[0].ReceivedAt; !strings.Contains(at.String(), " m=") {
		t.Errorf("it arrived at %v by the clock on the wall alone", at)
	}
}

// TestSimDrainByAWrongClock: it lasts as long as the operator said.
func TestSimDrainByAWrongClock(t *testing.T) {
	testutil.VerySlow(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(_ *testing.T, w *world) {
				w.drainBy(time.Now().Add(ahead))
				w.awaitSettledOn("lb2", 500*time.Millisecond)
				w.wantNoWritesFor(drainTime - time.Minute)
				w.awaitSettledOn("lb1", time.Minute+time.Second)
			})
		})
	}
}

// TestSimFaultsByAWrongClock: they count for ten minutes, and then a dead balancer loses the address at once.
func TestSimFaultsByAWrongClock(t *testing.T) {
	testutil.VerySlow(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				w.storm(time.Now().Add(ahead))
				time.Sleep(2 * commitTimeout) // then followers know the last one, too
				if n := w.faultsOf("lb2"); n != 9 {
					t.Errorf("%d faults count at once, want 9", n)
				}
				time.Sleep(fsm.FaultWindow)
				if n := w.faultsOf("lb2"); n != 0 {
					t.Errorf("%d faults still count after ten minutes", n)
				}
				w.nodes["lb1"].failHAProxyCheck()
				w.awaitSettledOn("lb2", time.Second)
			})
		})
	}
}

// TestSimRefusalByAWrongClock: the member ranks last for an hour.
func TestSimRefusalByAWrongClock(t *testing.T) {
	testutil.VerySlow(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(_ *testing.T, w *world) {
				until := time.Now().Add(ahead + fsm.RefusedFor)
				w.enter(fsm.Command{Refusal: &fsm.Refusal{IP: testIP, Member: w.nodes["lb2"].member.ID, Until: until}})
				time.Sleep(fsm.RefusedFor - time.Minute)
				w.nodes["lb1"].failHAProxyCheck()
				w.awaitSettledOn("lb3", time.Second)
				w.wantNoWritesFor(50 * time.Second)
				w.awaitSettledOn("lb2", 20*time.Second)
			})
		})
	}
}

// TestARestartedLeader: of what was stored before it started, it knows only the time in the log. If that lies far
// ahead, it waits for nothing.
func TestARestartedLeader(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	restartAll := func(w *world) {
		for _, n := range w.nodes {
			n.killDaemon()
		}
		for _, n := range w.nodes {
			n.startDaemon()
		}
	}
	t.Run("right", func(t *testing.T) {
		withThreeNodes(t, func(t *testing.T, w *world) {
			w.drainBy(time.Now())
			w.storm(time.Now())
			w.awaitSettledOn("lb2", 10*time.Second)
			time.Sleep(5 * time.Minute)
			restartAll(w)
			w.awaitSettledOn("lb2", 10*time.Second)
			if n := w.faultsOf("lb2"); n != 9 {
				t.Errorf("%d faults count after five minutes, want 9", n)
			}
			w.wantNoWritesFor(drainTime - 6*time.Minute)
			w.awaitSettledOn("lb1", time.Minute)
		})
	})
	t.Run("ahead", func(t *testing.T) {
		withThreeNodes(t, func(t *testing.T, w *world) {
			w.drainBy(time.Now().Add(2 * time.Hour))
			w.storm(time.Now().Add(2 * time.Hour))
			w.awaitSettledOn("lb2", 10*time.Second)
			time.Sleep(2 * tickInterval) // a member that lacked entries would count from when it gets them
			restartAll(w)
			w.awaitSettledOn("lb1", 10*time.Second)
			if n := w.faultsOf("lb1"); n != 0 {
				t.Errorf("%d faults count that are hours ahead", n)
			}
		})
	})
}

// TestSimAMemberThatCatchesUp counts from when it gets the entries, whatever the clocks show.
func TestSimAMemberThatCatchesUp(t *testing.T) {
	testutil.VerySlow(t)
	for name, ahead := range clocks {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *world) {
				w.setIsolated("lb2", true)
				w.drainBy(time.Now().Add(ahead))
				w.awaitSettledOn("lb3", 5*time.Second)
				time.Sleep(2 * time.Minute)
				w.setIsolated("lb2", false)
				w.awaitSettledOn("lb2", 10*time.Second)
				w.wantNoWritesFor(drainTime - time.Minute)
				w.awaitSettledOn("lb1", time.Minute+time.Second)
			})
		})
	}
}
