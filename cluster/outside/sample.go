package outside

import (
	"errors"
	"hash/maphash"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/proc"
)

const (
	// hostInfoLifetime is how long this machine's addresses and container setup are cached for sampling connections. They rarely
	// change, and are expensive to look up.
	hostInfoLifetime = 30 * time.Second
	// maxCloseEvents is the most kernel notifications of closed TCP connections to read each time the client connections are
	// listed. The notifications reveal clients that came and went between two listings. A machine with more of them is busy
	// enough to have open connections in every listing, so the notifications are then switched off for a while.
	maxCloseEvents = 300
	// closeEventsPause is how long the kernel's notifications of closed connections stay switched off after there were too many,
	// or after an error.
	closeEventsPause = 30 * time.Second
)

// errHidden is returned by Sample if the balancer accepts its connections in a network namespace that buoy cannot find, such as
// that of a container whose process is unknown.
var errHidden = errors.New("the balancer's connections are in another network namespace")

// hostInfo caches the facts about this machine that are needed to find the balancer's connections and to recognize local health
// checks among them.
type hostInfo struct {
	readAt time.Time
	// process is the PID of the balancer for which this information was gathered, or 0 if the PID is unknown.
	process int
	// ownAddrs lists the addresses on this machine's interfaces.
	ownAddrs []netip.Prefix
	// inContainer is true if the balancer's process runs in a different network namespace than buoy.
	inContainer bool
	// publishedByDocker caches, by port, whether Docker forwards that port to a container. Ports are added when they are first
	// looked up.
	publishedByDocker map[uint16]bool
}

// updateHostInfo reads this machine's addresses and checks whether the balancer's process runs in a container, unless the cached
// information is recent and is about the same process.
func (l *Linux) updateHostInfo(process int) error {
	if time.Since(l.host.readAt) < hostInfoLifetime && process == l.host.process {
		return nil
	}
	own, err := network.Addresses()
	if err != nil {
		return err
	}
	shares, err := network.SharesNetwork(process)
	inContainer := process != 0 && err == nil && !shares
	l.host = hostInfo{
		readAt: time.Now(), process: process, ownAddrs: own, inContainer: inContainer, publishedByDocker: map[uint16]bool{},
	}
	return nil
}

func (h hostInfo) isOwnAddress(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.ContainsFunc(h.ownAddrs, func(prefix netip.Prefix) bool { return prefix.Addr() == ip })
}

// Sample lists the connections of clients that match the query, on this machine and in the balancer's container if it has one.
// Outside a container it includes connections that were closed since the previous sample, so that short connections are not
// missed.
func (l *Linux) Sample(query Query) (Sample, error) {
	if len(query.At) == 0 {
		l.stopCloseEvents()
		return Sample{}, nil
	}
	if err := l.updateHostInfo(query.Process); err != nil {
		return Sample{}, err
	}
	var sample Sample
	read := 0
	add := func(conn network.Connection, endpoint netip.AddrPort) bool {
		from := conn.Remote.Addr()
		if isHealthCheck := l.host.isOwnAddress(from) || from == conn.Local.Addr(); !isHealthCheck && query.IsClient(from) {
			id := maphash.Comparable(l.seed, [2]netip.AddrPort{conn.Local, conn.Remote})
			sample.Clients = append(sample.Clients, Client{ID: id, At: endpoint, Idle: conn.Idle})
		}
		read++
		sample.IsComplete = read != query.Limit
		return sample.IsComplete
	}
	sample.IsComplete = true
	endpoints := l.findLocalEndpoints(query.At)
	addIfWanted := func(conn network.Connection) bool {
		i := slices.IndexFunc(endpoints, func(endpoint netip.AddrPort) bool {
			return endpoint == conn.Local || endpoint == netip.AddrPortFrom(netip.Addr{}, conn.Local.Port())
		})
		return i < 0 || add(conn, endpoints[i])
	}
	err := l.sockets.Connections(endpoints, addIfWanted)
	listed := len(sample.Clients)
	l.readCloseEvents(func(conn network.Connection) {
		// Add closed connections only if the listing of open connections was not cut off at its limit. Otherwise an old
		// connection that had never been listed would look like a new client when it closes. A socket without a remote port was a
		// listener.
		if sample.IsComplete && conn.Remote.Port() != 0 {
			addIfWanted(conn)
		}
	})
	for i := listed; i < len(sample.Clients); i++ {
		sample.Clients[i].IsCloseEvent = true
	}
	switch {
	case err != nil || !sample.IsComplete:
		return sample, err
	case l.host.inContainer:
		err = sampleContainer(query, add)
	case query.Limit == 0 && !l.acceptsOnThisMachine(query.At):
		err = errHidden
	}
	return sample, err
}

