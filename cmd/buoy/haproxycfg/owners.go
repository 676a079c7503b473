package haproxycfg

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/buoy-lb/buoy/internal/network"
)

// portOwners finds out which ports HAProxy must leave to other programs. It reads the server lines and asks the kernel
// only when it is first asked about a port, because a file with wildcard binds never needs that.
type portOwners struct {
	file    *file
	host    Host
	servers func() []localServer
	sockets func() []netip.AddrPort // where other programs listen now
	shared  func() map[int]bool     // the ports at which floating IPs have different sites
}

// newPortOwners returns the portOwners for the ports of binds. balancers are the private addresses of the other
// balancers, if the plan has lines for them too.
func (r *Running) newPortOwners(h Host, binds []bind, balancers []netip.Addr) *portOwners {
	return &portOwners{
		file: r.parse(), host: h,
		servers: sync.OnceValue(func() []localServer { return r.findLocalServers(h, binds, balancers) }),
		sockets: sync.OnceValue(r.findForeignSockets),
		shared:  sync.OnceValue(func() map[int]bool { return findSharedPorts(binds, h) }),
	}
}

// findOwner returns a clause that says who else has a port of b at ip, or "" if HAProxy may take these ports. A server
// line shows the owner even while that program is stopped.
func (o *portOwners) findOwner(b bind, ip netip.Addr) string {
	hasPort := func(at netip.AddrPort) bool { return b.firstPort <= int(at.Port()) && int(at.Port()) <= b.lastPort }
	// A server that HAProxy reaches at another address of this machine may use the private one too, as for replication.
	isOwnAddress := ip == o.host.Private && !o.host.hasClientsAtPrivate()
	for _, server := range o.servers() {
		if hasPort(server.at) && (server.at.Addr() == ip || (isOwnAddress && server.isOnThisMachine)) {
			return fmt.Sprintf("the server %s runs on this machine at port %d", server.name, server.at.Port())
		}
	}
	for _, socket := range o.sockets() {
		isWildcard := socket.Addr().IsUnspecified() && socket.Addr().Is4() == ip.Is4()
		if hasPort(socket) && (socket.Addr().Unmap() == ip || isWildcard) {
			return "another program listens there"
		}
	}
	return ""
}

// findPrivateObstacle returns a clause that says why b cannot have the copy that it lacks at the private address. It
// returns "" if nothing prevents such a copy, or if none is needed.
func (o *portOwners) findPrivateObstacle(b bind) string {
	switch {
	case !o.file.lacksBind(b, o.host.Private):
		return ""
	case o.shared()[b.firstPort]:
		return "the floating IPs have different sites at that port"
	}
	return o.findOwner(b, o.host.Private)
}

// findSharedPorts returns the ports at which floating IPs have different sites. One address can have only one of them.
func findSharedPorts(binds []bind, h Host) map[int]bool {
	first, shared := map[int]bind{}, map[int]bool{}
	for _, b := range binds {
		if !h.isFloating(b.addr) {
			continue
		}
		if other, isKnown := first[b.firstPort]; !isKnown {
			first[b.firstPort] = b
		} else if other.addr != b.addr && !b.servesLike(other) {
			shared[b.firstPort] = true
		}
	}
	return shared
}

// findForeignSockets returns where other programs than this HAProxy listen, as far as the kernel tells.
func (r *Running) findForeignSockets() []netip.AddrPort {
	if r.PID == 0 {
		return nil
	}
	sockets, err := network.OpenSockets()
	if err != nil {
		return nil
	}
	defer sockets.Close()
	// HAProxy keeps a socket whose line has been removed until its next reload.
	isOwn := map[netip.AddrPort]bool{}
	for _, id := range append(r.listWorkers(), strconv.Itoa(r.PID)) {
		pid, _ := strconv.Atoi(id)
		own, _ := sockets.Listeners(pid) // Without them, only the file shows which sockets are HAProxy's.
		for _, at := range own {
			isOwn[at] = true
		}
	}
	all, _ := sockets.AllListeners() // Apply tests each new bind once more.
	return slices.DeleteFunc(all, func(at netip.AddrPort) bool {
		return isOwn[at] || len(r.parse().findBinds(at.Addr(), int(at.Port()))) > 0
	})
}

// ListUnbridgedPorts returns the ports at which HAProxy serves clients of the floating IPs, but cannot listen at the
// private address. Another program may answer there. It stops listing after MaxPortRanges.
func (r *Running) ListUnbridgedPorts(h Host) (ports []uint16) {
	binds := r.parse().findClientBinds(h)
	owners := r.newPortOwners(h, binds, nil)
	leftOut := slices.DeleteFunc(slices.Clone(binds), func(b bind) bool { return owners.findPrivateObstacle(b) == "" })
	for port := range walkPorts(slices.Values(leftOut)) {
		if ports = append(ports, port); len(ports) == MaxPortRanges {
			break
		}
	}
	slices.Sort(ports)
	return ports
}
