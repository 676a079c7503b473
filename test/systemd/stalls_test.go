//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// If this host stops its processes for long enough, leaders are replaced, and buoy rightly warns about frequent elections for ten
// minutes. So the tests accept that one warning after they have seen such a stall themselves.

// longStall is the shortest stall that costs a leader its term, in any release.
const longStall = 75 * time.Millisecond

// hostHasStalled says that this host has stalled since a machine first booted. All machines run on it, so a stall that one of them
// has noticed may have hit any daemon.
var hostHasStalled atomic.Bool

// watchStalls notes whether this host stalls, until the test ends. It watches each processor, because a stall of one is enough to
// stop a daemon.
func (m *machine) watchStalls() {
	m.t.Helper()
	var allowed unix.CPUSet
	m.must(unix.SchedGetaffinity(0, &allowed))
	for processor, left := 0, allowed.Count(); left > 0; processor++ {
		if allowed.IsSet(processor) {
			left--
			m.goes.Go(func() { watchProcessor(m.t, processor) })
		}
	}
}

// watchProcessor notes whether one processor stalls, until the test ends.
func watchProcessor(t *testing.T, processor int) {
	runtime.LockOSThread() // The thread ends with this goroutine, so no other one inherits the processor.
	var only unix.CPUSet
	only.Set(processor)
	if err := unix.SchedSetaffinity(0, &only); err != nil {
		t.Errorf("cannot watch processor %d: %v", processor, err)
		return
	}
	for !hostHasStalled.Load() && t.Context().Err() == nil {
		if delay := measureDelay(t.Context()); delay >= longStall && !hostHasStalled.Swap(true) {
			t.Logf("processor %d of this host has stalled for %v, so buoy may warn about elections", processor, delay)
		}
	}
}

// measureDelay sleeps several times, and returns how late it has woken in all. A heartbeat and its answer also wake several threads
// in turn, so short stalls add up for them too.
func measureDelay(ctx context.Context) time.Duration {
	const sleeps, interval = 6, 10 * time.Millisecond
	began := time.Now()
	for range sleeps {
		if clock.Sleep(ctx, interval) != nil {
			return 0
		}
	}
	return time.Since(began) - sleeps*interval
}

// isDueToStalls reports whether a finding with this code and severity is what stalls of this host cause.
func isDueToStalls(code view.Code, isWarning bool) bool {
	return code == view.ManyElections && isWarning && hostHasStalled.Load()
}

// hasNoFinding reports whether status is green, or only warns about frequent elections after the test host has frozen briefly.
func hasNoFinding(status view.Status) bool {
	isReal := func(f view.Finding) bool { return !isDueToStalls(f.Code, f.Health == view.HealthWarning) }
	return status.Health == view.HealthOK || (len(status.Problems) > 0 && !slices.ContainsFunc(status.Problems, isReal))
}

// awaitHealthy waits until the machine's status is green and shows the address on holder. If the test host has frozen briefly, it
// tolerates the resulting warning about frequent elections.
func (m *machine) awaitHealthy(holder string) {
	m.t.Helper()
	m.awaitStatus("all is well on "+holder, func(v view.Status) bool {
		if v.Health == view.HealthOK {
			return strings.Contains(m.runIgnoringStatus("buoy status --check"), "OK: "+floatingIP.String()+" is on "+holder)
		}
		return hasNoFinding(v) && v.Addresses[0].Holder == holder && v.Addresses[0].State == view.AddressClaimed
	})
}

// awaitContentDoctor waits until `buoy doctor` finds nothing, apart from what stalls of this host cause.
func (m *machine) awaitContentDoctor() {
	m.t.Helper()
	testutil.Eventually(m.t, m.name+": the doctor finds nothing", func(ctx context.Context) error {
		var found []doctor.Finding
		out := m.runIgnoringStatus("buoy doctor --json 2>/dev/null")
		if err := json.Unmarshal([]byte(out), &found); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		for _, f := range found {
			if f.State != doctor.OK && f.State != doctor.Skipped && !isDueToStalls(f.Code, f.State == doctor.Warning) {
				_ = clock.Sleep(ctx, 2*time.Second) // The doctor also asks the cloud, which limits that.
				return fmt.Errorf("%s: %s", f.State, f.Found)
			}
		}
		return nil
	})
}
