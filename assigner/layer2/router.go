package layer2

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// router is a gateway on the segment that has answered a probe.
type router struct {
	ip  netip.Addr
	mac net.HardwareAddr
}

// findRouters returns, for each of ips that has one, the router whose answers show that this machine hears the segment. That is a
// gateway of the address's family or, if the interface has none, of the other family.
func (l *link) findRouters(ctx context.Context, ips []netip.Addr) map[netip.Addr]router {
	attrs, err := l.readUsableAttrs()
	if err != nil {
		return nil
	}
	found := map[netip.Addr]router{}
	for _, is4 := range []bool{true, false} {
		inFamily := slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return ip.Unmap().Is4() != is4 })
		if len(inFamily) == 0 {
			continue
		}
		gateways := l.listGateways(attrs.Index, is4)
		if len(gateways) == 0 {
			gateways = l.listGateways(attrs.Index, !is4)
		}
		if r, answers := l.probeGateways(ctx, gateways); answers {
			for _, ip := range inFamily {
				found[ip.Unmap()] = r
			}
		}
	}
	return found
}

// probeGateways returns the first of the gateways that answers a probe to all machines, and then a probe to its own MAC address,
// as the guard sends it.
func (l *link) probeGateways(ctx context.Context, gateways []netip.Addr) (r router, answers bool) {
	for _, gateway := range gateways {
		attrs, source, err := l.findProbeSource(gateway)
		if err != nil {
			continue
		}
		mac, _ := probeAddress(ctx, attrs, source, gateway, nil) // After an error, there is no answer.
		if mac == nil {
			continue
		}
		if again, _ := probeAddress(ctx, attrs, source, gateway, mac); again != nil {
			return router{gateway, mac}, true
		}
	}
	return router{}, false
}

// listGateways returns the gateways of the widest routes through the interface with this index, which are usually its default routes.
// It looks into all routing tables, because a rule may select another one for the answers to clients.
func (l *link) listGateways(index int, is4 bool) (gateways []netip.Addr) {
	family := netlink.FAMILY_V6
	if is4 {
		family = netlink.FAMILY_V4
	}
	widest := 0 // the prefix length of the routes whose gateways are listed
	allTables := &netlink.Route{Table: unix.RT_TABLE_UNSPEC}
	// After an error, the list has the gateways that were found until then.
	_ = l.nl.RouteListFilteredIter(family, allTables, netlink.RT_FILTER_TABLE, func(route netlink.Route) bool {
		bits := 0
		if route.Dst != nil {
			bits, _ = route.Dst.Mask.Size()
		}
		for _, hop := range append(route.MultiPath, &netlink.NexthopInfo{LinkIndex: route.LinkIndex, Gw: route.Gw}) {
			gateway, hasGateway := netip.AddrFromSlice(hop.Gw)
			switch {
			case !hasGateway || hop.LinkIndex != index:
				continue
			case len(gateways) == 0 || bits < widest:
				gateways, widest = []netip.Addr{gateway.Unmap()}, bits
			case bits == widest && !slices.Contains(gateways, gateway.Unmap()):
				gateways = append(gateways, gateway.Unmap())
			}
		}
		return true
	})
	return gateways
}
