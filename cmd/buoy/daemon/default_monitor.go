package daemon

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/healthcheck"
)

// monitorTracker follows the monitor URL that the default check takes from haproxy.cfg. Only one goroutine may call
// update.
type monitorTracker struct {
	log   hclog.Logger
	found atomic.Pointer[healthcheck.FoundMonitor]
}

// update looks for the URL of the HAProxy with this process ID. A process keeps its URL, because a change of
// haproxy.cfg has no effect until the next reload, and a URL that stops answering is a fault.
func (t *monitorTracker) update(ctx context.Context, process int, in hostcheck.Installation) {
	last := t.current()
	if process == last.Process && last.URL != "" {
		return
	}
	next := healthcheck.FoundMonitor{URL: in.FindMonitorURL(ctx), Process: process}
	t.found.Store(&next)
	switch {
	case next.URL == "" && (last.URL != "" || last.Process == 0):
		t.log.Warn("the default check has no monitor URL", "reason", hostcheck.NoMonitorURL)
	case next.URL != last.URL:
		t.log.Info("the default check has a monitor URL from haproxy.cfg", "url", next.URL)
	}
}

// current returns the URL that was last found.
func (t *monitorTracker) current() healthcheck.FoundMonitor {
	if found := t.found.Load(); found != nil {
		return *found
	}
	return healthcheck.FoundMonitor{}
}
