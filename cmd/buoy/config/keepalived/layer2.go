package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// writeLayer2 writes the provider that puts the addresses on the interfaces of the holder.
func (c *conversion) writeLayer2(virtual []virtualAddress) {
	c.usesLayer2 = true
	main, isOutside := c.chooseMainInterface(virtual)
	c.interfaces = []string{main}
	var ips []netip.Addr
	byInterface := map[string][]string{}
	for _, a := range virtual {
		iface := cmp.Or(a.iface, main)
		if iface != main && a.isLocal() {
			c.reportMissingSetting(a.line, "is left out",
				": "+iface+" has no neighbours to which buoy could announce it. TODO: a cluster of its own")
			continue
		}
		if !slices.Contains(c.interfaces, iface) {
			c.interfaces = append(c.interfaces, iface)
		}
		ips, byInterface[iface] = append(ips, a.ip), append(byInterface[iface], formatIP(a.ip, false))
		c.explainPrefix(a, iface)
	}
	comment := ""
	if len(ips) == 0 {
		comment = fmt.Sprintf("TODO: the addresses to keep; there is no virtual_ipaddress (%s)",
			c.formatPosition(c.firstSection().at))
	}
	c.writeFloatingIPs(ips, comment)
	c.explainRefresh()
	c.writeKey(0, "provider:", "")
	const note = "needs two capabilities, and no other program may add the addresses: " +
		"/usr/share/doc/buoy/docs/layer2.md"
	if len(c.interfaces) == 1 {
		c.writeKeyWithNote(2, "layer2: {interface: "+formatScalar(main)+"}", note)
		return
	}
	c.writeKeyWithNote(2, "layer2:", note)
	if isOutside {
		c.writeKeyWithNote(4, "interface: "+formatScalar(main),
			"the outside one; gets all addresses that are not listed below")
	} else {
		c.writeKey(4, "interface: "+formatScalar(main),
			"TODO: is %s the outside interface? Of the others, buoy watches only the carrier", main)
	}
	c.writeNote(4, "if node.listen is on one of these interfaces, the loss of that network takes all addresses down")
	c.writeKey(4, "other_interfaces:", "")
	for _, iface := range c.interfaces[1:] {
		c.writeKey(6, formatScalar(iface)+": ["+strings.Join(byInterface[iface], ", ")+"]", "")
	}
}

// chooseMainInterface returns the value of the key `interface`. Of several, that is the one that leads to the outside,
// because buoy watches only the carrier of the others. isOutside is false if nothing shows which one that is.
func (c *conversion) chooseMainInterface(virtual []virtualAddress) (name string, isOutside bool) {
	virtual = slices.DeleteFunc(slices.Clone(virtual), func(a virtualAddress) bool {
		return a.iface == "" || a.isLocal()
	})
	if len(virtual) == 0 {
		return cmp.Or(c.readInterface(c.members[0]), "eth0"), false
	}
	isPublic := func(a virtualAddress) bool { return !config.IsPrivate(a.ip) }
	public := slices.IndexFunc(virtual, isPublic)
	publicIPv4 := slices.IndexFunc(virtual, func(a virtualAddress) bool { return isPublic(a) && a.ip.Is4() })
	routed := slices.IndexFunc(virtual, func(a virtualAddress) bool { return a.iface == c.RouteInterface })
	switch {
	case publicIPv4 >= 0:
		return virtual[publicIPv4].iface, true
	case routed >= 0: // Inside networks use public IPv6 too.
		return c.RouteInterface, public < 0 || virtual[public].iface == c.RouteInterface
	}
	return virtual[max(public, 0)].iface, public >= 0
}

// watchesCarrierOf reports whether iface is one of several interfaces with floating IPs, whose carriers the daemon
// watches. A check of such a carrier would put all balancers into FAULT while its switch is off.
func (c *conversion) watchesCarrierOf(iface string) bool {
	return len(c.interfaces) > 1 && slices.Contains(c.interfaces, iface)
}

// explainRefresh writes a comment if keepalived repeats its announcements, which some networks depend on.
func (c *conversion) explainRefresh() {
	var last *statement
	for _, section := range append([]*statement{c.globals}, c.members...) {
		for _, n := range section.inner {
			if strings.TrimPrefix(n.keyword(), "vrrp_") == "garp_master_refresh" && n.arg(1) != "0" {
				last, n.read = n, true
			}
		}
	}
	if last != nil {
		c.writeComment(0, "%s %s (%s): buoy announces each address once a minute", last.keyword(), last.arg(1),
			c.formatPosition(last.at))
	}
}

// explainPrefix writes a comment if keepalived adds a with a prefix, because the route to that subnet then comes and
// goes with a.
func (c *conversion) explainPrefix(a virtualAddress, iface string) {
	prefix, err := netip.ParsePrefix(a.line.words[0])
	if err != nil || prefix.IsSingleIP() || slices.Contains(c.result.Subnets, prefix.Masked()) {
		return
	}
	c.result.Subnets = append(c.result.Subnets, prefix.Masked())
	c.writeNote(0,
		"%s (%s): buoy adds a /%d, and no route. If no other address on %s is in %s, add a permanent route: %s dev %s",
		prefix, c.formatPosition(a.line.at), a.ip.BitLen(), iface, prefix.Masked(), prefix.Masked(), iface)
	if a.ip.Is4() {
		c.writeNote(0,
			"%s needs an IPv4 address of its own too, even 169.254.7.2/32: "+
				"Linux deletes its routes with its last one", iface)
	}
}
