package bridge

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// reportInterval is the longest time between two reports to the daemon.
	reportInterval = time.Second
	// proveInterval is the same just after the bridge was switched on, until it serves: the daemon waits for that.
	proveInterval = 20 * time.Millisecond
)

// report keeps the daemon informed about the bridge, so that the address stays while the bridge serves its clients. The
// daemon notices the end of the connection.
func (b *Bridge) report(ctx context.Context) error {
	daemon := api.NewLocal(b.cfg.Socket)
	for warned := false; ; {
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
		if clock.Sleep(ctx, retryPause) != nil {
			return nil
		}
	}
}

// sendStates sends the state after each change, and every reportInterval, until ctx ends.
func (b *Bridge) sendStates(ctx context.Context, states chan<- fsm.Bridge) {
	var proven time.Time // since when the bridge was on when it last served a client
	for {
		s, serving, pause := b.Status(), false, clock.UntilNext(reportInterval)
		switch s.Mode {
		case On:
			if serving = proven.Equal(s.Since) || b.serves(ctx); serving {
				proven = s.Since
			} else if time.Since(s.Since) < reportInterval {
				pause = proveInterval
			}
		case Off: // HAProxy serves again, and the daemon's checks need longer to find out
			serving = !proven.IsZero() && time.Since(s.Since) < b.recovery()
		case Impossible:
		}
		used := b.decision.Load().used(time.Now())
		select {
		case states <- fsm.Bridge{
			Ready: s.Ready && len(*b.clients.Load()) > 0, Serving: serving, Target: s.Target, Connections: s.Active,
			Times: used.times, Lasted: used.lasted, Faults: b.targets.faults(time.Now()),
		}:
		case <-ctx.Done():
			return
		}
		select {
		case <-b.switched:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// announce logs that the bridge is ready, as soon as another balancer can serve clients of each port.
func (b *Bridge) announce(ctx context.Context) error {
	for !b.targets.ready() {
		if clock.Sleep(ctx, retryPause) != nil {
			return nil
		}
	}
	b.log.Info("bridge ready", "clients", *b.clients.Load())
	return nil
}

// usage is how often the bridge was on since its process began, and how long in all.
type usage struct {
	times  int64
	lasted time.Duration
}

// then returns u after the mode was has lasted for some time, and is has begun.
func (u usage) then(was, is Mode, lasted time.Duration) usage {
	if was == On {
		u.lasted += lasted
	}
	if is == On {
		u.times++
	}
	return u
}

// used returns the usage until now.
func (d decision) used(now time.Time) usage { return d.usage.then(d.mode, Off, now.Sub(d.since)) }

// recovery returns how long the daemon's checks may need to notice that HAProxy serves again.
func (b *Bridge) recovery() time.Duration {
	longest := time.Duration(0)
	for _, c := range b.cfg.Checks {
		longest = max(longest, time.Duration(c.Rise)*c.Interval)
	}
	return longest + reportInterval
}

// serves reports whether a client of each port gets an answer through the bridge. The request comes from this machine's
// private address: the program lets one from the clients' address pass to HAProxy.
func (b *Bridge) serves(ctx context.Context) bool {
	if !b.targets.ready() {
		return false
	}
	p := prover{path: b.targets.prover.path, from: b.cfg.Node.Advertise.Addr()}
	answered := 0
	for _, a := range *b.clients.Load() {
		if a.Addr().Is6() != p.from.Is6() {
			continue // the ports are the same in both families
		}
		if understood, err := p.try(ctx, a, b.targets.clientDialect(a.Port())); err != nil || !understood {
			return false
		}
		answered++
	}
	return answered > 0
}
