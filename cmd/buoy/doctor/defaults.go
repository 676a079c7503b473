package doctor

import (
	"context"
	"slices"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/healthcheck"
)

// This file shows the values that the daemon takes from haproxy.cfg. It reads that file as the daemon's user, because
// the daemon cannot use what only root may read.

// findDefaultMonitor returns the monitor URL that the default check would find now.
func (d *doctor) findDefaultMonitor(ctx context.Context, check *config.HAProxyCheck) healthcheck.FoundMonitor {
	process, _ := healthcheck.QueryPID(ctx, check.Socket)
	if process == 0 {
		return healthcheck.FoundMonitor{}
	}
	in := hostcheck.Installation{Config: d.Config}
	in.HAProxy, _ = hostcheck.ReadHAProxy(process) // Without the file, the daemon has no URL either.
	return healthcheck.FoundMonitor{URL: in.FindMonitorURL(ctx), Process: process}
}

// describeDefaultMonitor says which monitor URL the default check has.
func describeDefaultMonitor(name string, monitor healthcheck.FoundMonitor) Finding {
	if monitor.URL != "" {
		return newOK(name, "it requests %s, a monitor-uri of haproxy.cfg", monitor.URL)
	}
	return newWarning(name,
		"add that line to the site's frontend, and reload HAProxy; or give the check a `monitor` in buoy.yaml",
		"a disabled frontend may go unnoticed, and a stats socket whose slots are taken looks like a hang: %s",
		hostcheck.NoMonitorURL)
}

// listDefaultPorts returns the ports of haproxy.cfg that the daemon watches while they have clients.
func (d *doctor) listDefaultPorts() []uint16 {
	if !d.Config.FindsPorts || !wiring.HasOutside(d.Config) {
		return nil
	}
	in := d.installation()
	in.HAProxy, _ = hostcheck.ReadHAProxy(d.healthResults().process) // Without the file, no port is known.
	if _, known := in.ListClientPorts(); !known {
		return nil
	}
	return in.ListDefaultPorts()
}

// describeDefaultPorts says which ports the daemon watches now, and which it would watch if they had clients.
func (d *doctor) describeDefaultPorts(defaults []uint16) Finding {
	status, _ := d.status() // Without a daemon, no port has had clients.
	watched, idle := slices.Clone(d.Config.Ports), []uint16(nil)
	for _, port := range defaults {
		isPort := func(row placement.BackendInUse) bool { return row.Name == fsm.PortName(port) }
		switch {
		case slices.Contains(watched, port):
		case status.Backends != nil && slices.ContainsFunc(status.Backends.InUse, isPort):
			watched = append(watched, port)
		default:
			idle = append(idle, port)
		}
	}
	const check = "arrival"
	switch {
	case len(idle) == 0:
		return newOK(check, "buoy watches %s", haproxycfg.DescribePorts(watched, " and "))
	case len(watched) == 0:
		return newOK(check, "buoy will watch %s when clients connect there", haproxycfg.DescribePorts(idle, " and "))
	}
	return newOK(check, "buoy watches %s, and will watch %s when clients connect there",
		haproxycfg.DescribePorts(watched, " and "), haproxycfg.DescribePorts(idle, " and "))
}
