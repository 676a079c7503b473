//go:build full

package healthcheck

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// TestOptionalMonitor: if haproxy.cfg has lost its monitor-uri, the application answers, perhaps late. That is a fault
// only if the URL is not optional, and HAProxy still fails when it does not serve.
func TestOptionalMonitor(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "frontend www\n  http-request return status 404 if { path /lost }", "-W")
	check := func(path string, optional bool) Result {
		c := NewHAProxy(h.socket, "http://"+h.www+path, -20)
		defer c.Close()
		c.MonitorOptional = optional
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return c.Check(ctx)
	}
	for _, path := range []string{"/lost", "/hold"} {
		if r := check(path, false); r.State != HardFailure || r.Cause != fsm.CauseDataPath {
			t.Errorf("%s: %+v, want a hard failure", path, r)
		}
		if r := check(path, true); r.State != SoftFailure || r.Cause != fsm.CauseMonitorURL || r.Weight != 0 || !strings.Contains(r.Output, "may have removed monitor-uri") {
			t.Errorf("%s is optional: %+v, want a warning", path, r)
		}
	}
	h.admin("shutdown frontend www") // the master keeps the listener, but does not accept
	if r := check("/lost", true); r.State != HardFailure {
		t.Errorf("the frontend is down: %+v, want a hard failure", r)
	}
}
