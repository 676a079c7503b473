package haproxycfg

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// checkFree returns an error if HAProxy cannot listen at the address. If another program listens there, a reload would
// refuse all clients for seconds.
func (a listenAddress) checkFree() error {
	for port := int(a.Port()); port <= int(a.lastPort); port++ {
		at := netip.AddrPortFrom(a.Addr(), uint16(port))
		switch err := tryBind(at, a.transparent); {
		case errors.Is(err, unix.EADDRINUSE):
			return remedy.Add(fmt.Errorf("another program uses %v, where HAProxy has to listen", at), `see which with "ss -ltnp 'sport = :%d'"`, port)
		case err != nil:
			return fmt.Errorf("HAProxy cannot listen at %v: %w", at, err)
		}
	}
	return nil
}

// checkBindAddresses returns an error if a line binds to an address that this machine does not have, so that HAProxy could
// not reload. HAProxy may have started while the machine had the address, or while ip_nonlocal_bind was set.
func (f *file) checkBindAddresses() error {
	for _, b := range f.binds {
		if !b.addr.IsValid() || b.firstPort == 0 || b.conditional || b.hasOption("transparent") {
			continue
		}
		if err := tryBind(netip.AddrPortFrom(b.addr, uint16(b.firstPort)), false); errors.Is(err, unix.EADDRNOTAVAIL) {
			return remedy.Add(fmt.Errorf("HAProxy cannot reload: line %d binds to %v, which this machine does not have now", b.index+1, b.addr),
				"add the word transparent to that line, then try again")
		}
	}
	return nil
}

// tryBind binds a socket to the address with HAProxy's options. HAProxy's own sockets cause no conflict, because they use
// SO_REUSEPORT. The socket does not listen, because a client could connect to it.
func tryBind(to netip.AddrPort, transparent bool) error {
	family, at := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()})
	if to.Addr().Is4() {
		family, at = unix.AF_INET, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	for _, o := range []int{unix.SO_REUSEADDR, unix.SO_REUSEPORT} {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, o, 1))
	}
	if transparent && to.Addr().Is4() {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_FREEBIND, 1))
	} else if transparent {
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_IPV6, unix.IPV6_FREEBIND, 1))
	}
	return errors.Join(err, unix.Bind(fd, at))
}

// checkInEffect returns an error if the running HAProxy does not do what the plan needs. The stats socket is checked only if
// withSocket is set, because that check may start a process.
func (p *Plan) checkInEffect(ctx context.Context, withSocket bool) error {
	for _, a := range p.newListeners {
		// The first port is enough: HAProxy binds all ports of a range or none.
		if !acceptsConnections(ctx, a.AddrPort) {
			return fmt.Errorf("HAProxy does not listen at %v", a.AddrPort)
		}
	}
	if withSocket && p.Socket != "" && !p.canOpenSocket(p.Socket) {
		return fmt.Errorf("the daemon's user cannot open %s", p.Socket)
	}
	if address, isTCP := strings.CutPrefix(p.Monitor, "tcp://"); isTCP {
		return network.Connect(ctx, address)
	}
	if p.Monitor == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	monitor := healthcheck.HTTP{
		URL: p.Monitor, Options: healthcheck.RequestOptions{Insecure: true}, Status: []int{http.StatusOK, http.StatusServiceUnavailable},
	}
	if result := monitor.Check(ctx); result.State != healthcheck.Healthy {
		return errors.New(result.Output)
	}
	return nil
}

// acceptsConnections reports whether a port is open, even if HAProxy then resets the connection. If this machine lacks the
// address, as with a floating IP, a connection would reach another machine, so the kernel's sockets are queried instead.
func acceptsConnections(ctx context.Context, at netip.AddrPort) bool {
	if !network.IsOwn(at.Addr()) {
		return hasListeningSocket(at)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err := network.Connect(ctx, at.String())
	return err == nil || errors.Is(err, unix.ECONNRESET)
}

// hasListeningSocket reports whether a socket of this machine listens at the address. It also reports true if the kernel
// cannot be queried.
func hasListeningSocket(at netip.AddrPort) bool {
	sockets, err := network.OpenSockets()
	if err != nil {
		return true
	}
	defer sockets.Close()
	_, listening, err := sockets.Queue(at)
	return err != nil || listening
}

// dialAddress returns where this machine reaches the first port of the bind. The address is invalid if it is unknown.
func (b bind) dialAddress() netip.AddrPort {
	ip := b.addr
	switch {
	case b.isWildcardFor(loopback):
		ip = loopback
	case b.addr.IsUnspecified():
		ip = netip.IPv6Loopback()
	}
	return netip.AddrPortFrom(ip, uint16(b.firstPort))
}

// isSkipped reports whether HAProxy has skipped the bind line: the line is within .if, and its port is closed.
func (b bind) isSkipped() bool {
	at := b.dialAddress()
	return b.conditional && b.firstPort > 0 && at.Addr().IsValid() && !hasListeningSocket(at)
}

// findOpenAddresses returns the addresses of the file where HAProxy listens now.
func (r *Running) findOpenAddresses(ctx context.Context, f *file) (all []netip.AddrPort) {
	seen := map[netip.AddrPort]bool{}
	for _, b := range f.binds {
		at := b.dialAddress()
		if at.Addr().IsValid() && !seen[at] && acceptsConnections(ctx, at) {
			all = append(all, at)
		}
		seen[at] = true
	}
	return all
}
