package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
)

// failoverWithBrokenCloud returns a Fault that injects faults into the cloud's API for all nodes, and then kills the holder's
// HAProxy. The failover can succeed only after retries, or when the API works again.
func failoverWithBrokenCloud(key, title string, faults ...dotest.Fault) Fault {
	return Fault{
		Key: key, Title: title + ", in a failover", Hold: 4 * time.Second,
		Begin: func(_ context.Context, s *Scene) error {
			s.Note(title, Cause{Rough: true})
			for _, f := range faults {
				s.Cloud.Inject(f)
			}
			s.onEnd(func() {
				s.Cloud.ClearFaults()
				s.EndRough("cloud works again", Cause{MayMove: true})
			})
			s.Victim.KillHAProxy()
			return nil
		},
		End: func(ctx context.Context, s *Scene) error {
			s.undoAll()
			return errors.Join(s.awaitFit(ctx), s.Victim.StartHAProxy(ctx), s.awaitSelfTests(ctx))
		},
	}
}

const assignPath = "/v2/*/*/actions"

func cloudFaults() []Fault {
	post := func(f dotest.Fault) dotest.Fault {
		f.Method, f.Path = "POST", assignPath
		return f
	}
	refuse := func(status int) dotest.Fault { return dotest.Fault{Effect: dotest.Refuse, Status: status} }
	return []Fault{
		{
			Key: "token-revoked", Title: "cloud: 401 for the holder's token", Hold: 3 * verifyInterval,
			Note:  "The holder keeps serving, and a member that can write becomes the leader.",
			Begin: func(_ context.Context, s *Scene) error { s.Victim.RevokeToken(); return nil },
			End: func(_ context.Context, s *Scene) error {
				err := s.Victim.RestoreToken()
				s.Note("token of "+s.Victim.Name+" restored", Cause{MayMove: true})
				return err
			},
		},
		failoverWithBrokenCloud("api-401", "cloud: 401 for all", refuse(401)),
		failoverWithBrokenCloud("api-403", "cloud: 403 for all", refuse(403)),
		failoverWithBrokenCloud("api-404", "cloud: 404 for all", refuse(404)),
		failoverWithBrokenCloud("api-422", "cloud: 422, address pending", post(refuse(422))),
		failoverWithBrokenCloud("api-429", "cloud: 429", dotest.Fault{Effect: dotest.Refuse, Status: 429, RetryAfter: time.Second}),
		failoverWithBrokenCloud("api-500", "cloud: 500", refuse(500)),
		failoverWithBrokenCloud("api-html", "cloud: 502 with a gateway's page", dotest.Fault{Effect: dotest.HTML}),
		failoverWithBrokenCloud("api-redirect", "cloud: 307", refuse(307)),
		failoverWithBrokenCloud("api-empty", "cloud: 200 and {}", dotest.Fault{Effect: dotest.Empty}),
		failoverWithBrokenCloud("api-cut", "cloud: half of the JSON", dotest.Fault{Effect: dotest.Truncate}),
		failoverWithBrokenCloud("api-slow", "cloud: 10 s slow", dotest.Fault{Delay: 10 * time.Second}),
		failoverWithBrokenCloud("api-hangs", "cloud: no answer", dotest.Fault{Effect: dotest.Hang}),
		failoverWithBrokenCloud("api-lost", "cloud: takes the request, its answer is lost", post(dotest.Fault{Effect: dotest.Drop, Accepted: true, Count: 1})),
		failoverWithBrokenCloud("api-errored", "cloud: the action ends in error", post(dotest.Fault{Effect: dotest.ActionErrored, Count: 2})),
		failoverWithBrokenCloud("api-gone", "cloud: the action disappears", post(dotest.Fault{Effect: dotest.ActionGone})),
		failoverWithBrokenCloud("api-done", `cloud: the action ends as "done"`, post(dotest.Fault{Effect: dotest.ActionDone})),
		{
			Key: "blind-token", Title: "cloud: the holder's token may not see droplets", Hold: 3 * verifyInterval,
			Note:  "As with token-revoked.",
			Begin: func(_ context.Context, s *Scene) error { s.Victim.BlindToken(); return nil },
			End: func(_ context.Context, s *Scene) error {
				err := s.Victim.RestoreToken()
				s.Note("token of "+s.Victim.Name+" restored", Cause{MayMove: true})
				return err
			},
		},
		{
			Key: "droplet-busy", Title: "cloud: 422, the successor's droplet is busy, in a failover", Moves: true,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("droplet of "+s.Others[0].Name+" busy for 5 s", Cause{MayMove: true, Rough: true})
				s.onEnd(func() { s.EndRough("no droplet busy", Cause{MayMove: true}) })
				s.Victim.KillHAProxy()
				return s.Cloud.PendDroplet(s.Others[0].Droplet, time.Now().Add(5*time.Second))
			},
			End: func(ctx context.Context, s *Scene) error {
				return errors.Join(s.Cloud.PendDroplet(s.Others[0].Droplet, time.Time{}), s.Victim.StartHAProxy(ctx))
			},
		},
		lateWrite("late-write", 5*time.Second),
		lateWrite("later-write", 30*time.Second),
		drift("drift", "cloud: another client moves the address", 0),
		drift("drift-at-rest", "cloud: another client moves the address, long after the last claim", guarded),
		duel(),
		paused(),
		{
			Key: "slow-move", Title: "cloud takes 3 s to move the address", Moves: true,
			Begin: func(_ context.Context, s *Scene) error {
				s.Note("cloud takes 3 s", Cause{Rough: true})
				s.Cloud.SetLatency(dotest.Fixed(3 * time.Second))
				s.Victim.KillHAProxy()
				return nil
			},
			End: func(ctx context.Context, s *Scene) error {
				s.Cloud.SetLatency(dotest.Fixed(s.opts.Assign))
				s.EndRough("cloud as fast as before", Cause{MayMove: true})
				return s.Victim.StartHAProxy(ctx)
			},
		},
	}
}

