package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestVerificationsEndWithATickInTheirRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 30 * time.Second
		seen := map[time.Duration]bool{}
		for range 1000 {
			time.Sleep(37 * time.Millisecond)
			delay := chooseVerifyDelay(interval)
			seen[delay.Truncate(tickInterval)] = true
			if end := time.Now().Add(delay); delay < 24*time.Second || delay > 36*time.Second || end.Nanosecond() != int(routineDelay) {
				t.Fatalf("%v, until %v", delay, end)
			}
		}
		if len(seen) < 12 {
			t.Errorf("the delays fall into %d seconds, want all", len(seen))
		}
	})
}
