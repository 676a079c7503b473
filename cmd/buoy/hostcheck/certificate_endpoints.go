package hostcheck

import (
	"context"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/network"
)

// tlsEndpoint is an address at which web clients connect with TLS.
type tlsEndpoint struct {
	netip.AddrPort
	listener netip.Addr // the address of the socket that gets these connections; unspecified for a wildcard bind
	tcpMode  bool       // HAProxy is in TCP mode here: it connects to a server as soon as the handshake is complete
}

// findTLSEndpoints returns where web clients of the floating IPs reach this machine, with one address for each
// listening socket. It returns nothing if clients use neither port 80 nor 443. Port 80 counts because the key ports
// often lists only the port of the health check.
func findTLSEndpoints(ctx context.Context, c *config.Config) (all []tlsEndpoint) {
	if !slices.Contains(c.Ports, 80) && !slices.Contains(c.Ports, httpsPort) {
		return nil
	}
	listening, isFound := listHTTPSListeners(), map[netip.Addr]bool{}
	for _, ip := range listArrivalAddresses(ctx, c, listening) {
		at := tlsEndpoint{AddrPort: netip.AddrPortFrom(ip, httpsPort), listener: ip}
		wildcard := netip.IPv4Unspecified()
		if ip.Is6() {
			wildcard = netip.IPv6Unspecified()
		}
		if !listening[ip] && listening[wildcard] {
			at.listener = wildcard
		}
		if isFound[at.listener] {
			continue
		}
		isFound[at.listener] = true
		passes, decrypts := detectTCPMode(ctx, c, at.AddrPort)
		at.tcpMode = passes
		if !passes || decrypts {
			all = append(all, at)
		}
	}
	return all
}

// listArrivalAddresses returns the local address of each floating IP. If this machine lacks that address, because only
// the holder has it, setup's bind on loopback or else the private address takes its place. listening is the result of
// listHTTPSListeners.
func listArrivalAddresses(ctx context.Context, c *config.Config, listening map[netip.Addr]bool) (all []netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	standIn := c.Node.Advertise.Addr()
	if listening[haproxycfg.TLSTestAddr] {
		standIn = haproxycfg.TLSTestAddr
	}
	ips, err := wiring.LocalAddrs(ctx, c)
	if err != nil { // Other checks report that the metadata service fails.
		return []netip.Addr{standIn}
	}
	prefixes, err := network.Addresses() // A systemd unit may forbid netlink. Then each address is tried.
	isOwn := map[netip.Addr]bool{}
	for _, prefix := range prefixes {
		isOwn[prefix.Addr()] = true
	}
	for _, ip := range ips {
		if err == nil && !isOwn[ip] && !ip.IsLoopback() {
			ip = standIn
		}
		all = append(all, ip)
	}
	return all
}

// listHTTPSListeners returns the addresses at which a socket listens at httpsPort, or none if the kernel does not tell.
func listHTTPSListeners() map[netip.Addr]bool {
	sockets, err := network.OpenSockets()
	if err != nil {
		return nil
	}
	defer sockets.Close()
	listeners, _ := sockets.ListenersAtPort(httpsPort)
	listening := map[netip.Addr]bool{}
	for _, at := range listeners {
		listening[at.Addr()] = true
	}
	return listening
}
