package outside

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// This file lets the standby of a two-node cluster detect that it has lost internet access itself. Its requests to the holder
// then fail although the holder may be serving. If the standby held those failures against the holder, it would take the floating
// IP as soon as its own link came back.

// maxAPIAddresses is how many IP addresses of the cloud's API a Comparer tries at once, to test whether its machine is online.
const maxAPIAddresses = 3

// Run periodically looks up the addresses of this machine and of the cloud's API while two-node failover (`pair: true`) is on,
// until ctx ends. Compare needs these addresses when the holder stops responding, and by then a network fault may have made the
// metadata service and DNS unreachable.
func (c *Comparer) Run(ctx context.Context) {
	for c.options.Locate != nil && ctx.Err() == nil {
		var due <-chan time.Time
		if c.options.Enabled() {
			location := c.updateLocation(ctx)
			for ip := range location.LocalAddrs {
				// Called for its side effect: it records that a route exists, so that its loss can be detected later.
				c.detectMissingRoute(ip, netip.Addr{})
			}
			due = time.After(location.chooseInterval())
		}
		select {
		case <-ctx.Done():
		case <-due:
		case <-c.configChanged:
		}
	}
}

// updateLocation looks up the addresses of this machine and of the cloud's API once, stores them in the Comparer, and returns
// them.
func (c *Comparer) updateLocation(ctx context.Context) *Location {
	c.locateMu.Lock()
	defer c.locateMu.Unlock()
	location := fetchLocation(ctx, c.options.Locate, c.location.Load())
	c.location.Store(location)
	return location
}

// ConfigChanged tells Run that the configuration was reloaded, so that Run checks again whether two-node failover (`pair`) is on.
// It never blocks.
func (c *Comparer) ConfigChanged() { wakeup.Send(c.configChanged) }

// detectMissingRoute reports whether this machine lacks a working route to the holder, or to the internet for the clients of the
// floating IP. holder may be the zero Addr. A missing default route counts only if an earlier call saw that route, because a
// machine whose clients are all on the local segment needs none.
func (c *Comparer) detectMissingRoute(ip, holder netip.Addr) bool {
	if c.options.Locate == nil {
		return false
	}
	// Look up the route with the source address that replies to clients have, because policy routing may depend on it.
	var sender netip.Addr
	if local, known := c.location.Load().LocalAddrs[ip]; known && c.isLocal(local) {
		sender = local
	}
	route, err := c.lookupRoute(sender, internetAddrFor(ip))
	if err == nil && route.Carrier {
		c.hadRoute.Store(ip, true)
	}
	_, hadRoute := c.hadRoute.Load(ip)
	hasPublicRoute := err == nil && !ip.IsPrivate()
	if isRouteBroken(route, err) && (hadRoute || hasPublicRoute) {
		return true
	}
	return holder.IsValid() && isRouteBroken(c.lookupRoute(netip.Addr{}, holder))
}

// isRouteBroken reports whether the result of a route lookup proves that packets cannot leave: there is no route, or its
// interface has no carrier. A lookup that failed for another reason proves nothing.
func isRouteBroken(route network.Route, err error) bool {
	lacksCarrier := err == nil && !route.Local && !route.Carrier
	return errors.Is(err, network.ErrNoRoute) || lacksCarrier
}

// detectAPIFailure waits briefly, then connects to the cloud's API, and reports whether all attempts failed or were cut short by
// ctx. It returns false without connecting if ctx ends during the wait, or if the API has no address that would test internet
// access, as behind a proxy.
func (c *Comparer) detectAPIFailure(ctx context.Context, ip netip.Addr) bool {
	api := c.location.Load().selectAPIAddresses(ip, c.options.PublicReplaced)
	if len(api) == 0 || clock.Sleep(ctx, c.timeouts.apiDelay) != nil {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var connected atomic.Bool
	var wg sync.WaitGroup
	for _, endpoint := range api[:min(len(api), maxAPIAddresses)] {
		wg.Go(func() {
			if network.ConnectFrom(ctx, netip.Addr{}, endpoint) == nil {
				connected.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return !connected.Load()
}

// isLocal reports whether ip is configured on this machine. It asks the routing table, and falls back to the list of interface
// addresses if that lookup fails.
func (c *Comparer) isLocal(ip netip.Addr) bool {
	route, err := c.lookupRoute(netip.Addr{}, ip)
	if err != nil && !errors.Is(err, network.ErrNoRoute) {
		return network.IsOwn(ip)
	}
	return route.Local
}

// lookupRoute returns the route that the kernel would use for a packet. It opens a new netlink socket for each call, which makes
// it safe for concurrent use.
func lookupRoute(from, to netip.Addr) (network.Route, error) {
	routes, err := network.OpenRoutes()
	if err != nil {
		return network.Route{}, err
	}
	defer routes.Close()
	return routes.Lookup(from, to)
}
