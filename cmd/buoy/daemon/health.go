package daemon

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

const (
	// healthRefreshInterval is how often the output of the checks is updated while their states do not change.
	healthRefreshInterval = time.Second
	// firstReadingTimeout limits a starting daemon's wait for haproxy.cfg, which may be on a dead disk, and for the
	// metadata service.
	firstReadingTimeout = time.Second
)

// reportHealth reports every change of a check to the node until ctx ends. Before it reports a new fault, it waits for
// the bridge to serve the clients. It signals on haproxyReloaded when HAProxy has a new process.
func (p *parts) reportHealth(ctx context.Context) {
	m, n, br := p.monitor, p.node, &p.bridge
	var b restartTracker
	var lastProcess int
	var portsDueAt time.Time // until then, only a fault is reported before the default ports are known
	for {
		statuses := m.Statuses()
		if process, _ := findHAProxyState(statuses); process != 0 && process != lastProcess {
			wakeup.Send(p.haproxyReloaded)
			if lastProcess == 0 && p.current.Load().FindsPorts {
				portsDueAt = time.Now().Add(firstReadingTimeout)
			}
			lastProcess = process
		}
		if time.Now().Before(portsDueAt) {
			awaitDefaultPorts(ctx, p.haproxyRead, portsDueAt, m)
			statuses = m.Statuses()
		}
		checks, detect := convertChecks(statuses)
		hadFailed := b.failed
		returning, dead := b.update(ctx, statuses)
		if b.failed && !hadFailed {
			br.waitUntilServing(ctx)
			checks, _ = convertChecks(m.Statuses()) // The balancer may have come back during the wait.
		}
		n.SetHealth(checks, returning, cmp.Or(dead, detect))
		var again <-chan time.Time
		if returning {
			again = time.After(systemdPollInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.Changes():
		case <-time.After(clock.UntilNext(healthRefreshInterval)):
		case <-again:
		}
	}
}

// awaitDefaultPorts waits until hasRead is closed after the first reading of haproxy.cfg. A preferred balancer that
// lacks a port would otherwise take the address back before it has reported that. A fault ends the wait, because it may
// call for a failover.
func awaitDefaultPorts(ctx context.Context, hasRead <-chan struct{}, deadline time.Time, monitor *healthcheck.Monitor) {
	timeout := time.After(time.Until(deadline))
	for !slices.ContainsFunc(monitor.Statuses(), func(s healthcheck.Status) bool { return s.Known && s.Fault }) {
		select {
		case <-monitor.Changes():
		case <-hasRead:
			return
		case <-ctx.Done():
			return
		case <-timeout:
			return
		}
	}
}

// currentSite returns the backends, ports and host that clients use, which the checks of HAProxy need.
func (p *parts) currentSite() healthcheck.Site {
	ports, host := p.node.Ports()
	monitor := p.defaultMonitor.current()
	return healthcheck.Site{
		Demand: p.node.Demand(), Ports: ports, Arrivals: p.arrivals.current(), Host: host,
		IsStandby: p.node.IsStandby(), Monitor: monitor,
		Ask: p.askOwnBalancer, Certificate: p.certificates.refreshState, ExpiredCertificates: p.certificates.countExpired,
	}
}

// convertChecks converts the statuses of the health checks to the cluster's type. detect is how long it took to notice
// the newest change.
func convertChecks(statuses []healthcheck.Status) (checks []fsm.Check, detect time.Duration) {
	var newest time.Time
	for _, s := range statuses {
		checks = append(checks, fsm.Check{
			Name: s.Name, Known: s.Known, OK: s.OK, Fault: s.Fault, Warn: s.Warn, NoServer: s.NoServer, AllServersDown: s.AllServersDown,
			Missing: s.Missing, MissingTotal: s.MissingTotal, Service: s.Service,
			Weight: s.Weight, Output: s.Output, Cause: s.Cause, TimedOut: s.TimedOut, Since: s.Since, Process: s.Process,
		})
		if s.Since.After(newest) {
			newest, detect = s.Since, s.Detect
		}
	}
	return checks, detect
}
