package bridge

import (
	"testing"
	"time"
)

func TestDecision(t *testing.T) {
	const ms = time.Millisecond
	type check struct {
		at           time.Duration
		down, target bool
		want         Mode
	}
	for name, checks := range map[string][]check{
		"HAProxy restarts at once: the bridge stays on for a second": {
			{0, false, true, Off},
			{20 * ms, true, true, On},
			{40 * ms, false, true, On},
			{60 * ms, false, true, On},
			{1020 * ms, false, true, Off},
			{1040 * ms, false, true, Off},
		},
		"one good check is not enough": {
			{0, true, true, On}, {2000 * ms, false, true, On}, {2020 * ms, true, true, On}, {2040 * ms, false, true, On}, {2060 * ms, false, true, Off},
		},
		"without a target HAProxy's port refuses clients, until there is one": {
			{0, true, false, Impossible}, {20 * ms, true, false, Impossible}, {40 * ms, true, true, On}, {60 * ms, true, false, Impossible},
		},
		"HAProxy returns while there is no target": {
			{0, true, false, Impossible}, {20 * ms, false, false, Impossible}, {40 * ms, false, false, Off},
		},
		"a missing target matters only if HAProxy is down": {{0, false, false, Off}, {20 * ms, false, true, Off}},
	} {
		d, start := decision{mode: Off}, time.Unix(1, 0)
		for _, c := range checks {
			before := d
			if d = d.afterCheck(c.down, c.target, start.Add(c.at)); d.mode != c.want {
				t.Errorf("%s: after %v %s, want %s", name, c.at, d.mode, c.want)
			}
			if changed := d.mode != before.mode; changed != d.since.Equal(start.Add(c.at)) {
				t.Errorf("%s: after %v %s since %v", name, c.at, d.mode, d.since.Sub(start))
			}
		}
	}
}
