package layer2

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// router is a gateway on the segment that has answered a probe.
type router struct {
	ip  netip.Addr
	mac net.HardwareAddr
	on  *link
}

// routerKey identifies a router. Its IP address alone does not, because two segments may both use fe80::1.
type routerKey struct {
	ip netip.Addr
	on *link
}

func (r router) key() routerKey { return routerKey{r.ip, r.on} }

// CheckRouters returns why a Guard could not keep o.IPs now, with a remedy, or nil if it could. It needs
// CAP_NET_RAW. Without that, the error is [os.ErrPermission].
func CheckRouters(ctx context.Context, o Options) error {
	ls, err := openLinks(o)
	if err != nil {
		return err
	}
	defer ls.close()
	if _, err := ls.findRouters(ctx, o.IPs); err == nil {
		return nil
	}
	_, err = ls.findRouters(ctx, o.IPs) // A Guard overlooks a single failure too.
	return err
}

// findRouters is link.findRouters for all interfaces. An inside network often has no router. Its addresses then depend
// on the router of another interface, which is enough because a successor claims all addresses.
func (ls links) findRouters(ctx context.Context, ips []netip.Addr) (map[netip.Addr]router, error) {
	if err := ls.checkUsable(); err != nil {
		return nil, err
	}
	routed := ls.all
	if len(ls.all) > 1 {
		routed = slices.DeleteFunc(slices.Clone(ls.all), (*link).lacksGateway)
	}
	if len(routed) == 0 {
		routed = ls.all[:1] // Its error says what is missing.
	}
	found := map[netip.Addr]router{}
	for _, l := range routed {
		onLink, err := l.findRouters(ctx, ls.selectOn(l, ips))
		if err != nil {
			return nil, err
		}
		maps.Copy(found, onLink)
	}
	var first router
	for _, ip := range ips {
		if first = found[ip.Unmap()]; first.on != nil {
			break
		}
	}
	for _, ip := range ips {
		if _, hasRouter := found[ip.Unmap()]; !hasRouter {
			found[ip.Unmap()] = first
		}
	}
	return found, nil
}

// lacksGateway reports whether no route of either family leads through a gateway on the interface.
func (l *link) lacksGateway() bool {
	attrs, err := l.readAttrs()
	return err == nil && len(l.listGateways(attrs.Index, true)) == 0 && len(l.listGateways(attrs.Index, false)) == 0
}

// findRouters returns, for each of ips, the router whose answers show that this machine hears the segment. That is a
// gateway of the address's family or, if the interface has none, of the other family. It fails if an address has no
// such router.
func (l *link) findRouters(ctx context.Context, ips []netip.Addr) (map[netip.Addr]router, error) {
	attrs, err := l.readUsableAttrs()
	if err != nil {
		return nil, err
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
		r, err := l.chooseRouter(ctx, gateways, ips)
		if err != nil {
			return nil, err
		}
		for _, ip := range inFamily {
			found[ip.Unmap()] = r
		}
	}
	return found, nil
}

// chooseRouter returns the first of the gateways that passes testGateway. If none does, it returns the first error.
func (l *link) chooseRouter(ctx context.Context, gateways, floatingIPs []netip.Addr) (router, error) {
	if len(gateways) == 0 {
		return router{}, remedy.Add(fmt.Errorf("interface %s has no route through a gateway", l.name),
			"add such a route, or turn keep_without_majority off")
	}
	var firstErr error
	for _, gateway := range gateways {
		r, err := l.testGateway(ctx, gateway, floatingIPs)
		if err == nil {
			return r, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return router{}, firstErr
}

// testGateway returns gateway as a router if it answers both kinds of the guard's probes: one to all machines, and one
// to its own MAC address. An ordinary request would not do. A network may pass that and still drop probes, and the
// guard would then not find another machine that has the floating IP.
func (l *link) testGateway(ctx context.Context, gateway netip.Addr, floatingIPs []netip.Addr) (router, error) {
	attrs, source, err := l.findProbeSource(gateway)
	if err != nil {
		return router{}, err
	}
	noAnswer := l.newSilentRouterError(gateway)
	if gateway.Is4() {
		if err := l.checkMayProbe(ctx, attrs, gateway, floatingIPs); err != nil {
			return router{}, err
		}
		noAnswer = remedy.Add(fmt.Errorf("the router %s does not answer probes on %s", gateway, l.name),
			"make sure that the router runs, and that no filter or port security drops ARP from 0.0.0.0. "+
				"Otherwise turn keep_without_majority off")
	}
	mac, err := l.probeAddress(ctx, attrs, source, gateway, nil)
	if mac != nil {
		var again net.HardwareAddr
		if again, err = l.probeAddress(ctx, attrs, source, gateway, mac); again != nil {
			return router{gateway, mac, l}, nil
		}
	}
	if err == nil || errors.Is(err, unix.ENOBUFS) { // That is how a filter on this machine drops a frame.
		return router{}, noAnswer
	}
	return router{}, err
}

// checkMayProbe returns an error unless the IPv4 gateway answers an ordinary ARP request. An ARP probe also says that
// its sender wants the address, so a booting router that is checking its own address would give it up (RFC 5227,
// section 2.1.1). If the interface has no address from which to send that request, the probe is the only test.
func (l *link) checkMayProbe(
	ctx context.Context, attrs *netlink.LinkAttrs, gateway netip.Addr, floatingIPs []netip.Addr,
) error {
	own, err := l.findOwnAddressInSubnet(attrs.Index, gateway, floatingIPs)
	if !own.IsValid() {
		return err
	}
	if mac, err := l.probeAddress(ctx, attrs, own, gateway, nil); mac == nil {
		return cmp.Or(err, l.newSilentRouterError(gateway))
	}
	return nil
}

func (l *link) newSilentRouterError(gateway netip.Addr) error {
	return remedy.Add(fmt.Errorf("the router %s does not answer on %s", gateway, l.name),
		"check the router, and the routes of %s: %s", l.name, remedy.Commandf("ip route show table all dev %s", l.name))
}

// findOwnAddressInSubnet returns an address of the interface with this index whose subnet contains gateway, or the
// zero address. It never returns a floating IP, which keepalived may have added: a request from there would draw the
// clients to this machine.
func (l *link) findOwnAddressInSubnet(index int, gateway netip.Addr, floatingIPs []netip.Addr) (netip.Addr, error) {
	list, err := l.listAddresses()
	for _, entry := range list {
		own := toNetipAddr(entry)
		if entry.LinkIndex == index && entry.Contains(gateway.AsSlice()) && !slices.Contains(floatingIPs, own) {
			return own, nil
		}
	}
	return netip.Addr{}, err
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
