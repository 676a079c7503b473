package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// provider writes the floating IPs and their provider: a cloud, the program that moves them, or layer2.
func (c *conversion) provider() {
	virtual, programs := c.virtualAddresses(c.unit), c.programs()
	moving := movers(programs, virtual)
	for _, a := range virtual {
		if a.extra {
			c.say(0, "TODO: %s (%s) is not the first address on its line, so keepalived ignores it: should it move, too?", a.ip, c.cite(a.line.at))
		}
	}
	switch {
	case len(moving) > 0:
		c.cloudAddresses(moving, virtual)
		c.cloudProvider(moving)
	case len(virtual) > 0 && !slices.ContainsFunc(virtual, func(a address) bool { return !a.isLocal() }):
		c.floatingIPs(ipsOf(virtual), "")
		c.key(0, "provider:", "TODO: what routes these addresses to this machine? %s has no neighbours (%s)", virtual[0].iface, c.cite(virtual[0].line.at))
		c.key(2, `command: {claim: [/bin/false, "{ip}"]}`, "")
	default:
		c.layer2(virtual)
		for _, p := range slices.CompactFunc(programs, func(a, b program) bool { return a.name == b.name }) {
			c.ask(p, "Then the provider has to run it: /usr/share/doc/buoy/docs/command.md")
		}
	}
}

// ask asks what a program does, because nothing here shows it. then is what to do if it moves the address, or if not.
func (c *conversion) ask(p program, then string) {
	unread := ""
	if p.unread {
		unread = " cannot be read here"
	}
	c.say(2, "TODO: %s (%s)%s: does it move the address? %s", p.name, c.cite(p.at), unread, then)
}

// layer2 writes the provider that puts the addresses on an interface of the holder.
func (c *conversion) layer2(virtual []address) {
	c.onInterface = true
	iface := cmp.Or(c.iface(c.members[0]), "eth0")
	if i := slices.IndexFunc(virtual, func(a address) bool { return !a.isLocal() && a.iface != "" }); i >= 0 {
		iface = virtual[i].iface
	}
	var ips []netip.Addr
	for _, a := range virtual {
		if a.iface != "" && a.iface != iface {
			c.missingSetting(a.line, "is left out: one interface carries all addresses, here "+iface+", and this was on "+a.iface+". TODO: a cluster of its own")
			continue
		}
		ips = append(ips, a.ip)
	}
	comment := ""
	if len(ips) == 0 {
		comment = fmt.Sprintf("TODO: the addresses to keep; there is no virtual_ipaddress (%s)", c.cite(c.head().at))
	}
	c.floatingIPs(ips, comment)
	c.key(0, "provider:", "")
	c.key(2, "layer2: {interface: "+scalar(iface)+"}", "needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md")
}

// floatingIPs writes the addresses, or a placeholder if there are none.
func (c *conversion) floatingIPs(ips []netip.Addr, comment string) {
	var list []string
	for _, a := range ips {
		list = append(list, ip(a, false))
	}
	if len(list) == 0 {
		list = []string{config.ExampleIP.String()}
	}
	c.key(0, "floating_ips: ["+strings.Join(list, ", ")+"]", "%s", comment)
}

// withoutNodes returns the addresses that are not those of this node and its peers.
func (c *conversion) withoutNodes(ips []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(ips, func(a netip.Addr) bool { return slices.Contains(c.nodes, a) })
}

// cloudAddresses writes the addresses that the programs move. Those of virtual_ipaddress are known to move, and so are
// those among the arguments; an address in the text of a script is only a guess. With a cloud, private ones are often
// there only because keepalived requires that block.
func (c *conversion) cloudAddresses(moving []program, virtual []address) {
	var known, private, named, guessed []netip.Addr
	m, where := moving[0], c.cite(moving[0].at)
	for _, a := range virtual {
		if m.api() != "" && config.IsPrivate(a.ip) {
			private = append(private, a.ip)
		} else {
			known = append(known, a.ip)
		}
	}
	for _, p := range moving {
		for _, a := range c.withoutNodes(p.addresses()) {
			if !config.IsPrivate(a) {
				named = append(named, a)
			} else if clouds.Of(p.api()).APIURL == "" {
				guessed = append(guessed, a)
			}
		}
		guessed = append(guessed, c.withoutNodes(publicIPs(p.calls()))...)
	}
	guessed = distinct(guessed)
	ips, comment := distinct(slices.Concat(known, named)), ""
	switch {
	case len(known) > 0 && len(ips) > len(known):
		comment = fmt.Sprintf("TODO: %s is not in virtual_ipaddress; does it move, too? (%s)", ips[len(known)], where)
	case len(ips) > 0:
	case len(private) > 0 && clouds.Of(m.api()).APIURL == "":
		ips = private
		if !strings.Contains(m.text, private[0].String()) {
			comment = fmt.Sprintf("TODO: does %s (%s) move this one, or another?", m.name, where)
		}
	case len(guessed) > 0:
		ips, comment = guessed[:1], fmt.Sprintf("TODO: is it this one? The text of %s (%s) has %v", m.name, where, guessed)
	default:
		comment = fmt.Sprintf("TODO: the address that %s moves (%s)", m.name, where)
	}
	c.floatingIPs(ips, comment)
	c.writeSpread(ips, m.api())
	for _, a := range virtual {
		if !slices.Contains(ips, a.ip) {
			c.say(0, "%s (%s) is left out: a cloud moves only its own addresses. If clients use this one: /usr/share/doc/buoy/docs/layer2.md", a.ip, c.cite(a.line.at))
		}
	}
	c.moved = ips
}

// writeSpread lets the balancers share the addresses if they did so before, or if one machine cannot have them all.
func (c *conversion) writeSpread(ips []netip.Addr, api string) {
	v4 := 0
	for _, a := range ips {
		if a.Is4() {
			v4++
		}
	}
	switch cloud := clouds.Of(api); {
	case c.crossed && len(ips) > 1:
		c.key(0, "spread: true", "as with the priorities of %s; which balancer gets which address may differ", list(c.merged, unit.name))
	case cloud.MaxPerInstance == 1 && max(v4, len(ips)-v4) > 1:
		c.key(0, "spread: true", "the balancers share the addresses: a %s has at most one of each family", cloud.Noun)
	}
}

func (c *conversion) cloudProvider(moving []program) {
	m := moving[0]
	c.replaced = []position{m.at}
	c.key(0, "provider:", "")
	c.sayFlaw(2, m, false)
	if cloud := clouds.Of(m.api()); cloud.APIURL != "" {
		c.key(2, cloud.Name+": {}", "instead of %s (%s). TODO: the API token, in /etc/buoy/%s", m.name, c.cite(m.at), cloud.TokenFile)
		return
	}
	if m.api() == "" {
		c.ask(m, "If keepalived itself did: /usr/share/doc/buoy/docs/layer2.md")
	}
	claim := m.template(c.moved)
	for _, other := range moving[1:] {
		if slices.Equal(other.template(c.moved), claim) {
			c.replaced = append(c.replaced, other.at)
		} else {
			c.ask(other, "Then claim has to run it, too")
		}
	}
	c.limits(2, m)
	c.key(2, "command:", "")
	if holdsSecret(claim) {
		c.key(4, "claim: ["+scalar(claim[0])+`, "{ip}"]`, "TODO: its arguments (%s) hold a secret; let it read that from a file", c.cite(m.at))
	} else {
		c.key(4, "claim: "+flow(claim), "")
	}
	c.say(4, "TODO: holder: [/a/program, \"{ip}\"], so that buoy can verify the holder: /usr/share/doc/buoy/docs/command.md")
}
