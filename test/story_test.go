package test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// How long a step may take. The bounds catch what never happens, also on a busy machine with
// the race detector; the figures say how fast it does.
const (
	stepTimeout = 2 * time.Minute
	// verifyTimeout is for faults that only the steady look at the cloud can find: two
	// looks in a row, and the self-test that lets a node back in.
	verifyTimeout = stepTimeout + 4*sandbox.VerifyInterval
	// assignLatency is how long the cloud takes to move the address.
	assignLatency = 100 * time.Millisecond
	// patientFall is how many checks of HAProxy must fail in a row. With the default, a busy machine that does not run HAProxy or the
	// daemon for a second moves the address in the middle of a story.
	patientFall = 16
)

// story is an end-to-end test that runs as a sequence of steps on one cluster of real daemons, real HAProxies and a fake cloud.
// Each step starts from the state that the previous step left.
type story struct {
	*testing.T
	w *sandbox.Cluster
}

// newStory returns a story with one node for each priority. No process is running yet. The daemons are built with the race
// detector.
func newStory(t *testing.T, priorities []int, preempt bool) *story {
	t.Helper()
	return &story{T: t, w: newWorld(t, testutil.RaceBuoy(t), priorities, preempt)}
}

// newWorld returns a sandbox with one configured node for each priority, whose daemons will run binary. No process is running
// yet. If the test fails, the end of each daemon's log is printed.
func newWorld(t *testing.T, binary string, priorities []int, preempt bool) *sandbox.Cluster {
	t.Helper()
	w, err := sandbox.New(t.Context(), sandbox.Options{
		Binary: binary, Priorities: priorities, AssignLatency: assignLatency, Log: "level: debug, format: json",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range w.Nodes() {
				t.Logf("the end of the log of %s:\n%s", n.Name, n.LogTail(60))
			}
		}
	})
	for _, n := range w.Nodes() {
		// With the timers of a LAN, a busy machine elects leaders without a fault.
		settings := sandbox.Settings{Priority: n.Settings.Priority, NoPreempt: !preempt, Timing: "wan", Fall: patientFall}
		if err := n.WriteConfig(settings); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// must ends the test if err is not nil.
func (s *story) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// step runs do as a subtest, and waits until the cloud routes the address to holder and that node reports MASTER. It then
// verifies all writes to the cloud with checkWritesAndLogs. If the step fails or exceeds timeout, the whole story ends.
func (s *story) step(name string, timeout time.Duration, do func(ctx context.Context, s *story) error, holder string) {
	s.Helper()
	ok := s.Run(name, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		began := time.Now()
		if err := do(ctx, s); err != nil {
			t.Fatal(err)
		}
		if _, err := sandboxtest.WaitHolder(ctx, s.w, holder); err != nil {
			t.Fatal(err)
		}
		if err := sandboxtest.WaitState(ctx, s.w, holder, view.StateMaster); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s is master after %v", holder, time.Since(began).Round(time.Millisecond))
		checkWritesAndLogs(t, s.w)
	})
	if !ok {
		s.Fatalf("%s failed: what would follow means nothing", name)
	}
}

// expectedMove describes the move that the status must report after a step. reason is a substring of the explanation that
// operators read.
type expectedMove struct{ from, to, reason string }

// stepWithMove runs a step in which do must cause a move, and waits until the new holder's status reports that move as described
// in want.
func (s *story) stepWithMove(name string, timeout time.Duration, do func(context.Context, *story) error, want expectedMove) {
	s.Helper()
	s.step(name, timeout, func(ctx context.Context, s *story) error {
		began := time.Now()
		if err := do(ctx, s); err != nil {
			return err
		}
		return sandboxtest.Poll(ctx, "the move to be on record", func(ctx context.Context) error {
			status, err := s.w.Node(want.to).Status(ctx)
			if err != nil {
				return err
			}
			if status.LastTransition == nil || status.LastTransition.At.Before(began) {
				return errors.New("none yet")
			}
			return want.matches(*status.LastTransition)
		})
	}, want.to)
}

// matches says what is wrong with the record of a move.
func (m expectedMove) matches(got view.Transition) error {
	stages := got.StagesMS
	switch {
	case got.From != m.from || got.To != m.to || !strings.Contains(got.Reason, m.reason):
		return fmt.Errorf("%s to %s because %q, want %s to %s because %q", got.From, got.To, got.Reason, m.from, m.to, m.reason)
	case min(stages.Detect, stages.Elect, stages.Claim, stages.Confirm) < 0 || stages.Total < assignLatency.Seconds()*1e3:
		return fmt.Errorf("stages that cannot be, as the cloud takes %v: %+v", assignLatency, stages)
	}
	return nil
}

// awaitLeader waits until the named member reports that it is the Raft leader.
func (s *story) awaitLeader(ctx context.Context, name string) error {
	return sandboxtest.Poll(ctx, name+" to lead", func(ctx context.Context) error {
		status, err := s.w.Node(name).Status(ctx)
		if err == nil && status.Raft.Leader != name {
			err = fmt.Errorf("leader %q", status.Raft.Leader)
		}
		return err
	})
}

// wantVoters fails the test unless every node's status shows want members and want voters.
func (s *story) wantVoters(want int) {
	for _, n := range s.w.Nodes() {
		status, err := n.Status(s.Context())
		if err != nil {
			s.Error(err)
		} else if status.Raft.Voters != want || len(status.Members) != want {
			s.Errorf("%s counts %d voters and %d members, want %d", n.Name, status.Raft.Voters, len(status.Members), want)
		}
	}
}

// stepWithoutPreemption runs a step in which do makes standby eligible again, and the address must stay on holder. No write may
// reach the cloud until holder has seen standby as eligible and has verified the address twice more.
func (s *story) stepWithoutPreemption(name string, do func(context.Context, *story) error, standby, holder string) {
	s.step(name+": not preempting", verifyTimeout, func(ctx context.Context, s *story) error {
		if err := do(ctx, s); err != nil {
			return err
		}
		before := len(s.w.Cloud.Writes(time.Time{}))
		if err := s.awaitVerifications(ctx, standby, holder, 2); err != nil {
			return err
		}
		if after := len(s.w.Cloud.Writes(time.Time{})); after != before {
			return fmt.Errorf("%d writes though %s may not preempt", after-before, standby)
		}
		return nil
	}, holder)
}

// awaitVerifications waits until holder has verified the address with the cloud count more times while its status showed standby
// as eligible.
func (s *story) awaitVerifications(ctx context.Context, standby, holder string, count int) error {
	var last time.Time
	seen := -1
	return sandboxtest.Poll(ctx, holder+" to look again", func(ctx context.Context) error {
		status, err := s.w.Node(holder).Status(ctx)
		if err != nil {
			return err
		}
		if m, _ := status.Member(standby); !m.Eligible {
			return fmt.Errorf("%s is not eligible: %s", standby, m.Reason)
		}
		if at := status.Addresses[0].VerifiedAt; at != nil && at.After(last) {
			last = *at
			seen++
		}
		if seen < count {
			return fmt.Errorf("%d looks", max(seen, 0))
		}
		return nil
	})
}
