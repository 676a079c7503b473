package api

import (
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// StatusPollInterval is the time between two requests of a command that waits for a change of the status.
const StatusPollInterval = 200 * time.Millisecond

// AwaitStatus polls the status until missing returns "", and returns that status. If ctx ends first, the error says
// how long it has waited, and what was still missing.
func AwaitStatus(ctx context.Context, get func(context.Context) (view.Status, error), missing func(view.Status) string) (view.Status, error) {
	last, began := "the daemon has not answered", time.Now()
	for {
		status, err := get(ctx)
		switch {
		case err == nil:
			last = missing(status)
		case ctx.Err() == nil:
			last = err.Error()
		}
		if last == "" {
			return status, nil
		}
		if err := clock.Sleep(ctx, StatusPollInterval); err != nil {
			// %.0w hides the text of err, which still tells an interruption from a timeout.
			return status, fmt.Errorf("after %v, %s; watch it with \"buoy status\"%.0w", time.Since(began).Round(time.Second), last, err)
		}
	}
}
