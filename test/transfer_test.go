package test

import (
	"context"
	"fmt"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2ETransferMeetsAHandover: after each move the leader hands over to the new holder. A transfer that meets this change of
// leader succeeds like any other.
func TestE2ETransferMeetsAHandover(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	s := newStory(t, []int{100, 100, 100}, true)
	s.formWithLongTimers()
	for _, target := range []string{"lb2", "lb1", "lb2", "lb1", "lb2", "lb1"} {
		s.step("transfer to "+target+" until it leads", stepTimeout, func(ctx context.Context, s *story) error {
			return transferUntilItLeads(ctx, api.NewLocal(s.w.Node("lb3").Socket()), target)
		}, target)
	}
}

// transferUntilItLeads asks a daemon for the same transfer without a break, until that daemon knows target as its leader.
func transferUntilItLeads(ctx context.Context, daemon *api.Local, target string) error {
	for n := 1; ; n++ {
		if _, err := daemon.Do(ctx, fsm.Request{Kind: fsm.RequestTransfer, Target: target}); err != nil {
			return fmt.Errorf("transfer %d: %w", n, err)
		}
		if leader, err := daemon.Leader(ctx); err == nil && leader.ID == target {
			return nil
		}
	}
}
