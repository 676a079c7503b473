package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/clock"
)

// Faults are all that the lab knows, in the order in which `buoy-lab run` goes through them.
func Faults() []Fault {
	return slices.Concat(
		haproxyFaults(),
		daemonFaults(),
		plannedFaults(),
		pausedFaults(),
		networkFaults(),
		roughFaults(),
		machineFaults(),
		blockedFaults(),
		cloudFaults(),
		membershipFaults(),
		growthFaults(),
	)
}

// FindFault returns the fault with that key.
func FindFault(key string) (Fault, error) {
	for _, f := range Faults() {
		if f.Key == key {
			return f, nil
		}
	}
	return Fault{}, usagef("no fault %q; buoy-lab list shows them", key)
}

func haproxyFaults() []Fault {
	startHAProxy := func(ctx context.Context, s *Scene) error { return s.Victim.StartHAProxy(ctx) }
	return []Fault{
		{
			Key: "haproxy-killed", Title: "HAProxy killed (-9)", Moves: true,
			Begin: func(_ context.Context, s *Scene) error { s.Victim.KillHAProxy(); return nil },
			End:   startHAProxy,
		},
		{
			Key: "haproxy-hung", Title: "HAProxy hung (SIGSTOP)", Moves: true, NeedsMonitor: true,
			Begin: func(_ context.Context, s *Scene) error { s.Victim.HangHAProxy(); return nil },
			End:   func(_ context.Context, s *Scene) error { s.Victim.ResumeHAProxy(); return nil },
		},
		{
			Key: "haproxy-stopped", Title: "HAProxy stopped cleanly", Moves: true,
			Begin: func(ctx context.Context, s *Scene) error { return s.Victim.StopHAProxy(ctx) },
			End:   startHAProxy,
		},
		{
			Key: "haproxy-reloaded", Title: "HAProxy reloaded, 10 times", Hold: 3 * time.Second,
			Begin: func(ctx context.Context, s *Scene) error {
				s.Note("HAProxy of "+s.Victim.Name+" reloaded", Cause{})
				for range 10 {
					s.Victim.ReloadHAProxy()
					if err := pause(ctx, 250*time.Millisecond); err != nil {
						return err
					}
				}
				return nil
			},
		},
		{Key: "haproxy-paused", Title: "HAProxy paused for 0.2 s, 10 times", Stays: true, Begin: pauseHAProxy},
		{
			Key: "haproxy-reload-failed", Title: "HAProxy reloaded with a broken configuration", Hold: 3 * time.Second,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("a reload of HAProxy of "+s.Victim.Name+" fails", Cause{})
				s.onEnd(func() {
					_ = s.Victim.writeHAProxyConfig() // as it was
					s.Victim.ReloadHAProxy()
				})
				if err := s.Victim.breakHAProxyConfig(); err != nil {
					return err
				}
				s.Victim.ReloadHAProxy()
				return nil
			},
		},
		{
			Key: "haproxy-full", Title: "HAProxy at its maxconn", Hold: brief,
			Note: "Clients without a connection are not served. They would fill any other balancer, too.",
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("HAProxy of "+s.Victim.Name+" full", Cause{Rough: true})
				return s.hold("tcp", net.JoinHostPort(FloatingIP.String(), "80"), haproxyMaxconn+100, "HAProxy has room")
			},
		},
		{
			Key: "stats-busy", Title: "all 10 sessions of HAProxy's stats socket taken", Hold: brief,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("stats socket of "+s.Victim.Name+" busy", Cause{Rough: true})
				return s.hold("unix", s.Victim.haproxySocket(), 10, "stats socket has room")
			},
		},
	}
}

// pauseHAProxy freezes the holder's HAProxy ten times for 0.2 s, at random moments between two checks.
func pauseHAProxy(ctx context.Context, s *Scene) error {
	const length = 200 * time.Millisecond
	s.Note("HAProxy of "+s.Victim.Name+" pauses", Cause{Rough: true})
	s.onEnd(func() { s.EndRough("HAProxy no longer pauses", Cause{}) })
	for range 10 {
		s.Victim.SignalHAProxy(syscall.SIGSTOP)
		err := pause(ctx, length)
		s.Victim.SignalHAProxy(syscall.SIGCONT)
		if err := errors.Join(err, pause(ctx, length+time.Duration(s.chance.Int64N(int64(length))))); err != nil {
			return err
		}
	}
	return nil
}

