package daemon

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/upkeep"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestUpkeep: what a check finds twice in a row is a warning until it is over.
func TestUpkeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := remedy.Add(errors.New("the disk is full"), "free space")
		results := []error{full, nil, full, full, full, nil}
		var runs atomic.Int32
		c := &upkeepCheck{node: "lb1", Check: upkeep.Check{Code: view.Disk, Run: func(context.Context) error {
			return results[min(int(runs.Add(1)), len(results))-1]
		}}}
		go c.repeat(t.Context(), hclog.NewNullLogger())
		want := view.Warning(view.Disk, "lb1: the disk is full", "free space").About("lb1")
		for i, found := range []bool{false, false, false, true, true, false} {
			synctest.Wait()
			warnings := upkeepWarnings([]*upkeepCheck{c})
			if int(runs.Load()) != i+1 || found != (len(warnings) == 1) || found && warnings[0] != want {
				t.Errorf("after %d runs, the last of which returned %v: %+v", runs.Load(), results[i], warnings)
			}
			time.Sleep(upkeepConfirm)
			synctest.Wait()
			if int(runs.Load()) == i+1 {
				time.Sleep(upkeepInterval - upkeepConfirm)
			}
		}
	})
}
