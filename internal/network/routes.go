package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// These addresses represent an arbitrary client on the internet in route lookups; no packet is ever sent to them. They
// belong to a DNS root server, because hardened machines have no route to the ranges that are reserved for
// documentation.
var (
	InternetIPv4 = netip.MustParseAddr("198.41.0.4")
	InternetIPv6 = netip.MustParseAddr("2001:503:ba3e::2:30")
)

// ErrNoRoute is returned by [Routes.Lookup] if the kernel would not send the packet.
var ErrNoRoute = errors.New("no route")

// Route is how the kernel would send a packet.
type Route struct {
	// Local says that the destination is an address of this machine. The other fields are then empty.
	Local bool
	// Source is the sender's address that the kernel would choose.
	Source netip.Addr
	// Interface is where the packet would leave, and Carrier whether that link works.
	Interface string
	Carrier   bool
}

// Routes queries the kernel's routes (rtnetlink(7)). It needs no privileges, and sends no packet. It is not safe for
// concurrent use.
type Routes struct{ *netlinkConn }

// OpenRoutes returns a Routes, which the caller must close.
func OpenRoutes() (*Routes, error) {
	conn, err := openNetlink(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	return &Routes{conn}, nil
}

// Lookup returns the route to the address to, as `ip route get` does. from is the sender, an address of this machine; it
// may be the zero Addr.
func (r *Routes) Lookup(from, to netip.Addr) (Route, error) {
	header := nl.RtMsg{Family: uint8(familyOf(to)), Dst_len: uint8(to.BitLen()), Src_len: uint8(from.BitLen())}
	payload := append(header.Serialize(), nl.NewRtAttr(unix.RTA_DST, to.AsSlice()).Serialize()...)
	if from.IsValid() {
		payload = append(payload, nl.NewRtAttr(unix.RTA_SRC, from.AsSlice()).Serialize()...)
	}
	var route Route
	var link uint32
	err := r.sendRequest(unix.RTM_GETROUTE, 0, payload, func(answer []byte) { route, link = parseRoute(answer) })
	switch {
	// The last three errors stand for routes of the types unreachable, blackhole and prohibit.
	case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH), errors.Is(err, unix.EINVAL), errors.Is(err, unix.EACCES):
		return Route{}, ErrNoRoute
	case err == nil && !route.Local:
		route.Interface, route.Carrier, err = r.readLinkState(link)
	}
	if err != nil {
		return Route{}, fmt.Errorf("ask the kernel for the route to %s: %w", to, err)
	}
	return route, nil
}

// HasRouteWithout reports whether this machine would still have a route to subnet if it lost the addresses ips. The default route does
// not count, because a gateway may not lead there.
func HasRouteWithout(subnet netip.Prefix, ips []netip.Addr) bool {
	own, _ := Addresses() // After an error, no route is found.
	routes, _ := netlink.RouteList(nil, familyOf(subnet.Addr()))
	destinations := slices.DeleteFunc(own, func(p netip.Prefix) bool { return slices.Contains(ips, p.Addr()) })
	for _, route := range routes {
		// The kernel's routes come from the addresses.
		if to, err := netip.ParsePrefix(route.Dst.String()); err == nil && route.Protocol != unix.RTPROT_KERNEL && route.Protocol != unix.RTPROT_KEEPALIVED {
			destinations = append(destinations, to)
		}
	}
	return slices.ContainsFunc(destinations, func(to netip.Prefix) bool {
		return to.Bits() > 0 && to.Bits() <= subnet.Bits() && to.Contains(subnet.Addr())
	})
}

// parseRoute returns the route in the kernel's answer, and the index of its interface.
func parseRoute(answer []byte) (route Route, link uint32) {
	if len(answer) < unix.SizeofRtMsg {
		return Route{}, 0
	}
	route.Local = nl.DeserializeRtMsg(answer).Type == unix.RTN_LOCAL
	attributes, _ := nl.ParseRouteAttr(answer[unix.SizeofRtMsg:]) // Attributes that cannot be parsed count as missing.
	for _, a := range attributes {
		switch {
		case a.Attr.Type == unix.RTA_PREFSRC && !route.Local:
			route.Source, _ = netip.AddrFromSlice(a.Value)
		case a.Attr.Type == unix.RTA_OIF && len(a.Value) == 4:
			link = binary.NativeEndian.Uint32(a.Value)
		}
	}
	return route, link
}

// readLinkState returns the name of the interface with this index, and whether its link works. Two ioctls cost less than
// netlink's answer, which contains all statistics.
func (r *Routes) readLinkState(index uint32) (name string, carrier bool, err error) {
	link, err := unix.NewIfreq("")
	if err != nil {
		return "", false, err
	}
	link.SetUint32(index)
	if err := unix.IoctlIfreq(r.fd, unix.SIOCGIFNAME, link); err != nil {
		return "", false, err
	}
	err = unix.IoctlIfreq(r.fd, unix.SIOCGIFFLAGS, link)
	return link.Name(), link.Uint16()&unix.IFF_RUNNING != 0, err
}

func familyOf(ip netip.Addr) int {
	if ip.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}
