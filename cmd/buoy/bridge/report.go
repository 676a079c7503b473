package bridge

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// reportInterval is the longest time between two reports to the daemon.
	reportInterval = time.Second
	// quickReportInterval replaces reportInterval just after the bridge was switched on, until the bridge serves. The
	// daemon waits for that report.
	quickReportInterval = 20 * time.Millisecond
)

// reportToDaemon keeps the daemon informed about the bridge, so that the address stays while the bridge serves its clients.
// The daemon notices the end of the connection.
func (b *Bridge) reportToDaemon(ctx context.Context) error {
	daemon := api.NewLocal(b.cfg.Socket)
	warned := false
	for {
		connected, cancel := context.WithCancel(ctx)
		states, done := make(chan fsm.Bridge), make(chan struct{})
		go func() {
			defer close(done)
			b.sendStates(connected, states)
		}()
		err := daemon.Bridge(connected, states)
		cancel()
		<-done
		if errors.Is(err, fs.ErrPermission) && !warned {
			warned = true
			b.log.Warn("cannot ask the daemon for other balancers: buoy.service needs Group=buoy", "error", err)
		}
		if clock.Sleep(ctx, retryDelay) != nil {
			return nil
		}
	}
}

// sendStates sends the state after each change, and every reportInterval, until ctx ends.
func (b *Bridge) sendStates(ctx context.Context, states chan<- fsm.Bridge) {
	var proven time.Time // the start of the last period in mode On in which a probe got through the bridge
	for {
		s := b.Status()
		serving := false
		delay := clock.UntilNext(reportInterval)
		switch s.Mode {
		case On:
			serving = proven.Equal(s.Since) || b.probeThroughBridge(ctx)
			if serving {
				proven = s.Since
			} else if time.Since(s.Since) < reportInterval {
				delay = quickReportInterval
			}
		case Off: // HAProxy serves again, and the daemon's checks need longer to find out
			serving = !proven.IsZero() && time.Since(s.Since) < b.maxRecoveryTime()
		case Impossible:
			// Without a target, the bridge serves no client.
		}
		used := b.decision.Load().usageAt(time.Now())
		select {
		case states <- fsm.Bridge{
			Ready: s.Ready && len(*b.clientAddrs.Load()) > 0, Serving: serving, Target: s.Target, Connections: s.Active,
			Times: used.times, Lasted: used.lasted, Faults: b.targets.findFaults(time.Now(), b.unlistedPorts()...),
		}:
		case <-ctx.Done():
			return
		}
		select {
		case <-b.switched:
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
	}
}

// logWhenReady logs that the bridge is ready, as soon as another balancer can serve clients of each port.
func (b *Bridge) logWhenReady(ctx context.Context) error {
	for !b.targets.isReady() {
		if clock.Sleep(ctx, retryDelay) != nil {
			return nil
		}
	}
	b.log.Info("bridge ready", "clients", *b.clientAddrs.Load())
	return nil
}

// usage is how often the bridge was on since its process began, and how long in all.
type usage struct {
	times  int64
	lasted time.Duration
}

// afterSwitch returns u after a switch of the mode. lasted is how long the previous mode was in effect.
func (u usage) afterSwitch(from, to Mode, lasted time.Duration) usage {
	if from == On {
		u.lasted += lasted
	}
	if to == On {
		u.times++
	}
	return u
}

// usageAt returns the usage up to now, including the current mode.
func (d decision) usageAt(now time.Time) usage {
	return d.usage.afterSwitch(d.mode, Off, now.Sub(d.since))
}

// maxRecoveryTime returns how long the daemon's checks may need to notice that HAProxy serves again.
func (b *Bridge) maxRecoveryTime() time.Duration {
	longest := time.Duration(0)
	for _, c := range b.cfg.Checks {
		longest = max(longest, time.Duration(c.Rise)*c.Interval)
	}
	return longest + reportInterval
}

// probeThroughBridge reports whether a client of each port gets an answer through the bridge. The program passes a
// request from a floating IP's local address to HAProxy. So the probe comes from this machine's private address, or from the
// loopback address if clients arrive at the private address.
func (b *Bridge) probeThroughBridge(ctx context.Context) bool {
	if !b.targets.isReady() {
		return false
	}
	private := b.cfg.Node.Advertise.Addr()
	answered := 0
	for _, a := range *b.clientAddrs.Load() {
		if a.Addr().Is6() != private.Is6() {
			continue // the ports are the same in both families
		}
		p := prober{path: b.targets.prober.path, from: private}
		if a.Addr() == private {
			p.from = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		}
		if understood, err := p.tryDialect(ctx, a, b.targets.clientDialect(a.Port())); err != nil || !understood {
			return false
		}
		answered++
	}
	return answered > 0
}
