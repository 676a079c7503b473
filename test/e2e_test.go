package test

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// formCluster starts all HAProxies and daemons, and forms the cluster with init and join. It is the usual first step of a story.
func formCluster(ctx context.Context, s *story) error {
	if err := s.w.Start(ctx); err != nil {
		return err
	}
	return s.w.Form(ctx)
}

// The actions on one node.
func killHAProxy(name string) func(context.Context, *story) error {
	return func(_ context.Context, s *story) error { s.w.Node(name).HAProxy.Kill(); return nil }
}

func startHAProxy(name string) func(context.Context, *story) error {
	return func(ctx context.Context, s *story) error { return s.w.Node(name).StartHAProxy(ctx) }
}

const outranks = "lb1 has the higher priority (150)"

// TestEndToEnd is the failover of the quick suite, with real daemons and real HAProxies: the address follows a healthy
// HAProxy, and is taken back from a stranger.
func TestEndToEnd(t *testing.T) {
	s := &story{T: t, w: newWorld(t, testutil.Buoy(t), []int{150, 100, 50}, true)}
	s.formWithLongTimers()

	s.stepWithMove("kill HAProxy on the holder", stepTimeout, killHAProxy("lb1"), expectedMove{"lb1", "lb2", "HAProxy was not running on lb1"})
	s.stepWithMove("start HAProxy again: preempting", stepTimeout, startHAProxy("lb1"), expectedMove{"lb2", "lb1", outranks})

	s.stepWithMove("steal the address", verifyTimeout, steal, expectedMove{"199", "lb1", "had been moved away"})
}

// formWithLongTimers forms the cluster for steps that need no timer of raft. On a very busy machine, even the timers of a
// WAN run out.
func (s *story) formWithLongTimers() {
	s.Helper()
	for _, n := range s.w.Nodes() {
		s.must(n.WriteConfig(sandbox.Settings{Priority: n.Settings.Priority, Timing: "{heartbeat: 2s}", Fall: patientFall}))
	}
	s.step("form a cluster with init and join", 2*stepTimeout, formCluster, "lb1")
}

// steal takes the address away behind buoy's back; one write brings it back.
func steal(ctx context.Context, s *story) error {
	before := len(s.w.Cloud.Writes(time.Time{}))
	if err := s.w.MoveAddressAway(); err != nil {
		return err
	}
	if _, err := sandboxtest.WaitHolder(ctx, s.w, "lb1"); err != nil {
		return err
	}
	if writes := len(s.w.Cloud.Writes(time.Time{})) - before; writes != 1 {
		return fmt.Errorf("%d writes, want 1", writes)
	}
	return nil
}

func killDaemon(name string) func(context.Context, *story) error {
	return func(_ context.Context, s *story) error { s.w.Node(name).KillDaemon(); return nil }
}

func startDaemon(name string) func(context.Context, *story) error {
	return func(ctx context.Context, s *story) error { return s.w.Node(name).StartDaemon(ctx) }
}

// TestE2EKilledDaemon: the address leaves a holder whose daemon does not return within restart_grace.
func TestE2EKilledDaemon(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	s := newStory(t, []int{150, 100, 50}, true)
	s.formWithLongTimers()

	s.stepWithMove("kill -9 the holder's daemon", stepTimeout, killDaemon("lb1"), expectedMove{"lb1", "lb2", "buoy was not running on lb1"})
	s.stepWithMove("start the daemon again: preempting", stepTimeout, startDaemon("lb1"), expectedMove{"lb2", "lb1", outranks})
}

// TestE2EFaults: the node of the highest priority that can hold the address does.
func TestE2EFaults(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	s := newStory(t, []int{150, 100, 50}, true)
	s.step("form a cluster with init and join", 2*stepTimeout, formCluster, "lb1")

	s.stepWithMove("stop the holder's daemon", stepTimeout, stopDaemonServed("lb1"), expectedMove{"lb1", "lb2", "shutting down"})
	s.stepWithMove("start the stopped daemon: preempting", stepTimeout, startDaemon("lb1"), expectedMove{"lb2", "lb1", outranks})

	s.stepWithMove("hang HAProxy on the holder", stepTimeout, func(_ context.Context, s *story) error {
		s.w.Node("lb1").HAProxy.Signal(syscall.SIGSTOP)
		return nil
	}, expectedMove{"lb1", "lb2", "HAProxy on lb1 hung"})
	s.stepWithMove("resume HAProxy", stepTimeout, func(_ context.Context, s *story) error {
		s.w.Node("lb1").HAProxy.Signal(syscall.SIGCONT)
		return nil
	}, expectedMove{"lb2", "lb1", outranks})

	s.step("revoke the holder's token: another member writes for it", verifyTimeout, func(ctx context.Context, s *story) error {
		s.w.Node("lb1").RevokeToken()
		if err := s.w.MoveAddressAway(); err != nil {
			return err
		}
		if _, err := sandboxtest.WaitHolder(ctx, s.w, "lb1"); err != nil {
			return err
		}
		return s.awaitLeader(ctx, "lb2")
	}, "lb1")
	s.step("restore the token: leadership follows the address", verifyTimeout, func(ctx context.Context, s *story) error {
		s.w.Node("lb1").RestoreToken()
		return s.awaitLeader(ctx, "lb1")
	}, "lb1")

	s.stepWithMove("add a fourth node of the highest priority", 2*stepTimeout, addNode(200), expectedMove{"lb1", "lb4", "lb4 has the higher priority (200)"})
	s.step("restart all daemons at once", 2*stepTimeout, restartAll, "lb4")
	s.wantVoters(4)
	s.step("lose the quorum and regain it", 2*stepTimeout, loseQuorum, "lb1")
}

