package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestPauseLeavesTheAddress: it stays where another client has moved it, and the status says where that is. Resume
// moves it back at once.
func TestPauseLeavesTheAddress(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodesInCustomWorld(t, enableHints, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		w.pauseMoves()
		began := lb1.Status().Paused
		if began == nil || began.By != "lb3" || time.Since(began.Since) > time.Second {
			t.Fatalf("the mark: %+v", began)
		}
		w.wantNoWritesFor(time.Minute)
		s := lb1.Status()
		if a := s.Addresses[0]; a.State != view.AddressPaused || a.Holder != "lb1" || s.Members[0].State != view.StateMaster {
			t.Errorf("paused with the address here: %s, %+v; want MASTER", s.Members[0].State, a)
		}
		w.cloud.moveByHand("lb2")
		w.wantNoWritesFor(2 * time.Minute)
		for name, n := range w.nodes {
			a := n.Status().Addresses[0]
			if a.State != view.AddressPaused || (name == "lb1" && (a.Holder != "lb2" || time.Since(*a.VerifiedAt) > 36*time.Second)) {
				t.Errorf("%s sees %+v", name, a)
			}
		}
		if m := lb1.statusOf("lb1"); m.State == view.StateMaster {
			t.Error("lb1 says that it holds what lb2 has")
		}
		w.pauseMoves() // again
		if again := lb1.Status().Paused; *again != *began {
			t.Errorf("the second pause changed the mark to %+v", again)
		}
		w.resumeMoves()
		w.awaitSettledOn("lb1", 50*time.Millisecond)
		w.resumeMoves() // again
		time.Sleep(time.Second)
		if last := lb1.Status().LastMove(); last.Reason != "the address had been moved away" {
			t.Errorf("%+v", last)
		}
		w.wantNoWritesFor(time.Minute)
		w.cloud.checkWrites(t)
	})
}

// TestPauseReasons: a move that waited for the end of a pause is recorded with its own reason.
func TestPauseReasons(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.nodes["lb1"].failHAProxyCheck()
		time.Sleep(time.Minute)
		w.resumeMoves()
		w.awaitSettledOn("lb2", 50*time.Millisecond)
		time.Sleep(time.Second)
		last := w.nodes["lb2"].Status().LastMove()
		if last.Reason != "the check haproxy failed on lb1" {
			t.Errorf("%+v", last)
		}
	})
}

// TestPauseBeforeTheRequest: a repair has begun when the pause is committed. It must not reach the cloud any more.
func TestPauseBeforeTheRequest(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		lb1 := w.nodes["lb1"]
		order := fsm.Order{IP: testIP, To: lb1.member.ID, Code: fsm.MoveDrift}
		var fence assigner.Fence
		w.must(lb1.callOnLoop(context.Background(), func(l *loop) error {
			fence = (&claimFence{node: l.Node, lead: l.lead, order: order, logsOrder: true}).takeTicket
			return nil
		}))
		w.pauseMoves()
		if _, done, err := fence(context.Background(), "102"); err == nil {
			done(nil)
			t.Error("the leader may write to the cloud during a pause")
		}
		w.resumeMoves()
		_, done, err := fence(context.Background(), "102")
		w.must(err)
		done(nil)
	})
}

func TestPauseIsTheLeaders(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *world) {
		var elsewhere *fsm.NotLeaderError
		n := w.nodes["lb2"].Node
		for _, err := range []error{n.Pause(context.Background(), "lb2"), n.Resume(context.Background())} {
			if !errors.As(err, &elsewhere) || elsewhere.Name != "lb1" {
				t.Errorf("%v, want to be sent to lb1", err)
			}
		}
		if n.Status().Paused != nil {
			t.Error("paused all the same")
		}
	})
}

// TestBeginPaused: a cluster that begins with a pause never writes, even if the address is elsewhere.
func TestBeginPaused(t *testing.T) {
	withEmptyWorld(t, func(t *testing.T, w *world) {
		lb1 := w.addNode("lb1", 100, nil)
		w.addNode("lb2", 90, nil)
		lb1.Members.FirstPause.Store(&fsm.Pause{By: "lb1"})
		w.cloud.moveByHand("lb2")
		w.formCluster("lb1")
		w.wantNoWritesFor(time.Minute)
		if writes := w.cloud.writes(); len(writes) != 0 || lb1.Status().Paused == nil {
			t.Errorf("writes to the cloud %+v, paused: %+v", writes, lb1.Status().Paused)
		}
		w.resumeMoves()
		w.awaitSettledOn("lb1", 50*time.Millisecond)
	})
}

