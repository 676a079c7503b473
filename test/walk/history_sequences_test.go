package walk

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestHistoryOfSequences lets a fault that does no harm last, before one comes that does. The history must have only
// the second as an outage, with its time and its length.
func TestHistoryOfSequences(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withBridge := threeRanked
	withBridge.bridge, withBridge.moveAfter = true, time.Minute
	killHAProxy := func(s *site) { s.lb(1).setFaults(haproxyDies) }
	for name, test := range map[string]struct {
		shape             shape
		harmless, harmful func(*site)
	}{
		"the bridge serves, and the power fails": {withBridge, killHAProxy, func(s *site) { s.lb(1).powerOff() }},
		"a standby is isolated, and HAProxy dies": {
			threeRanked.withProvider(layer2),
			func(s *site) { s.lb(2).setFaults(func(f *faults) { f.isolated = true }) },
			killHAProxy,
		},
		"the quorum is lost, and HAProxy dies": {
			threeRanked, func(s *site) { s.lb(2).powerOff(); s.lb(3).powerOff() }, killHAProxy,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSite(t, test.shape.withHistory(), func(s *site) {
				test.harmless(s)
				s.advance(50 * time.Second)
				began := time.Now()
				test.harmful(s)
				s.await(30*time.Second, s.allClientsServed)
				down := time.Since(began)
				s.advance(30*time.Second - down)
				s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
				s.advance(30 * time.Second)
				s.repairAll()
				s.advance(settle)

				rows := slices.DeleteFunc(s.lb(2).collectFaults(), func(f view.Fault) bool { return len(f.Outages) == 0 })
				if len(rows) != 1 {
					s.failf("want one outage, got %+v", rows)
					return
				}
				spans := rows[0].Outages
				from, to := spans[0].At.Sub(began), spans[len(spans)-1].Until.Sub(began)
				if from.Abs() > 2*time.Second || (to-down).Abs() > 2*time.Second {
					s.failf("clients have failed for %v, but the history says from %v to %v", down, from, to)
				}
			})
		})
	}
}

// TestHistoryOfShortOutagesWithoutQuorum: each outage is over before the inquiry that has seen it returns.
func TestHistoryOfShortOutagesWithoutQuorum(t *testing.T) {
	testutil.SlowWithRace(t)
	const count = 8
	withSite(t, threeRanked.withHistory(), func(s *site) {
		s.lb(2).powerOff()
		s.lb(3).powerOff()
		for range count {
			s.advance(20300 * time.Millisecond)
			s.lb(1).setFaults(haproxyDies)
			s.advance(3500 * time.Millisecond)
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = false })
		}
		s.advance(10 * time.Second)
		rows := slices.DeleteFunc(s.lb(1).collectFaults(), func(f view.Fault) bool { return len(f.Outages) == 0 })
		if len(rows) != count {
			s.failf("%d of %d outages have a row", len(rows), count)
		}
	})
}

// TestHistoryOfRestartOfAll stops one daemon after the other on an own network, and starts them again at once.
func TestHistoryOfRestartOfAll(t *testing.T) {
	testutil.SlowWithRace(t)
	withSite(t, threeRanked.withProvider(layer2).withHistory(), func(s *site) {
		for number := 1; number <= 3; number++ {
			s.lb(number).stopDaemon(false)
		}
		s.advance(time.Second)
		s.repairAll()
		s.advance(settle)
		if !slices.ContainsFunc(s.lb(1).collectFaults(), func(f view.Fault) bool { return len(f.Outages) > 0 }) {
			s.failf("the history has no outage")
		}
	})
}
