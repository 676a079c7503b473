package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// standbyPollInterval is the time between two attempts of a drain or a leave that waits for a standby.
const standbyPollInterval = 100 * time.Millisecond

// retryUntilStandbyServes calls attempt again as long as it is refused because no standby would serve. It returns the last
// refusal after view.StandbyRecoveryTimeout, or when ctx ends.
func retryUntilStandbyServes(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; {
		err := attempt()
		refusal, isRefused := errors.AsType[*fsm.RefusedError](err)
		mayPass := isRefused && refusal.Kind == fsm.RefusedStandbysFail
		if !mayPass || time.Since(began) >= view.StandbyRecoveryTimeout || clock.Sleep(ctx, standbyPollInterval) != nil {
			return err
		}
	}
}

// checkMayLeave returns a refusal if this node serves clients that its successor would fail. It first waits for the standbys to
// recover, and tells progress about that.
func (n *Node) checkMayLeave(ctx context.Context, progress func(string)) error {
	announceWait := sync.OnceFunc(func() { progress("waiting for a standby to recover") })
	return retryUntilStandbyServes(ctx, func() error {
		s := n.Status()
		ip := s.FindObstacle(s.Self)
		if ip.Succession.Obstacle != placement.ObstacleFailing {
			return nil
		}
		announceWait()
		fact := s.Self + " cannot leave, and nothing was changed: " + ip.DescribeFailingStandbys()
		return fsm.Refuse(fsm.RefusedStandbysFail, "", fact, ip.AdviseOnFailingStandbys())
	})
}
