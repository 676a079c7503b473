package election

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/cluster/replica"
)

// TestHeartbeatExpiresByTheShortestTimers also wants the loop to be woken then, and by the next heartbeat.
func TestHeartbeatExpiresByTheShortestTimers(t *testing.T) {
	own := Timing{Heartbeat: 900 * time.Millisecond, Election: 900 * time.Millisecond, Lease: 450 * time.Millisecond}
	const lan, wan = "300ms/300ms/150ms", "1s/1s/500ms"
	for name, tc := range map[string]struct {
		local  bool
		others []string
		want   time.Duration
	}{
		"equal timers":      {true, nil, 600 * time.Millisecond},
		"longer timers":     {true, []string{wan}, 600 * time.Millisecond},
		"unreadable timers": {true, []string{"", "fast"}, 600 * time.Millisecond},
		"shorter timers":    {true, []string{wan, lan, "600ms/600ms/300ms"}, 190 * time.Millisecond},
		"in a cloud":        {false, []string{lan}, 600 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			changes := make(chan time.Time, 10)
			links := New(nil, Options{
				Replica: &replica.Replica{}, Timing: own, Local: tc.local, Changed: func() { changes <- time.Now() },
			})
			links.SetOtherTimings(tc.others)
			links.noteHeartbeat("lb2", 1)
			expiry := time.Now().Add(tc.want)
			if !links.IsHeard("lb2", expiry.Add(-time.Millisecond)) || links.IsHeard("lb2", expiry) {
				t.Errorf("%s: the heartbeat does not expire after %v", name, tc.want)
			}
			time.Sleep(time.Second)
			links.noteHeartbeat("lb2", 1)
			var woken []time.Time
			for len(changes) > 0 {
				woken = append(woken, <-changes)
			}
			if !slices.ContainsFunc(woken, expiry.Equal) || !slices.ContainsFunc(woken, time.Now().Equal) {
				t.Errorf("%s: the loop was woken at %v", name, woken)
			}
		})
	}
}
