package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// healthRefreshInterval is how often the output of the checks is updated while their states do not change.
const healthRefreshInterval = time.Second

// reportHealth reports every change of a check to the node until ctx ends. Before it reports a new fault, it waits for
// the bridge to serve the clients. It signals on reloaded when HAProxy has a new process.
func reportHealth(ctx context.Context, m *healthcheck.Monitor, n *cluster.Node, br *bridgeState, reloaded chan<- struct{}) {
	var b restartTracker
	var lastProcess int
	for {
		statuses := m.Statuses()
		if process, _ := findHAProxyState(statuses); process != 0 && process != lastProcess {
			lastProcess = process
			wakeup.Send(reloaded)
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

// currentSite returns the backends, ports and host that clients use, which the checks of HAProxy need.
func (p *parts) currentSite() healthcheck.Site {
	ports, host := p.node.Ports()
	return healthcheck.Site{
		Demand: p.node.Demand(), Ports: ports, Host: host, IsStandby: p.node.IsStandby(),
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
