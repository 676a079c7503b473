package public

import (
	"testing"
	"time"

	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

func TestLimitsOfAPair(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		row          string
		ours, theirs time.Duration
		passes       bool
	}{
		{"lost", 1500 * ms, 1200 * ms, true},
		{"lost", 1600 * ms, 1200 * ms, false},
		{"lost", 3300 * ms, forever, true},
		{"lost", 3400 * ms, forever, false},
		{"lost", forever, forever, false},
		{"both-lost", forever, 1200 * ms, true},
	} {
		trials, err := PairTrials([]string{c.row}, 1)
		if err != nil {
			t.Fatal(err)
		}
		trials[0].Outage, trials[0].Lasts = c.ours, c.ours == forever
		trials[1].Outage, trials[1].Lasts = c.theirs, c.theirs == forever
		if err := JudgePairSpeed(trials); (err == nil) != c.passes {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
