package outside

import (
	"context"
	"errors"
	"hash/maphash"
	"net/netip"
	"slices"
	"strconv"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/proc"
)

// errHidden is returned by Clients if the connections of the balancer are in a network namespace that buoy cannot find.
var errHidden = errors.New("the balancer's connections are in another network namespace")

// Linux is the Network of this machine. It needs no privileges. Only Connect is safe for concurrent use.
type Linux struct {
	routes  *network.Routes
	sockets *network.Sockets
	seed    maphash.Seed
}

var _ Network = (*Linux)(nil)

// OpenLinux returns the Network of this machine, which the caller must close.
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

// Close ends the connections to the kernel.
func (l *Linux) Close() {
	l.routes.Close()
	l.sockets.Close()
}

// Route looks up a route in the kernel.
func (l *Linux) Route(from, to netip.Addr) (network.Route, error) { return l.routes.Lookup(from, to) }

// Queue returns whether a socket listens at address, and how many connections wait there.
func (l *Linux) Queue(address netip.AddrPort) (waiting int, listening bool, err error) {
	return l.sockets.Queue(address)
}

// HalfOpen probes other members.
func (l *Linux) HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error {
	return network.HalfOpen(ctx, addresses)
}

// Connect probes the cloud's API.
func (l *Linux) Connect(ctx context.Context, from netip.Addr, to netip.AddrPort) error {
	return network.ConnectFrom(ctx, from, to)
}

// Clients lists the connections on this machine and, if the balancer runs in a container, in that container.
func (l *Linux) Clients(localAddr netip.Addr, ports []uint16, process int, isClient func(netip.Addr) bool) (map[uint64]bool, error) {
	own, err := network.Addresses()
	if err != nil {
		return nil, err
	}
	isOwn := func(ip netip.Addr) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == ip })
	}
	found := map[uint64]bool{}
	add := func(c network.Connection) {
		isHealthCheck := isOwn(c.Remote.Addr()) || c.Remote.Addr() == c.Local.Addr()
		if !isHealthCheck && isClient(c.Remote.Addr()) {
			found[maphash.Comparable(l.seed, c)] = true
		}
	}
	translated := !isOwn(localAddr) // The network then delivers the packets to any address of this machine.
	for _, port := range ports {
		if err := l.sockets.Connections(port, func(c network.Connection) {
			if translated || c.Local.Addr() == localAddr {
				add(c)
			}
		}); err != nil {
			return nil, err
		}
	}
	if shares, err := network.SharesNetwork(process); process != 0 && err == nil && !shares {
		return found, addContainerClients(process, ports, add)
	}
	if !l.acceptsOnThisMachine(localAddr, ports) {
		return nil, errHidden
	}
	return found, nil
}

// addContainerClients calls add for the connections that the container of the process has accepted at these ports. If the
// container does not listen at all of these ports, Docker maps the ports, and every listening port of the container counts.
func addContainerClients(process int, ports []uint16, add func(network.Connection)) error {
	var connections []network.Connection
	var listening []uint16
	err := network.SocketsOf(process,
		func(c network.Connection) { connections = append(connections, c) },
		func(at netip.AddrPort) { listening = append(listening, at.Port()) })
	if slices.ContainsFunc(ports, func(port uint16) bool { return !slices.Contains(listening, port) }) {
		ports = listening
	}
	for _, c := range connections {
		if slices.Contains(ports, c.Local.Port()) {
			add(c)
		}
	}
	return err
}

// acceptsOnThisMachine reports whether the connections to one of these ports end in this network namespace. A container's
// runtime may listen at a port only to reserve it, while the kernel forwards the clients to the container.
func (l *Linux) acceptsOnThisMachine(localAddr netip.Addr, ports []uint16) bool {
	return slices.ContainsFunc(ports, func(port uint16) bool {
		_, listening, _ := l.sockets.Queue(netip.AddrPortFrom(localAddr, port)) // After an error, nothing is known to listen.
		return listening && !isPublishedByDocker(port)
	})
}

// isPublishedByDocker reports whether Docker publishes a container at this port.
func isPublishedByDocker(port uint16) bool {
	return slices.ContainsFunc(proc.All(), func(p proc.Process) bool {
		if p.Name() != "docker-proxy" {
			return false
		}
		args := p.List("cmdline")
		i := slices.Index(args, "-host-port")
		return i >= 0 && i+1 < len(args) && args[i+1] == strconv.Itoa(int(port))
	})
}