// readCloseEvents calls visit for each TCP connection that was closed since the previous call, and subscribes to the kernel's
// notifications if necessary. If subscribing or reading fails, or there are too many notifications, it does nothing for 30 s. It
// returns no error, because the only consequence is that very short client connections go unnoticed.
func (l *Linux) readCloseEvents(visit func(network.Connection)) {
	if time.Since(l.closeEventsFailedAt) < closeEventsPause {
		return
	}
	var err error
	if l.closeEvents == nil {
		l.closeEvents, err = network.OpenEndings()
	}
	if err == nil {
		err = l.closeEvents.Read(maxCloseEvents, visit)
	}
	if err != nil {
		l.stopCloseEvents()
		l.closeEventsFailedAt = time.Now()
	}
}

func (l *Linux) stopCloseEvents() {
	if l.closeEvents != nil {
		l.closeEvents.Close()
		l.closeEvents = nil
	}
}

// findLocalEndpoints returns a copy of endpoints in which each IP address that this machine does not have is replaced by the zero
// Addr, which matches any local address. Packets for such an address pass through NAT, and may arrive at any address of the
// machine.
func (l *Linux) findLocalEndpoints(endpoints []netip.AddrPort) []netip.AddrPort {
	endpoints = slices.Clone(endpoints)
	for i, endpoint := range endpoints {
		if l.host.isOwnAddress(endpoint.Addr()) {
			continue
		}
		// Ask the kernel too, because the address may have been added since the list of own addresses was cached.
		if route, _ := l.routes.Lookup(netip.Addr{}, endpoint.Addr()); !route.Local {
			endpoints[i] = netip.AddrPortFrom(netip.Addr{}, endpoint.Port())
		}
	}
	return endpoints
}

// sampleContainer calls add for each connection to the queried ports inside the balancer's container, until add returns false. If
// the container does not listen at all queried ports, Docker must be mapping them to other port numbers. Connections to any
// listening port of the container are then included.
func sampleContainer(query Query, add func(network.Connection, netip.AddrPort) bool) error {
	// The kernel lists listening sockets before connections, so this list is complete when the first connection is seen.
	var listening []uint16
	isWanted := func(port uint16) bool {
		return slices.ContainsFunc(query.At, func(endpoint netip.AddrPort) bool { return endpoint.Port() == port })
	}
	return network.SocketsOf(query.Process, func(conn network.Connection) bool {
		port := conn.Local.Port()
		isMapped := slices.ContainsFunc(query.At, func(endpoint netip.AddrPort) bool {
			return !slices.Contains(listening, endpoint.Port())
		})
		switch {
		case isMapped && slices.Contains(listening, port):
			return add(conn, netip.AddrPort{})
		case isWanted(port):
			return add(conn, netip.AddrPortFrom(netip.Addr{}, port))
		}
		return true
	}, func(endpoint netip.AddrPort) { listening = append(listening, endpoint.Port()) })
}

// acceptsOnThisMachine reports whether a program in buoy's own network namespace accepts the connections to at least one of the
// addresses. Docker's listeners do not count: Docker listens only to reserve a port, while the kernel forwards the clients to the
// container.
func (l *Linux) acceptsOnThisMachine(addresses []netip.AddrPort) bool {
	return slices.ContainsFunc(addresses, func(endpoint netip.AddrPort) bool {
		_, listening, _ := l.sockets.Queue(endpoint) // An error is treated as "not listening".
		if _, known := l.host.publishedByDocker[endpoint.Port()]; listening && !known {
			l.host.publishedByDocker[endpoint.Port()] = isPublishedByDocker(endpoint.Port())
		}
		return listening && !l.host.publishedByDocker[endpoint.Port()]
	})
}

// isPublishedByDocker reports whether Docker forwards this port of the host to a container. It looks for a docker-proxy process
// for the port.
func isPublishedByDocker(port uint16) bool {
	return slices.ContainsFunc(proc.All(), func(process proc.Process) bool {
		if process.Name() != "docker-proxy" {
			return false
		}
		args := process.List("cmdline")
		i := slices.Index(args, "-host-port")
		return i >= 0 && i+1 < len(args) && args[i+1] == strconv.Itoa(int(port))
	})
}
