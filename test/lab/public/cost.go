package public

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/test/lab"
)

const (
	costRounds    = 5
	costRoundTime = 12 * time.Second
)

// onSite starts a site without clients, and calls measure while it runs.
func (l *runner) onSite(ctx context.Context, network lab.Network, setup Setup, measure func(*site) error) error {
	return l.onSiteOf(ctx, network, setup, false, measure)
}

// onSiteOf is onSite for a site that runs buoy or keepalived.
func (l *runner) onSiteOf(
	ctx context.Context, network lab.Network, setup Setup, keepalived bool, measure func(*site) error,
) error {
	s, err := l.newSite(ctx, network, setup, keepalived)
	if err != nil {
		return err
	}
	defer s.close()
	err = s.startDaemons()
	if err == nil {
		err = measure(s)
	}
	if err := errors.Join(err, ctx.Err(), s.failure()); err != nil {
		return fmt.Errorf("%w%s", err, s.logs())
	}
	return nil
}

// measureHolder returns the median of the processor time that the holder's daemon and bridge use in a round.
func (s *site) measureHolder() time.Duration {
	var rounds []time.Duration
	for range costRounds {
		used := s.processorTime(s.lb(1))
		s.pause(costRoundTime)
		rounds = append(rounds, s.processorTime(s.lb(1))-used)
	}
	slices.Sort(rounds)
	return rounds[costRounds/2]
}

func percentOfCore(used time.Duration) float64 { return 100 * used.Seconds() / costRoundTime.Seconds() }

// processorTime returns how long a machine's daemon and bridge have run on a processor.
func (s *site) processorTime(b *lab.Balancer) time.Duration {
	if !b.Daemon.Running() || (s.Bridge && !b.Bridge.Running()) {
		s.check(fmt.Errorf("the daemon or the bridge of %s has ended", b.Name))
	}
	return b.ReadProcessorTime()
}
