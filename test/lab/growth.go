package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/checker"
)

// growthFaults are changes of the members that an operator plans: no request has to fail for them.
func growthFaults() []Fault {
	return []Fault{
		{
			Key: "left", Title: "buoy leave on the holder, and buoy join", Moves: true,
			Begin: func(ctx context.Context, s *Scene) error { return s.Victim.leave(ctx) },
			End:   func(ctx context.Context, s *Scene) error { return s.enter(ctx, s.Victim) },
		},
		{
			Key: "growth", Title: "join and leave, up to 7 members and down to 1, with restarts", Hold: time.Second, Long: 4 * settleTimeout,
			Begin: func(ctx context.Context, s *Scene) error {
				before := len(s.members())
				h, _ := s.History()
				lost := checker.Planned(h).Failed
				for _, size := range []int{3, 5, 7, 5, 3, 1, before} {
					if err := errors.Join(s.resize(ctx, size), s.restartAny(ctx)); err != nil {
						return fmt.Errorf("with %d members: %w", size, err)
					}
				}
				h, _ = s.History()
				if lost = checker.Planned(h).Failed - lost; lost > 0 {
					return fmt.Errorf("%d requests failed, none of them under way when the address moved", lost)
				}
				return nil
			},
		},
		{
			Key: "two-releases", Title: "one daemon of another build, which leads for a while; a balancer joins", Moves: true,
			Upgraded: true, Equal: true, Long: settleTimeout,
			Begin: func(ctx context.Context, s *Scene) error {
				if err := s.exchange(ctx, s.Others[0]); err != nil {
					return err
				}
				return errors.Join(s.transfer(ctx, s.Others[0]), s.AwaitRest(ctx), s.resize(ctx, len(s.members())+1))
			},
			End: func(ctx context.Context, s *Scene) error {
				return errors.Join(s.transfer(ctx, s.Victim), s.AwaitRest(ctx), s.exchange(ctx, s.Others[0]))
			},
		},
	}
}

// exchange restarts the daemon of b as the other build.
func (s *Scene) exchange(ctx context.Context, b *Balancer) error {
	if err := b.StopDaemon(ctx); err != nil {
		return err
	}
	b.SwitchBuild()
	return errors.Join(b.StartDaemon(ctx), s.AwaitRest(ctx), s.runs(ctx))
}

// members are the balancers that belong to the cluster.
func (w *World) members() (in []*Balancer) {
	for _, b := range w.Balancers {
		if b.cond.Voter {
			in = append(in, b)
		}
	}
	return in
}

// resize has balancers join or leave, one after the other, until there are size of them. Every
// second one to leave holds the address.
func (s *Scene) resize(ctx context.Context, size int) error {
	for len(s.members()) < size {
		b, err := s.outsider(ctx)
		if err != nil {
			return err
		}
		if err := errors.Join(s.enter(ctx, b), s.AwaitRest(ctx)); err != nil {
			return err
		}
	}
	for in := s.members(); len(in) > size; in = s.members() {
		b := in[s.chance.IntN(len(in))]
		if len(in)%2 == 0 {
			b = s.Holder()
		}
		if err := errors.Join(b.leave(ctx), s.AwaitRest(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// outsider is the first balancer that is no member, or a new one.
func (s *Scene) outsider(ctx context.Context) (*Balancer, error) {
	for _, b := range s.Balancers {
		if !b.cond.Voter {
			return b, nil
		}
	}
	b, err := s.AddBalancer(ctx)
	if err != nil {
		return nil, err
	}
	b.upgraded = s.Victim.upgraded
	b.Watch(ctx)
	return b, errors.Join(b.StartHAProxy(ctx), b.StartDaemon(ctx))
}

// enter has b join through any member.
func (s *Scene) enter(ctx context.Context, b *Balancer) error {
	in := s.members()
	s.Note(b.Name+" joins", Cause{MayMove: true, Planned: true})
	if err := b.Join(ctx, in[s.chance.IntN(len(in))]); err != nil {
		return err
	}
	b.cond.Voter = true
	s.Note(b.Name+" has joined", Cause{MayMove: true, Planned: true})
	return nil
}

// leave takes b out of its cluster. Its daemon goes on, without one.
func (b *Balancer) leave(ctx context.Context) error {
	w := b.world
	b.cond.Voter = false
	w.Note(b.Name+" leaves", Cause{MayMove: true, Planned: true})
	w.acknowledge(checker.Ack{At: clock.Boottime(), Member: b.Name, Left: true})
	return b.Buoy(ctx, "leave")
}

// restartAny restarts the daemon of a member.
func (s *Scene) restartAny(ctx context.Context) error {
	in := s.members()
	b := in[s.chance.IntN(len(in))]
	return errors.Join(b.StopDaemon(ctx), b.StartDaemon(ctx), s.AwaitRest(ctx))
}
