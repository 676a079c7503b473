package bridge

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/view"
)

// timedChecker passes, and records how many milliseconds after start it has run.
type timedChecker struct {
	start time.Time
	runs  []int64
}

func (c *timedChecker) Check(context.Context) healthcheck.Result {
	c.runs = append(c.runs, time.Since(c.start).Milliseconds())
	return healthcheck.Result{State: healthcheck.Healthy}
}

func TestAStandbyChecksRarelyUntilTheAddressArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := &timedChecker{start: time.Now()}
		b := &Bridge{detector: &detector{}}
		b.detector.monitor = b.newMonitor([]healthcheck.Spec{{Interval: 200 * time.Millisecond, Timeout: time.Second, Checker: checker}})
		setHolder := func(holder string) {
			b.noteHolders(view.Status{Self: "lb1", Addresses: []view.Address{{Holder: holder}}})
		}
		setHolder("lb2")
		time.AfterFunc(7*time.Second, func() { setHolder("lb3") })
		time.AfterFunc(10500*time.Millisecond, func() { setHolder("lb1") })
		time.AfterFunc(12500*time.Millisecond, func() { setHolder("lb1") })
		ctx, cancel := context.WithTimeout(t.Context(), 13500*time.Millisecond)
		defer cancel()
		_ = b.detector.monitor.Run(ctx)
		if want := []int64{0, 5000, 10000, 10500, 11000, 12000, 13000}; !slices.Equal(checker.runs, want) {
			t.Errorf("checks after %v ms, want %v", checker.runs, want)
		}
	})
}
