package outside

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
)

// Network is the Watcher's access to a machine's routes and sockets. [Linux] is the real implementation; the tests of package
// cluster use a simulation.
type Network interface {
	// Route returns the route that the kernel would use for a packet, like [network.Routes.Lookup]. from may be the zero Addr.
	Route(from, to netip.Addr) (network.Route, error)
	// Queue returns how many connections wait to be accepted at an address and port of this machine, and whether any program
	// listens there.
	Queue(address netip.AddrPort) (waiting int, listening bool, err error)
	// FindListeners returns where the sockets listen that get the connections to the ports at each of these addresses,
	// like [network.Sockets.FindListeners].
	FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error)
	// HalfOpen sends a SYN to all addresses at once, without completing the handshakes. It returns one error per address: nil if
	// the SYN was accepted, and an error that wraps syscall.ECONNREFUSED if it was refused.
	HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error
	// Connect opens a TCP connection from the given local address, and closes it again without sending data. It may be called
	// concurrently with itself and the other methods.
	Connect(ctx context.Context, from netip.Addr, to netip.AddrPort) error
	// Sample lists the connections of clients that match the query. An error means that the connections cannot be seen. A query
	// without addresses announces that sampling stops for now, so that resources can be released.
	Sample(query Query) (Sample, error)
}

// Query selects the TCP connections for Network.Sample to list. Connections from the machine itself are never listed.
type Query struct {
	// At lists the addresses and ports on this machine at which the balancer accepts clients.
	At []netip.AddrPort
	// Process is the PID of the balancer, or 0 if it is unknown. It is needed to find the connections if the balancer runs in a
	// container.
	Process int
	// IsClient reports whether a connection from this remote address should be listed. It excludes other members, for example.
	IsClient func(from netip.Addr) bool
	// Limit is the maximum number of connections to read from the kernel, or 0 to read them all.
	Limit int
}

// Sample is a snapshot of the connections of clients to the balancer.
type Sample struct {
	// Clients lists the connections. Connections that appear in two consecutive samples have the same order in both.
	Clients []Client
	// IsComplete is false if reading stopped at Query.Limit, so that there may be more connections.
	IsComplete bool
}

// Client is a client's TCP connection to the balancer that is open, or was closed since the previous sample.
type Client struct {
	// ID identifies the connection across samples.
	ID uint64
	// At is the entry of Query.At at which the connection arrived. Its IP address is zero if NAT has changed the destination
	// address, and the whole value is zero if the port was changed too, as by Docker's port mapping.
	At netip.AddrPort
	// Idle is the time since the client last sent or acknowledged data. It is network.NeverActive for a closed connection. In a
	// container the time is not available, so Idle is 0 for an established connection without retransmissions, and
	// network.NeverActive otherwise.
	Idle time.Duration
	// IsCloseEvent is true if the entry comes from a notification that the connection was closed. Such entries follow
	// the open connections, and do not keep their order.
	IsCloseEvent bool
}
