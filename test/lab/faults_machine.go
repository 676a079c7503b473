package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/variant"
)

func machineFaults() []Fault {
	return []Fault{
		{
			Key: "saturated", Title: "all cores saturated (4 busy loops each)", Hold: 10 * time.Second,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("cores saturated", Cause{Rough: true})
				spin, err := s.start(nil, 0, os.Stderr, nil, s.opts.Self, "spin", fmt.Sprint(4*runtime.NumCPU()))
				if err != nil {
					return err
				}
				s.onEnd(func() {
					spin.Kill()
					s.EndRough("cores free", Cause{})
				})
				return nil
			},
		},
		{
			Key: "disk-full", Title: "holder's data disk full", Hold: 5 * time.Second,
			Begin: func(_ context.Context, s *Scene) error {
				// It may stay the leader, which needs no disk while nothing happens, or not.
				s.Note("disk of "+s.Victim.Name+" full", Cause{MayMove: true})
				return s.Victim.disk.fill()
			},
			End: func(_ context.Context, s *Scene) error {
				err := s.Victim.disk.free()
				s.Note("disk of "+s.Victim.Name+" has room", Cause{MayMove: true})
				return err
			},
		},
		{
			Key: "disk-full-failover", Title: "holder's data disk full, and its HAProxy killed", Moves: true,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("disk of "+s.Victim.Name+" full", Cause{MayMove: true})
				err := s.Victim.disk.fill()
				s.Victim.KillHAProxy()
				return err
			},
			End: func(ctx context.Context, s *Scene) error {
				err := s.Victim.disk.free()
				return errors.Join(err, s.Victim.StartHAProxy(ctx))
			},
		},
		stepClock("clock-forward", "holder's wall clock stepped by +1 h", time.Hour),
		stepClock("clock-back", "holder's wall clock stepped by -1 h", -time.Hour),
	}
}

func stepClock(key, title string, by time.Duration) Fault {
	return Fault{
		Key: key, Title: title, Stepped: true, Hold: 4 * time.Second,
		Begin: func(_ context.Context, s *Scene) error {
			s.Note("clock of "+s.Victim.Name+" stepped", Cause{})
			return variant.StepClock(s.Victim.clockFile(), by)
		},
		End: func(_ context.Context, s *Scene) error {
			s.Note("clock of "+s.Victim.Name+" right again", Cause{})
			return variant.StepClock(s.Victim.clockFile(), 0)
		},
	}
}

func membershipFaults() []Fault {
	return []Fault{
		{
			Key: "each-lost", Title: "each member isolated (cable pulled), one after the other", Hold: time.Second, Long: 3 * settleTimeout,
			Begin: func(ctx context.Context, s *Scene) error {
				for _, b := range s.Balancers {
					if err := errors.Join(s.lose(ctx, b), s.AwaitRest(ctx)); err != nil {
						return err
					}
				}
				return nil
			},
		},
		{
			Key: "wiped", Title: "a data directory lost, and buoy join --replace", Hold: time.Second,
			// A member that has lost its data has forgotten its votes: it must not continue as the same member.
			Begin: func(ctx context.Context, s *Scene) error {
				lost := s.Others[len(s.Others)-1]
				s.Note("disk of "+lost.Name+" lost", Cause{Rough: true})
				lost.KillDaemon()
				if err := errors.Join(lost.disk.wipe(), lost.StartDaemon(ctx)); err != nil {
					return err
				}
				if lost.Buoy(ctx, "join", s.Victim.Private.String()) == nil {
					return errors.New("a machine that had lost its data joined without --replace")
				}
				s.acknowledge(checker.Ack{At: clock.Boottime(), Member: lost.Name, Left: true})
				err := lost.Join(ctx, s.Victim, "--replace")
				s.EndRough(lost.Name+" has taken its own place", Cause{MayMove: true})
				return err
			},
		},
		{
			Key: "join-in-partition", Title: "a balancer joins while another is isolated", Hold: time.Second,
			Begin: func(ctx context.Context, s *Scene) error {
				far := s.Others[len(s.Others)-1]
				s.Note("membership in motion", Cause{Rough: true})
				for _, other := range s.hosts() {
					if other != far.Name {
						s.Switch.SpoilBoth(far.Name, other, cutLine)
					}
				}
				s.Note(far.Name+" isolated", Cause{})
				err := s.grow(ctx, s.Others[0])
				s.Switch.Heal()
				s.EndRough("network healed", Cause{MayMove: true})
				return err
			},
		},
	}
}

// lose cuts a member off until another one serves the client, and for a while longer.
func (s *Scene) lose(ctx context.Context, b *Balancer) error {
	if err := b.Unplug(); err != nil {
		return err
	}
	err := s.awaitHolder(ctx, func(holder *Balancer) bool { return holder != b })
	if err == nil {
		served, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		err = s.Client.awaitServed(served)
	}
	if err != nil {
		err = fmt.Errorf("without %s: %w", b.Name, err)
	}
	return errors.Join(err, pause(ctx, 2*time.Second), b.Plug())
}

// grow adds a balancer, which joins through another one.
func (w *World) grow(ctx context.Context, through *Balancer) error {
	b, err := w.AddBalancer(ctx)
	if err != nil {
		return err
	}
	err = errors.Join(b.StartHAProxy(ctx), b.StartDaemon(ctx), b.Join(ctx, through))
	b.cond.Voter = true
	return err
}