// TestE2ENoPreempt: who has the address keeps it while its checks pass.
func TestE2ENoPreempt(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	s := newStory(t, []int{150, 100, 50}, false)
	s.step("form a cluster with init and join", 2*stepTimeout, formCluster, "lb1")

	s.step("kill HAProxy on the holder", stepTimeout, killHAProxy("lb1"), "lb2")
	s.stepWithoutPreemption("start HAProxy again", startHAProxy("lb1"), "lb1", "lb2")

	s.step("kill -9 the holder's daemon: the best of the others follows", stepTimeout, killDaemon("lb2"), "lb1")
	s.stepWithoutPreemption("start the daemon of lower priority", startDaemon("lb2"), "lb2", "lb1")

	s.step("stop the holder's daemon", stepTimeout, stopDaemonServed("lb1"), "lb2")
	s.stepWithoutPreemption("start the daemon of higher priority", startDaemon("lb1"), "lb1", "lb2")
}

// stopDaemonServed stops a daemon in good order while a client asks for pages: a
// planned switch, in which no request may fail.
func stopDaemonServed(name string) func(context.Context, *story) error {
	return func(ctx context.Context, s *story) error {
		served, cancel := context.WithCancel(ctx)
		traffic, done := s.w.NewClient(), make(chan struct{})
		go func() {
			defer close(done)
			traffic.Run(served)
		}()
		defer func() { cancel(); <-done }()
		if err := traffic.WaitServed(ctx); err != nil {
			return err
		}
		if err := s.w.Node(name).Daemon.Stop(ctx); err != nil {
			return err
		}
		if _, err := sandboxtest.WaitHolder(ctx, s.w, "lb2"); err != nil {
			return err
		}
		if err := traffic.WaitServed(ctx); err != nil {
			return err
		}
		if o := traffic.Reset(); o.Failed > 0 {
			return fmt.Errorf("%d of %d requests failed: %w", o.Failed, o.Requests, o.LastError)
		}
		return nil
	}
}

func addNode(priority int) func(context.Context, *story) error {
	return func(ctx context.Context, s *story) error {
		n, err := s.w.AddNode(priority)
		if err != nil {
			return err
		}
		if err := n.WriteConfig(sandbox.Settings{Priority: priority, Timing: "wan", Fall: patientFall}); err != nil { // as the others
			return err
		}
		if err := n.StartHAProxy(ctx); err != nil {
			return err
		}
		if err := n.StartDaemon(ctx); err != nil {
			return err
		}
		_, err = n.Buoy(ctx, "join", s.w.Node("lb2").Address) // a follower shows the way
		return err
	}
}

// restartAll is a power failure: all daemons end at once and come back.
func restartAll(ctx context.Context, s *story) error {
	for _, n := range s.w.Nodes() {
		n.KillDaemon()
	}
	for _, n := range s.w.Nodes() {
		if err := n.StartDaemon(ctx); err != nil {
			return err
		}
	}
	return nil
}

// loseQuorum leaves two of four: nobody may write, whatever happens. Then a third is back.
func loseQuorum(ctx context.Context, s *story) error {
	s.w.Node("lb4").KillDaemon()
	s.w.Node("lb1").KillDaemon()
	before := len(s.w.Cloud.Writes(time.Time{}))
	if err := s.w.MoveAddressAway(); err != nil {
		return err
	}
	err := sandboxtest.Poll(ctx, "lb2 to see that nobody leads", func(ctx context.Context) error {
		status, err := s.w.Node("lb2").Status(ctx)
		if err == nil && status.Raft.Leader != "" {
			err = fmt.Errorf("leader %s", status.Raft.Leader)
		}
		return err
	})
	if err != nil {
		return err
	}
	if after := len(s.w.Cloud.Writes(time.Time{})); after != before {
		return fmt.Errorf("%d writes without a quorum", after-before)
	}
	return s.w.Node("lb1").StartDaemon(ctx)
}
