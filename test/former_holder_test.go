package test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EFormerHolderKnowsOfTheMove reads the status of the holder without a pause, until the next holder leads. During that election,
// the metadata service still shows the address at the former holder.
func TestE2EFormerHolderKnowsOfTheMove(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	s := &story{T: t, w: newWorld(t, testutil.Buoy(t), []int{150, 100, 50}, true)}
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	former := s.w.Node("lb1")
	time.Sleep(1100 * time.Millisecond) // The daemon reads the metadata once a second, and nothing shows that it has.
	s.w.Cloud.SetMetadataLag(dotest.Fixed(time.Minute))
	former.HAProxy.Kill()

	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	errs := make(chan error)
	const readers = 4 // The election takes only milliseconds.
	for range readers {
		go func() { errs <- watchMove(ctx, former, "lb2") }()
	}
	for range readers {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
}

// watchMove reads the status of former until next leads. It returns an error if a status takes the move to next back.
func watchMove(ctx context.Context, former *sandbox.Node, next string) error {
	for {
		status, err := former.Status(ctx)
		if err != nil || status.Raft.Leader == next {
			return err
		}
		isElecting, a := status.Raft.Leader == "", status.Addresses[0]
		if isElecting && status.LastTransition.To == next && a.Holder == former.Name && a.Since == nil {
			return fmt.Errorf("after the move to %s, %s says that it has the address: %+v", next, former.Name, a)
		}
	}
}
