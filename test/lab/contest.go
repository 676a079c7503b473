package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/test/lab/report"
)

// contest is one run of the benchmark.
type contest struct {
	lab         *Lab
	bench       Bench
	contestants []contestant
	released    string // the program of the last release, if it takes part
	results     *report.Results
	chance      *rand.Rand
}

// newContest selects the contestants, and builds the last release if it takes part.
func (l *Lab) newContest(ctx context.Context, b Bench) (*contest, error) {
	if err := b.validate(); err != nil {
		return nil, err
	}
	c := &contest{lab: l, bench: b, chance: rand.New(rand.NewPCG(l.Seed, 0)), results: &report.Results{
		Date: time.Now().UTC().Truncate(time.Second), Version: b.Version, Seed: l.Seed, Command: b.Command, Machine: machine(),
	}}
	for _, one := range contestants {
		key, runsByDefault := one.system.Key(), len(b.Systems) == 0 && !one.optional
		if slices.Contains(b.Systems, key) || runsByDefault {
			c.contestants = append(c.contestants, one)
			c.results.Systems = append(c.results.Systems, report.System{Key: key, Name: one.name, Note: one.note})
		}
	}
	if slices.Contains(b.Systems, Released{}.Key()) {
		var err error
		if c.released, err = l.BuildNewestRelease(ctx); err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

// close removes the program of the last release.
func (c *contest) close() {
	if c.released != "" {
		_ = os.Remove(c.released)
	}
}

// run measures each fault, and then the times without a fault.
func (c *contest) run(ctx context.Context) error {
	for _, f := range benchFaults() {
		if !chosen(c.bench.Faults, f.Key) {
			continue
		}
		c.results.Faults = append(c.results.Faults, report.Fault{Key: f.Key, Title: f.Title, Note: f.Note})
		if err := c.tryInTurn(ctx, f); err != nil {
			return err
		}
	}
	if c.bench.Quiet == 0 {
		return nil
	}
	c.lab.printLine("\nwithout a fault")
	for _, one := range c.contestants {
		if err := c.quiet(ctx, one); err != nil {
			return fmt.Errorf("%s: %w", one.name, err)
		}
	}
	if err := c.measureCosts(ctx); err != nil {
		return err
	}
	return c.results.Save(c.bench.Results)
}

// tryInTurn lets the systems suffer f one after the other, so that a change of the machine's speed affects all alike.
func (c *contest) tryInTurn(ctx context.Context, f Fault) error {
	trials := c.bench.minorTrials()
	if slices.Contains(mainFaults, f.Key) {
		trials = c.bench.Trials
	}
	c.lab.printLine("\n%s", f.Title)
	for i := range trials {
		for _, one := range c.contestants {
			if _, isKeepalived := one.system.(Keepalived); f.Own && isKeepalived {
				continue
			}
			t, err := c.trial(ctx, one.systemFor(f), f)
			if err != nil {
				return fmt.Errorf("%s: %w", one.name, err)
			}
			c.lab.printLine("  %2d of %d  %-14s %s", i+1, trials, one.name, tell(f, t, nil))
			c.results.AddTrial(f.Key, one.system.Key(), t)
		}
		if err := c.results.Save(c.bench.Results); err != nil { // A run that is interrupted is not lost.
			return err
		}
	}
	return nil
}

// startWorld starts a new world. The cloud takes no time in it, which would only make all systems more alike.
func (c *contest) startWorld(ctx context.Context, s System) (w *World, err error) {
	o := Options{
		Binary: c.lab.Binary, Self: c.lab.Self, AssignIP: c.lab.AssignIP, Balancers: 3, Seed: c.chance.Uint64(),
		Timing: SetupTiming, Verify: DefaultVerify,
	}
	switch s.(type) {
	case Released:
		o.Binary = c.released
	case Bridged:
		o.Bridge = true
	}
	for range 3 { // A system that flaps may not even settle at its start.
		w, err = NewWorld(ctx, o, s)
		if err != nil {
			return nil, err
		}
		starting, cancel := context.WithTimeout(ctx, benchStart)
		err = w.Start(starting)
		cancel()
		if err == nil {
			return w, nil
		}
		w.Close()
		c.lab.printLine("    start: %v", err)
	}
	return nil, err
}

// trial causes f once, in a world of its own, because buoy damps a balancer that has failed before.
func (c *contest) trial(ctx context.Context, s System, f Fault) (report.Trial, error) {
	w, err := c.startWorld(ctx, s)
	if err != nil {
		return report.Trial{}, err
	}
	defer w.Close()
	// The world has settled in step with the system's own timers. A fault comes at a random point of the longest.
	if err := pause(ctx, time.Duration(c.chance.Int64N(int64(time.Second)))); err != nil {
		return report.Trial{}, err
	}
	if slices.Contains(mainFaults, f.Key) {
		return w.tryWithoutRecovery(ctx, f, benchBound)
	}
	t, err := w.Try(ctx, f, benchBound, benchRest)
	switch {
	case err == nil, ctx.Err() != nil, t.BoundMS == 0:
		return t, err
	case errors.Is(err, errStranded):
		t.Wrong = "the address was left at a backup when the fault had ended"
	default:
		t.Wrong = fmt.Sprintf("not at rest %v after the fault had ended", benchRest)
	}
	c.lab.printLine("    %v", err)
	return t, nil
}

// tryWithoutRecovery is Try for a world that is closed afterwards.
func (w *World) tryWithoutRecovery(ctx context.Context, f Fault, within time.Duration) (report.Trial, error) {
	f.End = nil
	t, err := w.Try(ctx, f, within, 0)
	if t.BoundMS > 0 { // The fault was measured, and only the wait for the recovery has failed.
		err = ctx.Err()
	}
	return t, err
}
