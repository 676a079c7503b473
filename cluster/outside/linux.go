package outside

import (
	"context"
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
)

// Linux implements Network with this machine's kernel. It needs no privileges. Only Connect is safe for concurrent use.
type Linux struct {
	routes  *network.Routes
	sockets *network.Sockets
	// seed is used to hash the two endpoints of a connection into a Client.ID.
	seed maphash.Seed
	// closeEvents receives the kernel's notifications of closed TCP connections. It is nil while they are not subscribed to.
	closeEvents *network.Endings
	// closeEventsFailedAt is when the notifications of closed connections last failed or were too many. They stay off for a while
	// afterwards.
	closeEventsFailedAt time.Time
	host                hostInfo
}

var _ Network = (*Linux)(nil)

// OpenLinux opens the netlink sockets for querying routes and TCP connections. The caller must call Close on the result.
func OpenLinux() (*Linux, error) {
	routes, err := network.OpenRoutes()
	if err != nil {
		return nil, err
	}
	sockets, err := network.OpenSockets()
	if err != nil {
		routes.Close()
		return nil, err
	}
	return &Linux{routes: routes, sockets: sockets, seed: maphash.MakeSeed()}, nil
}

// Close closes the netlink sockets.
func (l *Linux) Close() {
	l.stopCloseEvents()
	l.routes.Close()
	l.sockets.Close()
}

// Route returns the route that the kernel would use for a packet, as `ip route get` does. from may be the zero Addr.
func (l *Linux) Route(from, to netip.Addr) (network.Route, error) { return l.routes.Lookup(from, to) }

// Queue returns how many connections wait to be accepted at a local address, and whether any program listens there.
func (l *Linux) Queue(address netip.AddrPort) (waiting int, listening bool, err error) {
	return l.sockets.Queue(address)
}

// FindListeners returns where the sockets listen that get the connections to the ports at each of these addresses.
func (l *Linux) FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error) {
	return l.sockets.FindListeners(ips, ports)
}

// HalfOpen sends a SYN to each address without completing the handshake, and returns one error per address: nil if the SYN was
// accepted.
func (l *Linux) HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error {
	return network.HalfOpen(ctx, addresses)
}

// Connect opens a TCP connection from the given local address, and closes it again without sending data.
func (l *Linux) Connect(ctx context.Context, from netip.Addr, to netip.AddrPort) error {
	return network.ConnectFrom(ctx, from, to)
}
