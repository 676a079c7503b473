package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// maxLookups is the number of addresses above which one listing of the sockets costs less than a lookup for each.
const maxLookups = 8

// FindListeners returns a list for each port. It has, for each of ips, the address of the socket that gets the
// connections there: the same address, an unspecified address for a wildcard bind, or the zero Addr if clients are
// refused. The machine need not have the addresses. A call lists the machine's sockets at most once.
func (s *Sockets) FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error) {
	found := map[uint16][]netip.Addr{}
	for i, port := range ports {
		listeners, isComplete, err := s.lookUpListeners(ips, port)
		if err == nil && !isComplete {
			err = s.matchListeners(found, ips, ports[i:])
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("ask the kernel about port %d: %w", port, err)
		case !isComplete:
			return found, nil
		}
		found[port] = listeners
	}
	return found, nil
}

// lookUpListeners is FindListeners for one port, without a listing. It gives up if a lookup finds no socket, because
// one may be bound to a device, and if there are too many addresses.
func (s *Sockets) lookUpListeners(ips []netip.Addr, port uint16) (found []netip.Addr, isComplete bool, err error) {
	var wildcards []netip.Addr // at most one for each family
	for _, ip := range ips {
		if wildcard := unspecifiedLike(ip); slices.Contains(wildcards, wildcard) {
			found = append(found, wildcard)
			continue
		}
		socket, err := s.findSocket(netip.AddrPortFrom(ip, port), 0) // No connection comes from port 0.
		switch {
		case errors.Is(err, unix.ENOENT):
			return nil, false, nil
		case err != nil:
			return nil, false, err
		case socket.ID.Local == [16]byte{}:
			found, wildcards = append(found, unspecifiedLike(ip)), append(wildcards, unspecifiedLike(ip))
		case len(ips) > maxLookups:
			return nil, false, nil
		default:
			found = append(found, ip)
		}
	}
	return found, true, nil
}

// matchListeners adds the result of FindListeners for these ports to found. It lists the sockets once.
func (s *Sockets) matchListeners(found map[uint16][]netip.Addr, ips []netip.Addr, ports []uint16) error {
	devices := map[netip.AddrPort][]int{} // by where the sockets listen; device 0 stands for all devices
	add := func(ip netip.Addr, l listener) {
		if at := netip.AddrPortFrom(ip, l.at.Port()); !slices.Contains(devices[at], l.device) {
			devices[at] = append(devices[at], l.device)
		}
	}
	err := s.listListenersAt(ports, func(l listener) {
		add(l.at.Addr().Unmap(), l)
		if l.dualStack {
			add(netip.IPv4Unspecified(), l)
		}
	})
	var owners addressOwners
	for _, port := range ports {
		found[port] = make([]netip.Addr, len(ips))
		for i, ip := range ips {
			getsClients := func(device int) bool { return device == 0 || owners.canArriveAt(device, ip) }
			for _, at := range [...]netip.Addr{unspecifiedLike(ip), ip} {
				if slices.ContainsFunc(devices[netip.AddrPortFrom(at, port)], getsClients) {
					found[port][i] = at
				}
			}
		}
	}
	return err
}

// unspecifiedLike returns the unspecified address of the family of ip.
func unspecifiedLike(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