// outdated is how long after a move buoy takes an answer that names the former holder for an old one.
const outdated = 30 * time.Second

// addStranger returns a new droplet outside of the cluster. If one stranger took the address twice in a short time, buoy would
// take the second theft for an outdated answer.
func (w *World) addStranger() int {
	w.thieves++
	id := stranger + w.thieves
	w.Cloud.AddDroplet(dotest.Droplet{ID: id, Name: fmt.Sprint("thief", w.thieves), Region: region})
	return id
}

// lateWrite makes the cloud accept a request late, long after its leader was replaced: the
// address then points at a balancer whose daemon is dead, until the new leader looks.
func lateWrite(key string, late time.Duration) Fault {
	return Fault{
		Key: key, Title: fmt.Sprintf("cloud: a deposed leader's request arrives %.0f s late", late.Seconds()), Hold: time.Second, Long: late + outdated,
		Begin: func(ctx context.Context, s *Scene) error {
			leader := s.leaderBeside(s.Victim)
			s.Note(fmt.Sprintf("a request of %s is held up for %v", leader.Name, late), Cause{MayMove: true, Rough: true})
			s.onEnd(func() {
				s.Cloud.ClearFaults()
				s.EndRough("no request is held up", Cause{MayMove: true})
			})
			s.Cloud.Inject(dotest.Fault{Method: "POST", Path: assignPath, Node: leader.Name, Delay: late, Count: 1})
			before := len(s.Cloud.Writes(time.Time{}))
			// Drift makes the leader write.
			if err := s.Cloud.Steal(FloatingIP, s.addStranger()); err != nil {
				return err
			}
			if err := s.awaitWrites(ctx, before+1); err != nil {
				return err
			}
			leader.KillDaemon()
			if err := pause(ctx, late); err != nil || s.opts.Pair { // A pair has no new leader.
				return err
			}
			landed := clock.Boottime()
			return sandbox.Poll(ctx, "the new leader to notice", func(context.Context) error {
				if s.movedSince(landed, s.Victim) == nil {
					return fmt.Errorf("the address is on %s", s.Victim.Name)
				}
				return nil
			})
		},
		End: func(ctx context.Context, s *Scene) error { return s.leaderBeside(s.Victim).StartDaemon(ctx) },
	}
}

// guarded is how long after a claim buoy looks more often than verify_interval says.
const guarded = 45 * time.Second

func drift(key, title string, after time.Duration) Fault {
	return Fault{
		Key: key, Title: title, Moves: false, Hold: 1, Long: after,
		Begin: func(ctx context.Context, s *Scene) error {
			if err := pause(ctx, after); err != nil {
				return err
			}
			s.Note("another client moves the address", Cause{Drift: true})
			s.struck = clock.Boottime()
			if err := s.Cloud.Steal(FloatingIP, s.addStranger()); err != nil {
				return err
			}
			return s.awaitFit(ctx)
		},
	}
}

// arrivalSeen is how long after a move buoy has seen the address in the new holder's metadata, which it reads each second, and
// room. Until then, it takes an answer that names the former holder for an outdated one.
const arrivalSeen = metadataLag + 2*time.Second

// duel moves the address away again whenever buoy has seen it come back. From the fourth time on, buoy waits before it asks again.
func duel() Fault {
	const rounds = 5
	return Fault{
		Key: "duel", Title: fmt.Sprintf("cloud: another client moves the address, %d times in a row", rounds),
		Hold: 1, Long: rounds * settleTimeout,
		Begin: func(ctx context.Context, s *Scene) error {
			for range rounds {
				s.Note("another client moves the address", Cause{Drift: true})
				if err := errors.Join(s.Cloud.Steal(FloatingIP, stranger), s.AwaitRest(ctx), pause(ctx, arrivalSeen)); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// paused pauses the cluster, and breaks the holder meanwhile: another
// member leads, and the address stays until the pause ends.
func paused() Fault {
	return Fault{
		Key: "writes-paused", Title: "buoy pause, the holder's HAProxy killed, buoy resume", Hold: 5 * time.Second,
		Begin: func(ctx context.Context, s *Scene) error {
			if err := s.Others[0].Buoy(ctx, "pause"); err != nil {
				return err
			}
			s.Note("buoy pause", Cause{Rough: true})
			s.Victim.KillHAProxy()
			return nil
		},
		End: func(ctx context.Context, s *Scene) error {
			if holder := s.Holder(); holder != s.Victim {
				return errors.New("the address has moved in spite of buoy pause")
			}
			s.EndRough("buoy resume", Cause{MayMove: true})
			return errors.Join(s.Others[len(s.Others)-1].Buoy(ctx, "resume"), s.awaitFit(ctx), s.Victim.StartHAProxy(ctx))
		},
	}
}
