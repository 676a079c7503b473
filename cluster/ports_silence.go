package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// portSilence tracks whether the clients' ports of a holder without a daemon still accept connections. A restart's
// grace period ends by itself, so only a refusal ends it early. The wait for a standby has no such end, and needs
// answers.
type portSilence struct {
	mostAccepted int64     // the most ports that have accepted one probe; a firewall may block the others
	since        time.Time // since when fewer ports accept, or none; zero otherwise
	hasLasted    bool      // at the last probe, that had lasted longer than a restart of the balancer
}

// noteResult records how many ports have accepted the probe that lasted from began until now.
func (s *portSilence) noteResult(accepted int64, began, now time.Time) {
	s.mostAccepted = max(s.mostAccepted, accepted)
	isSilent := accepted == 0 || accepted < s.mostAccepted
	s.since = trackSince(s.since, isSilent, began)
	s.hasLasted = isSilent && now.Sub(s.since) >= fsm.ReturnTime
}

// connectFunc is the type of Config.Connect.
type connectFunc = func(ctx context.Context, address string) error

// countAccepted returns a function that calls connect, and counts its successes in accepted.
func countAccepted(connect connectFunc, accepted *atomic.Int64) connectFunc {
	return func(ctx context.Context, address string) error {
		err := connect(ctx, address)
		if err == nil {
			accepted.Add(1)
		}
		return err
	}
}
