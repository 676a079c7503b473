package hostcheck

import (
	"context"
	"net/http"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/healthcheck"
)

// This file finds the values that the daemon takes from haproxy.cfg if buoy.yaml leaves out `ports` or `checks`.

// monitorSearchTimeout limits the requests of FindMonitorURL together.
const monitorSearchTimeout = 2 * time.Second

// NoMonitorURL says why FindMonitorURL may find nothing.
const NoMonitorURL = "buoy cannot read haproxy.cfg, or no frontend answers it at `monitor-uri " +
	config.MonitorPath + "`"

// ListDefaultPorts returns the ports that setup would write into a new buoy.yaml. It returns nil if buoy.yaml lists
// ports, or if haproxy.cfg is not known.
func (in Installation) ListDefaultPorts() []uint16 {
	if !in.Config.FindsPorts || in.HAProxy == nil || in.LocalAddrs == nil {
		return nil
	}
	host := in.HAProxyHost()
	host.Ports = nil
	ports, _ := in.HAProxy.ComparePorts(host, nil)
	return ports
}

// FindMonitorURL returns the monitor URL for the default check, or "" if there is none. The URL must answer now: one
// that has never worked would take a serving balancer out of service.
func (in Installation) FindMonitorURL(ctx context.Context) string {
	if in.HAProxy == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, monitorSearchTimeout)
	defer cancel()
	for _, url := range in.HAProxy.ListMonitorURLs(in.HAProxyHost()) {
		check := healthcheck.HTTP{
			URL: url, Options: healthcheck.RequestOptions{Insecure: true},
			Status: []int{http.StatusOK, http.StatusServiceUnavailable},
		}
		if check.Check(ctx).State == healthcheck.Healthy {
			return url
		}
	}
	return ""
}
