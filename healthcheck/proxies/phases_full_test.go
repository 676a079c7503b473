//go:build full

package proxies

import (
	"testing"
	"time"
)

// TestASharedFailureMovesNothing: the holder's check fails at once, and the standby's as late as possible. The outage is a restart
// that ends at an awkward moment, or a long one.
func TestASharedFailureMovesNothing(t *testing.T) {
	const s = time.Second
	for _, settings := range []checkSettings{
		defaultChecks,
		{s, s, 3},
		{s, s, 5},
		{3 * s, 3 * s, 2},
		{4 * s, 4 * s, 2},
		{5 * s, 5 * s, 2},
		{10 * s, 10 * s, 3},
		{3 * s, 3 * s, 1},
		{2 * s, s / 2, 3},
		{3 * s, s, 3},
		{5 * s, s, 3},
		{5 * s, 2 * s, 3},
		{5 * s, s, 4},
		{6 * s, s, 5},
		{8 * s, 4 * s, 3},
	} {
		downAfter := time.Duration(settings.fall-1) * settings.fastinter
		standby := checkPhases{settings.inter, 900 * time.Millisecond} // It reads just before its check.
		for _, holder := range []checkPhases{{modelStep, holderInterval}, {modelStep, s}} {
			for _, outage := range []time.Duration{max(downAfter+modelStep, settings.inter), downAfter + settings.inter + modelStep, downAfter + 8*s} {
				if took := playOutage(t, settings, holder, standby, true, outage); took != 0 {
					t.Errorf("inter %v fastinter %v fall %d, phases %v, outage of %v: the address has moved after %v",
						settings.inter, settings.fastinter, settings.fall, holder, outage, took)
				}
			}
		}
	}
}
