package daemon

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// TestUpkeep: what a check finds twice in a row is a warning until it is over, and its end is noticed soon.
func TestUpkeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := []view.Finding{view.NewFinding(view.Disk, "lb1: the disk is full").Advise("free space")}
		results := [][]view.Finding{full, nil, full, full, full, nil}
		var runs atomic.Int32
		c := &hostCheck{interval: time.Hour, confirmDelay: time.Second, run: func(context.Context) []view.Finding {
			return results[min(int(runs.Add(1)), len(results))-1]
		}}
		go c.runPeriodically(t.Context(), hclog.NewNullLogger())
		for i, want := range [][]view.Finding{nil, nil, nil, full, full, nil} {
			synctest.Wait()
			if warnings := collectHostFindings([]*hostCheck{c}); int(runs.Load()) != i+1 || !reflect.DeepEqual(warnings, want) {
				t.Errorf("after %d runs, the last of which returned %v: %+v", runs.Load(), results[i], warnings)
			}
			if results[i] == nil {
				time.Sleep(c.interval)
			} else {
				time.Sleep(c.confirmDelay)
			}
		}
	})
}

// TestWakeConfirmsNothingEarly: a restarted daemon is woken before its bridge has reported. And a check that is woken all the time
// because of another finding must still confirm its own.
func TestWakeConfirmsNothingEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		standing, later := view.NewFinding(view.PortsChanged, "standing"), view.NewFinding(view.PortClosed, "later")
		var found atomic.Pointer[[]view.Finding]
		found.Store(&[]view.Finding{standing})
		wake := make(chan struct{}, 1)
		c := &hostCheck{interval: time.Hour, confirmDelay: 3 * time.Second, wake: wake, run: func(context.Context) []view.Finding { return *found.Load() }}
		go c.runPeriodically(t.Context(), hclog.NewNullLogger())
		wantAfterWakes := func(seconds int, want ...view.Finding) {
			t.Helper()
			for range seconds {
				wakeup.Send(wake)
				time.Sleep(time.Second)
				synctest.Wait()
			}
			if got := c.confirmedFindings(); !slices.EqualFunc(got, want, view.Finding.IsSame) {
				t.Errorf("confirmed %+v, want %+v", got, want)
			}
		}
		wantAfterWakes(2)
		wantAfterWakes(2, standing)
		found.Store(&[]view.Finding{standing, later})
		wantAfterWakes(2, standing)
		wantAfterWakes(2, standing, later)
		found.Store(new([]view.Finding))
		wantAfterWakes(1) // A wake still shows at once that a finding is over.
	})
}

// TestAReloadDropsOnlyItsOwnFinding: the same check also finds units that are disabled.
func TestAReloadDropsOnlyItsOwnFinding(t *testing.T) {
	disabled := view.NewFinding(view.UnitDisabled, "disabled")
	c := &hostCheck{}
	c.dropFindings(view.WouldNotStart) // The check has not run yet.
	c.confirmed.Store(&[]view.Finding{view.NewFinding(view.WouldNotStart, "a typo"), disabled})
	c.dropFindings(view.WouldNotStart)
	if got := c.confirmedFindings(); !reflect.DeepEqual(got, []view.Finding{disabled}) {
		t.Errorf("%+v", got)
	}
}
