package daemon

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
)

// arrivalCache remembers where the clients of the floating IPs arrive on this machine, which does not change while the
// daemon runs. The zero value is ready for use, and is safe for concurrent use.
type arrivalCache struct {
	known atomic.Pointer[knownArrivals] // nil until the metadata service has answered
}

type knownArrivals struct {
	localAddrs []netip.Addr // in the order of the configuration
	forChecks  healthcheck.Arrivals
}

// fetch returns the local address of each floating IP, or nil if the metadata service has not answered yet.
func (c *arrivalCache) fetch(ctx context.Context, cfg *config.Config) []netip.Addr {
	if known := c.known.Load(); known != nil {
		return known.localAddrs
	}
	localAddrs, err := wiring.LocalAddrs(ctx, cfg)
	if err != nil {
		return nil
	}
	sorted, checksum := fsm.SortAddresses(cfg.FloatingIPs)
	arrivals := healthcheck.Arrivals{Checksum: checksum, AreCertain: cfg.Provider.Layer2 != nil}
	for _, ip := range sorted {
		arrivals.LocalAddrs = append(arrivals.LocalAddrs, localAddrs[slices.Index(cfg.FloatingIPs, ip)])
	}
	c.known.Store(&knownArrivals{localAddrs, arrivals})
	return localAddrs
}

// current returns what the last fetch has found, without waiting.
func (c *arrivalCache) current() healthcheck.Arrivals {
	return cmp.Or(c.known.Load(), &knownArrivals{}).forChecks
}

// fetchArrivals looks up where clients arrive before the first health check, so that a preferred balancer that lacks a
// bind does not take the address back. If the metadata service is slow, the check of the installation tries again.
func (p *parts) fetchArrivals(ctx context.Context) {
	if p.cfg.Node.Role == config.RoleWitness {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstReadingTimeout)
	defer cancel()
	p.arrivals.fetch(ctx, p.cfg)
}
