// Package network tells which addresses, routes and connections this machine has, and whether a port answers.
package network

import (
	"net"
	"net/netip"
	"slices"
)

// Addresses returns the addresses of this machine's interfaces, each with its prefix length.
func Addresses() (own []netip.Prefix, err error) {
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix)
		}
	}
	return own, err
}

// IsOwn reports whether this machine has the address ip. It also returns true if the addresses cannot be listed, because a
// systemd unit may forbid netlink.
func IsOwn(ip netip.Addr) bool {
	if ip.IsLoopback() {
		return true
	}
	own, err := Addresses()
	return err != nil || slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == ip })
}
