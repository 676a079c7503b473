package haproxycfg

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/buoy-lb/buoy/internal/network"
)

// reservationPrefix begins the comment with which setup notes that another program has a port. The address and the port
// follow. A later run may find that program stopped.
const reservationPrefix = "# buoy setup leaves this port to another program: "

// portOwner says why HAProxy must not take a port. The zero value means that it may.
type portOwner struct {
	reason string // a clause
	// socket is the port, if only the kernel shows that it is taken.
	socket netip.AddrPort
}

// portOwners finds out which ports HAProxy must leave to other programs. It reads the server lines and asks the kernel
// only when it is first asked about a port, because a file with wildcard binds never needs that.
type portOwners struct {
	file     *file
	host     Host
	servers  func() []localServer
	reserved func() []netip.AddrPort // where an earlier run has found other programs
	sockets  func() []netip.AddrPort // where other programs listen now
	shared   func() map[int]bool     // the ports at which floating IPs have different sites
}

// newPortOwners returns the portOwners for the ports of binds. balancers are the private addresses of the other
// balancers, if the plan has lines for them too.
func (r *Running) newPortOwners(h Host, binds []bind, balancers []netip.Addr) *portOwners {
	return &portOwners{
		file: r.parse(), host: h,
		servers:  sync.OnceValue(func() []localServer { return r.findLocalServers(h, binds, balancers) }),
		reserved: sync.OnceValue(r.findReservations),
		sockets:  sync.OnceValue(r.findForeignSockets),
		shared:   sync.OnceValue(func() map[int]bool { return findSharedPorts(binds, h) }),
	}
}

// findOwner returns who else has a port of b at ip. A server line or a reservation shows the owner even while that
// program is stopped.
func (o *portOwners) findOwner(b bind, ip netip.Addr) portOwner {
	hasPort := func(at netip.AddrPort) bool { return b.firstPort <= int(at.Port()) && int(at.Port()) <= b.lastPort }
	// A server that HAProxy reaches at another address of this machine may use the private one too, as for replication.
	isOwnAddress := ip == o.host.Private && !o.host.hasClientsAtPrivate()
	for _, server := range o.servers() {
		if hasPort(server.at) && (server.at.Addr() == ip || (isOwnAddress && server.isOnThisMachine)) {
			const format = "the server %s runs on this machine at port %d"
			return portOwner{reason: fmt.Sprintf(format, server.name, server.at.Port())}
		}
	}
	if slices.ContainsFunc(o.reserved(), func(at netip.AddrPort) bool { return at.Addr() == ip && hasPort(at) }) {
		return portOwner{reason: "a comment in haproxy.cfg leaves that port to another program"}
	}
	for _, socket := range o.sockets() {
		isWildcard := socket.Addr().IsUnspecified() && socket.Addr().Is4() == ip.Is4()
		if hasPort(socket) && (socket.Addr().Unmap() == ip || isWildcard) {
			return portOwner{"another program listens there", netip.AddrPortFrom(ip, socket.Port())}
		}
	}
	return portOwner{}
}

// findPrivateObstacle returns why b cannot have the copy that it lacks at the private address. It returns the zero
// value if nothing prevents such a copy, or if none is needed.
func (o *portOwners) findPrivateObstacle(b bind) portOwner {
	switch {
	case !o.file.lacksBind(b, o.host.Private):
		return portOwner{}
	case o.shared()[b.firstPort]:
		return portOwner{reason: "the floating IPs have different sites at that port"}
	}
	return o.findOwner(b, o.host.Private)
}

// addReservations adds a comment for each port that is left to a program which only the kernel shows. These comments
// alone are no reason to change the file.
func (p *Plan) addReservations() {
	if len(p.Added) == 0 {
		return
	}
	for _, left := range p.omissions {
		if left.owner.socket.IsValid() && !left.bind.conditional {
			p.addLine(left.bind.section, left.bind.line, reservationPrefix+left.owner.socket.String())
		}
	}
}

// findReservations returns the addresses in the comments of addReservations.
func (r *Running) findReservations() []netip.AddrPort {
	found, _ := searchText(r, &r.reservations, reservationPrefix, func(f *file) (all []netip.AddrPort) {
		for text := range strings.Lines(f.text) {
			if address, isReservation := strings.CutPrefix(strings.TrimSpace(text), reservationPrefix); isReservation {
				at, _ := netip.ParseAddrPort(address) // The zero value matches no port.
				all = append(all, at)
			}
		}
		return all
	})
	return found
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
	isRelayed := func(b bind) bool { return owners.findPrivateObstacle(b) == (portOwner{}) }
	leftOut := slices.DeleteFunc(slices.Clone(binds), isRelayed)
	for port := range walkPorts(slices.Values(leftOut)) {
		if ports = append(ports, port); len(ports) == MaxPortRanges {
			break
		}
	}
	slices.Sort(ports)
	return ports
}
