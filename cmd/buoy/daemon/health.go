package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
)

// healthRefresh is how often the output of the checks is updated while their states do not change.
const healthRefresh = time.Second

// reportHealth reports every change of a check to the node until ctx ends. A new fault waits for the bridge.
func reportHealth(ctx context.Context, m *healthcheck.Monitor, n *cluster.Node, br *bridge) {
	tick := time.NewTicker(healthRefresh)
	defer tick.Stop()
	var b balancer
	for {
		statuses := m.Statuses()
		checks, detect := checksOf(statuses)
		failed := b.failed
		returning, dead := b.update(ctx, statuses)
		if b.failed && !failed {
			br.await(ctx)
			checks, _ = checksOf(m.Statuses()) // the balancer may be back
		}
		n.SetHealth(checks, returning, cmp.Or(dead, detect))
		var again <-chan time.Time
		if returning {
			again = time.After(askInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.Changes():
		case <-tick.C:
		case <-again:
		}
	}
}

// site returns what clients use, for the checks of HAProxy.
func (p *parts) site() healthcheck.Site {
	ports, host := p.node.Ports()
	return healthcheck.Site{Demand: p.node.Demand(), Ports: ports, Host: host}
}

// checksOf converts the statuses for the cluster. detect is how long it took to notice the newest change.
func checksOf(statuses []healthcheck.Status) (checks []fsm.Check, detect time.Duration) {
	var newest time.Time
	for _, s := range statuses {
		checks = append(checks, fsm.Check{
			Name: s.Name, Known: s.Known, OK: s.OK, Fault: s.Fault, Warn: s.Warn, NoServer: s.NoServer, AllServersDown: s.AllServersDown,
			Missing: s.Missing, MissingTotal: s.MissingTotal, Service: s.Service,
			Weight: s.Weight, Output: s.Output, Cause: s.Cause, Since: s.Since, Process: s.Process,
		})
		if s.Since.After(newest) {
			newest, detect = s.Since, s.Detect
		}
	}
	return checks, detect
}
