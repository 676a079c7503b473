package test

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EStop asks daemons to end where that is hard: with a cloud that hangs, and without anybody to
// hand over to. Between, it looks for secrets in what they have let out.
func TestE2EStop(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := newStory(t, []int{150, 100, 50}, true)
	for _, n := range s.w.Nodes() {
		tempt(t, n)
	}
	lb1, lb2, lb3 := s.w.Node("lb1"), s.w.Node("lb2"), s.w.Node("lb3")
	ctx, cancel := context.WithTimeout(t.Context(), 4*stepTimeout)
	defer cancel()

	s.must(s.w.Start(ctx))
	s.stops(lb3, "not in a cluster")

	mend := s.w.Cloud.Inject(dotest.Fault{Effect: dotest.Hang})
	_, err := lb1.Buoy(ctx, "init")
	s.must(err)
	s.must(sandboxtest.WaitState(ctx, s.w, "lb1", view.StateClaiming))
	s.stops(lb1, "alone, and the cloud hangs")
	mend()

	s.must(s.w.Start(ctx))
	s.must(sandboxtest.WaitState(ctx, s.w, "lb1", view.StateMaster))
	for _, n := range []*sandbox.Node{lb2, lb3} {
		_, err := n.Buoy(ctx, "join", lb1.Address)
		s.must(err)
	}
	keepsItsSecrets(t, lb1)

	lb2.Daemon.Signal(syscall.SIGSTOP)
	s.stops(lb1, "the next in rank is frozen")
	s.stops(lb3, "it cannot lead: one is gone, one is frozen")
	lb2.Daemon.Signal(syscall.SIGCONT)
	s.stops(lb2, "the others are gone")
}

// stops asks n to end, which it must do by itself, and says how long that took. The race detector
// adds a second (its atexit_sleep_ms).
func (s *story) stops(n *sandbox.Node, state string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), stepTimeout)
	defer cancel()
	began := time.Now()
	s.must(n.Daemon.Stop(ctx))
	s.Logf("%s: %s ended after %v", state, n.Name, time.Since(began).Round(time.Millisecond))
	// raft's transport, which nobody waits for, may have a last word.
	if last := n.LogTail(3); !strings.Contains(last, `"stopped"`) {
		s.Error(fmt.Errorf("%s: %s did not end in good order: %s", state, n.Name, last))
	}
}
