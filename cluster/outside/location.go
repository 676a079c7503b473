package outside

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// locateInterval is how often the addresses of this machine and of the cloud's API are looked up again.
	locateInterval = time.Minute
	// locateRetryInterval is how soon the lookup of this machine's addresses is repeated as long as no lookup has found the
	// interface address at which the packets for a floating IP arrive.
	locateRetryInterval = 10 * time.Second
	// locateTimeout limits one lookup of addresses in the metadata service and DNS.
	locateTimeout = 5 * time.Second
)

// Location holds the addresses that a balancer needs for probing, and that come from the metadata service, the configuration or
// DNS rather than from the kernel. Any field may be empty if its lookup failed.
type Location struct {
	// LocalAddrs maps each floating IP to the address of this machine at which its packets arrive, such as DigitalOcean's anchor
	// address.
	LocalAddrs map[netip.Addr]netip.Addr
	// Public lists the machine's own addresses on the network that clients use. If it is empty, the source address of the default
	// route is used instead.
	Public []netip.Addr
	// API lists the resolved addresses of the cloud's API. It is empty without a cloud, or if the API is reached through a proxy.
	API []netip.AddrPort
}

// apiAddressesFor returns the addresses of the cloud's API that can be probed to test the internet access of ip. They are in the
// same address family as ip.
func (w *Watcher) apiAddressesFor(ip netip.Addr) []netip.AddrPort {
	return w.location.Load().selectAPIAddresses(ip, w.isPublicAddressReplaced())
}

// selectAPIAddresses returns the addresses of the cloud's API in the same family as ip. If publicReplaced is set, as at AWS, it
// omits private addresses: a VPC endpoint answers even when the machine has no internet access.
func (l *Location) selectAPIAddresses(ip netip.Addr, publicReplaced bool) (api []netip.AddrPort) {
	for _, endpoint := range l.API {
		if endpoint.Addr().Is4() == ip.Is4() && (!publicReplaced || isPublic(endpoint.Addr())) {
			api = append(api, endpoint)
		}
	}
	return api
}

// runLocationUpdates periodically looks up the addresses of this machine and of the cloud's API, until ctx ends. It runs in its
// own goroutine, because the lookups hang precisely when the network fails, and must not delay the detection of that failure.
func (w *Watcher) runLocationUpdates(ctx context.Context) {
	for {
		if w.settings.Load().Enabled || len(w.listDefaultPorts()) > 0 {
			w.updateLocation(ctx)
		}
		if clock.Sleep(ctx, w.location.Load().chooseInterval()) != nil {
			return
		}
	}
}

// chooseInterval returns how long to wait before looking up the addresses of this machine and of the cloud's API again. The wait
// is shorter while it is unknown at which of this machine's addresses the packets for the floating IPs arrive.
func (l *Location) chooseInterval() time.Duration {
	if len(l.LocalAddrs) == 0 {
		return locateRetryInterval
	}
	return locateInterval
}

// updateLocation looks up the addresses of this machine and of the cloud's API once, and stores them in the Watcher.
func (w *Watcher) updateLocation(ctx context.Context) {
	last := w.location.Load()
	next := fetchLocation(ctx, w.locate, last)
	w.location.Store(next)
	w.hasTriedToLocate.Store(true)
	if len(last.LocalAddrs) == 0 && len(next.LocalAddrs) > 0 {
		// Wake the Watcher now: the other members cannot probe this machine until it has reported its address.
		w.LogChanged()
	}
}

// fetchLocation calls locate, with a timeout, to look up the addresses of this machine and of the cloud's API. Fields that come
// back empty keep their value from last, so that known addresses survive an outage of the metadata service or DNS.
func fetchLocation(ctx context.Context, locate func(context.Context) Location, last *Location) *Location {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	next := locate(ctx)
	if len(next.LocalAddrs) == 0 {
		next.LocalAddrs = last.LocalAddrs
	}
	if len(next.Public) == 0 {
		next.Public = last.Public
	}
	if len(next.API) == 0 {
		next.API = last.API
	}
	return &next
}
