package network

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// maxLookups is the number of addresses above which one listing of the sockets costs less than a lookup for each.
const maxLookups = 8

// FindListeners returns, for each of ips, the address of the socket that gets the connections to this port: the same
// address, an unspecified address for a wildcard bind, or the zero Addr if clients are refused there. The machine need
// not have the addresses. The cost hardly grows with their number.
func (s *Sockets) FindListeners(ips []netip.Addr, port uint16) ([]netip.Addr, error) {
	found := make([]netip.Addr, len(ips))
	var wildcard4, wildcard6 netip.Addr
	lookups := 0
	for i, ip := range ips {
		wildcard := &wildcard6
		if ip.Is4() {
			wildcard = &wildcard4
		}
		if wildcard.IsValid() {
			found[i] = *wildcard
			continue
		}
		socket, err := s.findSocket(netip.AddrPortFrom(ip, port), 0) // No connection comes from port 0.
		lookups++
		if errors.Is(err, unix.ENOENT) || lookups > maxLookups {
			return s.matchListeners(ips, port)
		}
		if err != nil {
			return nil, fmt.Errorf("ask the kernel about port %d: %w", port, err)
		}
		found[i] = ip
		if socket.ID.Local == [16]byte{} {
			*wildcard = unspecifiedLike(ip)
			found[i] = *wildcard
		}
	}
	return found, nil
}

// matchListeners is FindListeners with a listing of the sockets, which also shows those that are bound to a device.
func (s *Sockets) matchListeners(ips []netip.Addr, port uint16) ([]netip.Addr, error) {
	devices := map[netip.Addr]map[int]bool{} // by where the sockets listen; device 0 stands for all devices
	add := func(ip netip.Addr, device int) {
		if devices[ip] == nil {
			devices[ip] = map[int]bool{}
		}
		devices[ip][device] = true
	}
	err := s.listListeners(port, func(l listener) {
		if l.at.Port() != port {
			return
		}
		add(l.at.Addr().Unmap(), l.device)
		if l.dualStack {
			add(netip.IPv4Unspecified(), l.device)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("ask the kernel about port %d: %w", port, err)
	}
	found := make([]netip.Addr, len(ips))
	var owners addressOwners
	for i, ip := range ips {
		for _, at := range []netip.Addr{unspecifiedLike(ip), ip} {
			for device := range devices[at] {
				if device == 0 || owners.canArriveAt(device, ip) {
					found[i] = at
				}
			}
		}
	}
	return found, nil
}

// unspecifiedLike returns the unspecified address of the family of ip.
func unspecifiedLike(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