// TestPauseInMidClaim: the claim is cancelled before the operator gets an answer.
func TestPauseInMidClaim(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		time.Sleep(2 * time.Minute)
		w.cloud.setLatency(4 * time.Second)
		w.cloud.moveByHand("elsewhere")
		before, writes := w.cloud.countWriteAttempts(), len(w.cloud.writes())
		for end := time.Now().Add(time.Minute); w.cloud.countWriteAttempts() == before && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		began := time.Now()
		w.pauseMoves()
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		if busy := w.cloud.countWriteAttempts() > before; !busy || len(w.cloud.writes()) != writes {
			t.Fatal("the claim was not in flight")
		}
		w.wantNoWritesFor(time.Minute)
		w.cloud.setLatency(0)
		w.resumeMoves()
		w.awaitSettledOn("lb1", 50*time.Millisecond)
		w.cloud.checkWrites(t)
	})
}

// TestPauseWithACloudThatCannotTell: there is nothing to check, and the status shows no error.
func TestPauseWithACloudThatCannotTell(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.nodes["lb1"].failHAProxyCheck()
		w.cloud.failAddress(testIP, errors.ErrUnsupported)
		time.Sleep(time.Minute)
		looks := w.cloud.countHolderQueries()
		w.wantNoWritesFor(2 * time.Minute)
		s := w.leader().Status()
		a := s.Addresses[0]
		if a.State != view.AddressPaused || s.OfAddress(a.IP).Error != "" || s.Members[1].State == view.StateMaster {
			t.Errorf("%s, %+v", s.Members[1].State, a)
		}
		if n := w.cloud.countHolderQueries() - looks; n > 26 {
			t.Errorf("%d looks in ten minutes", n)
		}
		w.cloud.failAddress(testIP, nil)
		w.resumeMoves()
		w.awaitSettledOn("lb2", 50*time.Millisecond)
	})
}

// TestPauseWithACloudThatFails: the status shows the address as unverified.
func TestPauseWithACloudThatFails(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.wantNoWritesFor(time.Minute)
		w.cloud.failRequestsFrom("lb1", errShared)
		time.Sleep(time.Minute)
		s := w.nodes["lb1"].Status()
		if a := s.Addresses[0]; a.State != view.AddressUnverified || s.OfAddress(a.IP).Error == "" {
			t.Errorf("%s, %+v", s.Members[0].State, a)
		}
	})
}

// TestPauseOutlivesLeadersAndRestarts: the best member becomes leader, and the address stays, even at a node that is
// down.
func TestPauseOutlivesLeadersAndRestarts(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.pauseMoves()
		w.nodes["lb1"].killDaemon()
		w.await(func() bool { l := w.leader(); return l != nil && l.name == "lb2" })
		w.wantNoWritesFor(time.Minute)
		if s := w.nodes["lb2"].Status(); s.Addresses[0].Holder != "lb1" || s.Paused == nil {
			t.Errorf("lb2 sees %+v", s.Addresses[0])
		}
		for _, name := range []string{"lb2", "lb3"} {
			w.nodes[name].killDaemon()
		}
		for _, name := range []string{"lb2", "lb3"} {
			w.nodes[name].startDaemon()
		}
		w.await(func() bool { l := w.leader(); return l != nil && l.name == "lb2" })
		w.wantNoWritesFor(time.Minute)
		if h := w.cloud.holder(); h != "lb1" {
			t.Fatalf("%s holds the address, want lb1", h)
		}
		w.resumeMoves()
		w.awaitSettledOn("lb2", 50*time.Millisecond)
		time.Sleep(time.Second)
		if last := w.nodes["lb3"].Status().LastMove(); last.From != "lb1" || last.To != "lb2" {
			t.Errorf("%+v", last)
		}
		w.cloud.checkWrites(t)
	})
}
