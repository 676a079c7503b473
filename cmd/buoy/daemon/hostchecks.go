package daemon

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	upkeepTimeout = 10 * time.Second
	// upkeepConfirm is the pause before a second look: one lost packet is no problem.
	upkeepConfirm = 10 * time.Second
)

// upkeepCheck repeats a check of this machine.
type upkeepCheck struct {
	run func(context.Context) []view.Finding
	// interval is the pause after a run that has found nothing. confirm is the pause after any other run, so that a finding
	// begins and ends soon.
	interval, confirm time.Duration

	found atomic.Pointer[[]view.Finding] // what two runs in a row have found; nil before that
}

// newUpkeep returns the checks of this machine. current returns the configuration in use.
func newUpkeep(current func() *config.Config) (all []*upkeepCheck) {
	for _, check := range hostcheck.Checks(current()) {
		run := func(ctx context.Context) []view.Finding { return check.Findings(ctx, current()) }
		all = append(all, &upkeepCheck{run: run, interval: hostcheck.Interval, confirm: upkeepConfirm})
	}
	return all
}

// upkeepWarnings returns what the last checks have found.
func upkeepWarnings(all []*upkeepCheck) (warnings []view.Finding) {
	for _, c := range all {
		warnings = append(warnings, c.findings()...)
	}
	return warnings
}

func (c *upkeepCheck) findings() []view.Finding {
	if found := c.found.Load(); found != nil {
		return *found
	}
	return nil
}

// repeat runs the check again and again until ctx ends.
func (c *upkeepCheck) repeat(ctx context.Context, log hclog.Logger) {
	var previous []view.Finding
	for {
		current := c.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		confirmed := slices.DeleteFunc(slices.Clone(current), func(f view.Finding) bool { return !hasCode(previous, f.Code) })
		logChanges(log, c.findings(), confirmed)
		c.found.Store(&confirmed)
		previous = current
		pause := c.interval
		if len(current) > 0 {
			pause = c.confirm
		}
		if clock.Sleep(ctx, pause) != nil {
			return
		}
	}
}

func (c *upkeepCheck) runOnce(ctx context.Context) []view.Finding {
	ctx, cancel := context.WithTimeout(ctx, upkeepTimeout)
	defer cancel()
	return c.run(ctx)
}

func hasCode(found []view.Finding, code view.Code) bool {
	return slices.ContainsFunc(found, func(f view.Finding) bool { return f.Code == code })
}

// logChanges logs each finding that has begun or ended.
func logChanges(log hclog.Logger, before, now []view.Finding) {
	for _, f := range now {
		if !hasCode(before, f.Code) {
			log.Warn("this machine needs attention", "check", f.Code, "error", f.Text)
		}
	}
	for _, f := range before {
		if !hasCode(now, f.Code) {
			log.Info("check passes again", "check", f.Code)
		}
	}
}
