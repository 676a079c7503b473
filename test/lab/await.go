package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// AwaitRest waits until the cluster has been settled for a short while: the address is where the priorities put it, every daemon
// knows that, and the client is served. It returns an error early if the daemons are idle although the address is in the wrong
// place.
func (w *World) AwaitRest(ctx context.Context) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	// The last time when something was left to do, and when the address was not stranded.
	moving, content := time.Now(), time.Now()
	began := time.Now()
	err := sandbox.Poll(ctx, "the lab to settle", func(ctx context.Context) error {
		if !w.system.Stranded(w) {
			content = time.Now()
		} else if time.Since(content) > strandedFor+w.opts.Assign {
			giveUp(errStranded)
		}
		if err := w.atRest(ctx); err != nil {
			moving = time.Now()
			return errors.Join(err, w.transferBack(ctx, time.Since(began)))
		}
		if time.Since(moving) < restFor {
			return errors.New("it has settled only just now")
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := w.Client.awaitCalm(ctx); err != nil {
		return err
	}
	w.Note("at rest", Cause{Rest: true})
	return nil
}

const (
	// restFor is longer than a daemon takes from a decision to its effect: one that looks
	// idle may have just decided something.
	restFor = 300 * time.Millisecond
	// strandedFor is longer than the program that asks the cloud runs.
	strandedFor = 2 * time.Second
)

var errStranded = errors.New("the address is stranded")

// atRest says what is left to do now.
func (w *World) atRest(ctx context.Context) error {
	holder := w.Holder()
	if holder == nil {
		return fmt.Errorf("the address is on %q", w.nameOf(w.Cloud.Holder(FloatingIP)))
	}
	if best := w.best(); best != nil && best != holder {
		return fmt.Errorf("the address is on %s, not on %s", holder.Name, best.Name)
	}
	return w.system.AtRest(ctx, w, holder)
}

// transferBack has an operator move the address to the best balancer if buoy keeps it from there because of earlier faults, like
// a person who has repaired that balancer and does not want to wait. waited is how long the lab has waited for rest so far.
func (w *World) transferBack(ctx context.Context, waited time.Duration) error {
	best, holder := w.best(), w.Holder()
	if best == nil || holder == nil || best == holder {
		return nil
	}
	s, err := w.leaderBeside(holder).Status(ctx)
	if err != nil || !isFailbackDelayed(s, waited) {
		return nil // After an error, it is not buoy, or busy.
	}
	w.Note("buoy transfer "+best.Name, Cause{MayMove: true, Planned: true})
	return best.Buoy(ctx, "transfer", "--no-wait", best.Name)
}

// isFailbackDelayed reports whether an address stays away from a preferred member because of earlier faults.
func isFailbackDelayed(status view.Status, waited time.Duration) bool {
	reasons := []fsm.Code{fsm.ReasonDamped, fsm.ReasonOnTrial, fsm.ReasonWasSilent}
	if waited > probesSteady {
		// This reason normally ends by itself within seconds. But it lasts up to 90 s if two faults have each cost a probe.
		reasons = append(reasons, fsm.ReasonMayNotBeReached)
	}
	return slices.ContainsFunc(status.Addresses, func(addr view.Address) bool {
		return addr.Wait != nil && slices.Contains(reasons, addr.Wait.Code)
	})
}

// best is the balancer that the priorities want the address on; nil if they do not say.
func (w *World) best() *Balancer {
	if w.opts.Equal || w.opts.NoPreempt {
		return nil
	}
	for _, b := range w.Balancers { // lb1 has the highest priority
		if b.cond.fit() {
			return b
		}
	}
	return nil
}

// outranks says whether b may take the address from a healthy holder.
func (w *World) outranks(b *Balancer) bool {
	holder := w.Holder()
	if holder == nil || !holder.cond.fit() {
		return true
	}
	return !w.opts.NoPreempt && b.Priority > holder.Priority
}

// awaitFit waits until the address is on a balancer that is fit for it.
func (w *World) awaitFit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return sandbox.Poll(ctx, "the address to be on a fit balancer", func(context.Context) error {
		holder := w.Holder()
		if holder == nil || !holder.cond.fit() {
			return fmt.Errorf("it is on %q", w.nameOf(w.Cloud.Holder(FloatingIP)))
		}
		return nil
	})
}

// awaitSelfTests waits until no member counts as unable to write to the cloud. A member repeats a failed self-test only after a
// while. Without this wait, the repetition could meet the next fault, and that fault would begin with the remains of this one.
func (w *World) awaitSelfTests(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return sandbox.Poll(ctx, "the self-tests to pass", func(ctx context.Context) error {
		for _, b := range w.Balancers {
			status, err := b.Status(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", b.Name, err)
			}
			for _, problem := range status.Problems {
				if problem.Code == view.CannotWrite {
					return errors.New(problem.Text)
				}
			}
		}
		return nil
	})
}

// awaitRescue waits until the address is not on the blocked balancer, and the client is served.
func (w *World) awaitRescue(ctx context.Context, blocked *Balancer) error {
	err := sandbox.Poll(ctx, "the address to move", func(context.Context) error {
		if w.Holder() == blocked {
			return errors.New("it stays")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.Client.awaitServed(ctx)
}

// awaitWrites waits until the cloud has seen so many requests for change.
func (w *World) awaitWrites(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return sandbox.Poll(ctx, "a request for change", func(context.Context) error {
		if got := len(w.Cloud.Writes(time.Time{})); got < n {
			return fmt.Errorf("%d of %d so far", got, n)
		}
		return nil
	})
}
