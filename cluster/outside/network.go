package outside

import (
	"context"
	"net/netip"

	"github.com/buoy-lb/buoy/internal/network"
)

// Network is a machine's network, as a Watcher uses it. [Linux] is the real one; the tests of package cluster simulate one.
type Network interface {
	// Route is [network.Routes.Lookup].
	Route(from, to netip.Addr) (network.Route, error)
	// Queue is [network.Sockets.Queue].
	Queue(address netip.AddrPort) (waiting int, listening bool, err error)
	// HalfOpen is [network.HalfOpen].
	HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error
	// Connect is [network.ConnectFrom]. It may be called beside the other methods.
	Connect(ctx context.Context, from netip.Addr, to netip.AddrPort) error
	// Clients returns a hash of each connection from another machine to these ports of localAddr, if isClient accepts that
	// machine's address. process is the ID of the balancer's process, or 0 if it is not known. An error means that the
	// connections cannot be seen.
	Clients(localAddr netip.Addr, ports []uint16, process int, isClient func(netip.Addr) bool) (map[uint64]bool, error)
}
