package daemon

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/upkeep"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	upkeepInterval = 5 * time.Minute
	upkeepTimeout  = 10 * time.Second
	// upkeepConfirm is the pause before a second look: one lost packet is no problem.
	upkeepConfirm = 10 * time.Second
)

// upkeepCheck repeats a check of this machine.
type upkeepCheck struct {
	upkeep.Check
	node  string
	found atomic.Pointer[view.Finding] // nil: nothing
}

// newUpkeep returns the checks for c, a copy, because reloads change the original.
func newUpkeep(c config.Config) (all []*upkeepCheck) {
	for _, check := range upkeep.Checks(&c) {
		all = append(all, &upkeepCheck{Check: check, node: c.Node.ID})
	}
	return all
}

// upkeepWarnings returns what the last checks have found.
func upkeepWarnings(all []*upkeepCheck) (warnings []view.Finding) {
	for _, c := range all {
		if f := c.found.Load(); f != nil {
			warnings = append(warnings, *f)
		}
	}
	return warnings
}

// repeat checks every few minutes until ctx ends.
func (c *upkeepCheck) repeat(ctx context.Context, log hclog.Logger) {
	for failures := 0; ; {
		err := c.once(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := upkeepInterval
		switch {
		case err == nil:
			failures = 0
			if c.found.Swap(nil) != nil {
				log.Info("check passes again", "check", c.Code)
			}
		case failures == 0:
			failures, pause = 1, upkeepConfirm
		default:
			fact, todo := remedy.Split(err)
			f := view.Warning(c.Code, c.node+": "+fact, todo).About(c.node)
			if c.found.Swap(&f) == nil {
				log.Warn("this machine needs attention", "check", c.Code, "error", err)
			}
		}
		if clock.Sleep(ctx, pause) != nil {
			return
		}
	}
}

func (c *upkeepCheck) once(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, upkeepTimeout)
	defer cancel()
	return c.Run(ctx)
}