// brief is longer than any system's checks take to see what is wrong, and shorter than
// HAProxy leaves a connection idle, so that all stay taken meanwhile.
const brief = 4 * time.Second

// hold has the client's host keep connections open for as long as the fault lasts.
func (s *Scene) hold(network, address string, connections int, afterwards string) error {
	p, err := s.start(s.Internet, inheritNice(0), os.Stderr, nil, s.opts.Self, "hold", network, address, fmt.Sprint(connections))
	if err != nil {
		return err
	}
	s.onEnd(func() {
		p.Kill()
		s.EndRough(afterwards, Cause{})
	})
	return nil
}

func daemonFaults() []Fault {
	startDaemon := func(ctx context.Context, s *Scene) error { return s.Victim.StartDaemon(ctx) }
	const serves = "HAProxy there keeps serving, so no client notices."
	return []Fault{
		{
			Key: "daemon-killed", Title: "daemon killed (-9), and started again after 3 s", Note: serves, Stays: true, Hold: 3 * time.Second,
			Begin: func(_ context.Context, s *Scene) error { s.Victim.KillDaemon(); return nil },
			End:   startDaemon,
		},
		{
			Key: "daemon-lost", Title: "daemon killed (-9) for good", Note: serves, Moves: true,
			Begin: func(_ context.Context, s *Scene) error { s.Victim.KillDaemon(); return nil },
			End:   startDaemon,
		},
		{
			Key: "daemon-killed-asking", Title: "daemon killed (-9) while it asks the cloud", Own: true, Moves: true,
			Note:  "Its HAProxy is dead, so no client is served. The next leader waits until the ticket of the killed daemon has expired.",
			Begin: killAsking,
			End: func(ctx context.Context, s *Scene) error {
				return errors.Join(s.leaderBeside(s.Victim).StartDaemon(ctx), s.Victim.StartHAProxy(ctx))
			},
		},
		{
			Key: "daemon-stopped", Title: "daemon stopped cleanly", Note: serves, Moves: true,
			Begin: func(ctx context.Context, s *Scene) error { return s.Victim.StopDaemon(ctx) },
			End:   startDaemon,
		},
		{
			Key: "daemon-hung", Title: "daemon hung (SIGSTOP)", Note: serves, Moves: true, StaysInPair: true,
			Begin: func(_ context.Context, s *Scene) error { s.Victim.HangDaemon(); return nil },
			End:   func(_ context.Context, s *Scene) error { s.Victim.ResumeDaemon(); return nil },
		},
		{
			Key: "daemon-restarted", Title: "daemon restarted", Hold: time.Second,
			Note: serves,
			// The daemon may move the address there and back, or not at all.
			Begin: func(ctx context.Context, s *Scene) error {
				return errors.Join(s.Victim.StopDaemon(ctx), s.Victim.StartDaemon(ctx))
			},
		},
		{
			Key: "all-killed", Title: "all daemons killed at once (-9)", Hold: time.Second,
			Begin: func(ctx context.Context, s *Scene) error {
				for _, b := range s.Balancers {
					b.KillDaemon()
				}
				for _, b := range s.Balancers {
					if err := b.StartDaemon(ctx); err != nil {
						return err
					}
				}
				return nil
			},
		},
	}
}

// killAsking kills the holder's HAProxy, and the leader's daemon while that waits for the cloud's answer.
func killAsking(ctx context.Context, s *Scene) error {
	s.Note("requests to move the address hang", Cause{Rough: true})
	s.Cloud.Inject(dotest.Fault{Method: "POST", Path: assignPath, Effect: dotest.Hang})
	defer func() {
		s.Cloud.ClearFaults()
		s.EndRough("requests are answered", Cause{MayMove: true})
	}()
	before := len(s.Cloud.Writes(time.Time{}))
	s.Victim.KillHAProxy()
	if err := s.awaitWrites(ctx, before+1); err != nil {
		return err
	}
	s.struck = clock.Boottime()
	s.leaderBeside(s.Victim).KillDaemon()
	return nil
}
