package healthcheck

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/healthcheck/proxies"
)

// TestUnserved: clients certainly get errors only when no server has been up for a while.
func TestUnserved(t *testing.T) {
	up, down := proxies.Servers{Known: true, Count: 1, Up: true, Proven: true}, proxies.Servers{Known: true, Count: 1}
	starting := proxies.Servers{Known: true, Count: 1, Up: true}
	onlyUnchecked := proxies.Servers{Known: true, Count: 2, Up: true, CheckedDown: true}
	for name, tc := range map[string]struct {
		before, then proxies.Servers
		lasting      time.Duration // of then
		want         bool
	}{
		"all servers are down":            {up, down, 4 * time.Second, true},
		"for one second":                  {up, down, time.Second, false},
		"HAProxy has just started":        {starting, starting, time.Minute, false},
		"it starts with all servers down": {down, up, time.Second, false},
		"only one without a check is up":  {up, onlyUnchecked, time.Minute, false},
	} {
		tr, at := newTracker(Spec{Rise: 1, Fall: 2}), t0
		see := func(s proxies.Servers) {
			tr = tr.applyResult(evaluateAnswers(socketResult{answer: answered, info: processInfo{pid: 7, servers: s}}, monitorResult{}, -20), at)
			at = at.Add(100 * time.Millisecond)
		}
		see(tc.before)
		for end := at.Add(tc.lasting); !at.After(end); {
			see(tc.then)
		}
		if got := tr.status.AllServersDown; got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
