// Package sandboxtest lets tests wait for a state of a sandbox.
package sandboxtest

import (
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// longestPause limits the time that Poll adds between two checks.
const longestPause = 200 * time.Millisecond

// Poll is sandbox.Poll, but checks less often the longer it has waited. A daemon with the race detector would otherwise spend more
// time on its status than on all its work.
func Poll(ctx context.Context, what string, check func(context.Context) error) error {
	began := time.Now()
	return sandbox.Poll(ctx, what, func(ctx context.Context) error {
		err := check(ctx)
		if err != nil {
			_ = clock.Sleep(ctx, min(time.Since(began)/5, longestPause)) // sandbox.Poll reports the end of ctx.
		}
		return err
	})
}

// WaitHolder waits until the named node holds the address according to the cloud, and returns since when.
func WaitHolder(ctx context.Context, c *sandbox.Cluster, name string) (time.Time, error) {
	at, err := c.Cloud.WaitHolder(ctx, sandbox.Address, c.Node(name).Droplet)
	if err != nil {
		return at, fmt.Errorf("the address is not on %s but on %q: %w", name, c.Holder(), err)
	}
	return at, nil
}

// WaitState waits until the named node reports that it is in the given state.
func WaitState(ctx context.Context, c *sandbox.Cluster, name string, state view.MemberState) error {
	n := c.Node(name)
	return Poll(ctx, name+" to be "+string(state), func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err != nil {
			return err
		}
		if m, _ := s.Member(name); m.State != state {
			return fmt.Errorf("%s %s %s", name, m.State, m.Reason)
		}
		return nil
	})
}
