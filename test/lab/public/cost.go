package public

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/lab"
)

const (
	costRounds    = 5
	costRoundTime = 12 * time.Second
	// openConnections is what the holder gets for the second measurement.
	openConnections = 10000
)

// CompareCost says how much processor time three daemons and bridges use at rest, beside those of the last release, and what open
// connections add at the holder.
func (l *runner) CompareCost(ctx context.Context) error {
	var ratios []float64
	for run := range costRounds {
		ratio, err := l.compareCostOnce(ctx, run%2 == 1)
		if err != nil {
			return err
		}
		ratios = append(ratios, ratio)
	}
	slices.Sort(ratios)
	l.say("%.2f times the last release (median of %d runs)", ratios[costRounds/2], costRounds)
	return l.compareCostOfConnections(ctx)
}

// compareCostOfConnections runs two sites side by side, of which one has many open connections. One after the other, they would
// differ by as much as the machine's speed does.
func (l *runner) compareCostOfConnections(ctx context.Context) error {
	return l.atRest(ctx, func(busy *site) error {
		return l.atRest(ctx, func(idle *site) error {
			idle.pause(2 * warmUp)
			for _, b := range idle.Balancers {
				l.say("%s: the daemon has %s of memory, the bridge %s", b.Name, proc.Of(b.Daemon.PID()).Status("VmRSS"), proc.Of(b.Bridge.PID()).Status("VmRSS"))
			}
			busy.openConnections()
			var ratios []float64
			for range costRounds {
				usedIdle, usedBusy := idle.processorTime(idle.lb(1)), busy.processorTime(busy.lb(1))
				idle.pause(costRoundTime)
				usedIdle, usedBusy = idle.processorTime(idle.lb(1))-usedIdle, busy.processorTime(busy.lb(1))-usedBusy
				l.say("a holder takes %.2f %% of a core; one with %d open connections %.2f %%", percentOfCore(usedIdle), openConnections, percentOfCore(usedBusy))
				ratios = append(ratios, float64(usedBusy)/float64(usedIdle))
			}
			slices.Sort(ratios)
			l.say("%.2f times as much with the connections (median of %d rounds)", ratios[costRounds/2], costRounds)
			return nil
		})
	})
}

// compareCostOnce runs two sites side by side, and returns the cost of this release divided by that of the last one. The site that
// has started first costs a few percent more, so the releases take turns in that.
func (l *runner) compareCostOnce(ctx context.Context, isOlderFirst bool) (ratio float64, err error) {
	older := *l
	older.binary = l.older
	first, second := l, &older
	if isOlderFirst {
		first, second = second, first
	}
	err = first.atRest(ctx, func(now *site) error {
		return second.atRest(ctx, func(before *site) error {
			if isOlderFirst {
				now, before = before, now
			}
			now.pause(2 * warmUp)
			usedNow, usedBefore := now.totalProcessorTime(), before.totalProcessorTime()
			now.pause(2 * costRoundTime)
			usedNow, usedBefore = (now.totalProcessorTime()-usedNow)/2, (before.totalProcessorTime()-usedBefore)/2
			l.say("%.2f %% of a core; the last release %.2f %%", percentOfCore(usedNow), percentOfCore(usedBefore))
			ratio = float64(usedNow) / float64(usedBefore)
			return nil
		})
	})
	return ratio, err
}

// atRest starts a site with bridges and without clients, and calls measure while it runs.
func (l *runner) atRest(ctx context.Context, measure func(*site) error) error {
	return l.onSite(ctx, lab.DigitalOcean, Setup{Bridge: true, MaxConnections: openConnections + 100, Rules: "option http-server-close"}, measure)
}

// onSite starts a site without clients, and calls measure while it runs.
func (l *runner) onSite(ctx context.Context, network lab.Network, setup Setup, measure func(*site) error) error {
	s, err := l.newSite(ctx, network, setup, false)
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

// openConnections opens connections that have had one answer, and stay.
func (s *site) openConnections() {
	for range openConnections {
		conn, err := s.dial(startBound)
		if err != nil {
			s.check(err)
			return
		}
		s.OnClose(func() { _ = conn.Close() })
		if q := lab.RequestAgain(s.ctx, conn, startBound); !q.OK {
			s.check(errors.New(q.Error))
			return
		}
	}
}

func percentOfCore(used time.Duration) float64 { return 100 * used.Seconds() / costRoundTime.Seconds() }

// totalProcessorTime returns how long the site's daemons and bridges have run on a processor.
func (s *site) totalProcessorTime() (sum time.Duration) {
	for _, b := range s.Balancers {
		sum += s.processorTime(b)
	}
	return sum
}

// processorTime returns how long a machine's daemon and bridge have run on a processor.
func (s *site) processorTime(b *lab.Balancer) time.Duration {
	if !b.Daemon.Running() || (s.Bridge && !b.Bridge.Running()) {
		s.check(fmt.Errorf("the daemon or the bridge of %s has ended", b.Name))
	}
	return b.ReadProcessorTime()
}
