package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// writeIPsAndProvider writes the floating IPs and their provider: a cloud, the program that moves them, or layer2.
func (c *conversion) writeIPsAndProvider() {
	virtual, programs := c.readVirtualAddresses(c.unit), c.readMasterPrograms()
	moving := findMovers(programs, virtual)
	for _, a := range virtual {
		if a.extra {
			c.writeComment(0, "TODO: %s (%s) is not the first address on its line, so keepalived ignores it: should it move, too?", a.ip, c.formatPosition(a.line.at))
		}
	}
	switch {
	case len(moving) > 0 && !c.spansInterfaces:
		c.writeMovedIPs(moving, virtual)
		c.writeMoverProvider(moving)
	case len(virtual) > 0 && !slices.ContainsFunc(virtual, func(a virtualAddress) bool { return !a.isLocal() }):
		c.writeFloatingIPs(listIPs(virtual), "")
		c.writeKey(0, "provider:", "TODO: what routes these addresses to this machine? %s has no neighbours (%s)", virtual[0].iface, c.formatPosition(virtual[0].line.at))
		c.writeKey(2, `command: {claim: [/bin/false, "{ip}"]}`, "")
	default:
		c.writeLayer2(virtual)
		for _, p := range slices.CompactFunc(programs, func(a, b program) bool { return a.name == b.name }) {
			c.writeMoverTODO(p, "Then the provider has to run it: /usr/share/doc/buoy/docs/command.md")
		}
	}
}

// writeMoverTODO writes a TODO that asks the operator whether the program moves the address, because its text does not
// show that. advice says what follows from the answer.
func (c *conversion) writeMoverTODO(p program, advice string) {
	unread := ""
	if p.unreadable {
		unread = " cannot be read here"
	}
	c.writeComment(2, "TODO: %s (%s)%s: does it move the address? %s", p.name, c.formatPosition(p.at), unread, advice)
}

// writeFloatingIPs writes the addresses, or a placeholder if ips is empty.
func (c *conversion) writeFloatingIPs(ips []netip.Addr, comment string) {
	if len(ips) > limits.MaxFloatingIPs {
		c.recordError(c.members[0], "%s", config.DescribeTooManyIPs(len(ips)))
	}
	var list []string
	for _, a := range ips {
		list = append(list, formatIP(a, false))
	}
	if len(list) == 0 {
		list = []string{config.ExampleIP.String()}
	}
	c.writeKey(0, "floating_ips: ["+strings.Join(list, ", ")+"]", "%s", comment)
}

// removeMemberIPs returns ips without the addresses of this node and its peers.
func (c *conversion) removeMemberIPs(ips []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(ips, func(a netip.Addr) bool { return slices.Contains(c.memberIPs, a) })
}

// writeMovedIPs writes the addresses that the programs move as floating_ips. Addresses in virtual_ipaddress and among the
// arguments of a program or of its call to the cloud are known to move, while any other address in a script is only a guess.
// With a cloud, private addresses are often listed only because keepalived requires a virtual_ipaddress block.
func (c *conversion) writeMovedIPs(moving []program, virtual []virtualAddress) {
	var known, private, named, guessed []netip.Addr
	m, where := moving[0], c.formatPosition(moving[0].at)
	for _, a := range virtual {
		if m.detectAPI() != "" && config.IsPrivate(a.ip) {
			private = append(private, a.ip)
		} else {
			known = append(known, a.ip)
		}
	}
	for _, p := range moving {
		for _, a := range c.removeMemberIPs(append(vrrpconf.ListArgumentIPs(p.argv), p.findCallIPs()...)) {
			if !config.IsPrivate(a) {
				named = append(named, a)
			} else if clouds.Of(p.detectAPI()).APIURL == "" {
				guessed = append(guessed, a)
			}
		}
		guessed = append(guessed, c.removeMemberIPs(findPublicIPs(p.stripMessages()))...)
	}
	guessed = removeDuplicates(guessed)
	ips, comment := removeDuplicates(slices.Concat(known, named)), ""
	switch {
	case len(known) > 0 && len(ips) > len(known):
		comment = fmt.Sprintf("TODO: %s is not in virtual_ipaddress; does it move, too? (%s)", ips[len(known)], where)
	case len(ips) > 0: // The addresses are certain, and need no comment.
	case len(private) > 0 && clouds.Of(m.detectAPI()).APIURL == "":
		ips = private
		if !strings.Contains(m.text, private[0].String()) {
			comment = fmt.Sprintf("TODO: does %s (%s) move this one, or another?", m.name, where)
		}
	case len(guessed) > 0:
		ips, comment = guessed[:1], fmt.Sprintf("TODO: is it this one? The text of %s (%s) has %v", m.name, where, guessed)
	default:
		comment = fmt.Sprintf("TODO: the address that %s moves (%s)", m.name, where)
	}
	c.writeFloatingIPs(ips, comment)
	c.writeSpread(ips, m.detectAPI())
	for _, a := range virtual {
		if !slices.Contains(ips, a.ip) {
			c.writeComment(0, "%s (%s) is left out: a cloud moves only its own addresses. If clients use this one: /usr/share/doc/buoy/docs/layer2.md", a.ip, c.formatPosition(a.line.at))
		}
	}
	c.movedIPs = ips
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
	case c.prioritiesDiffer && len(ips) > 1:
		c.usesSpread = true
		c.writeKey(0, "spread: true", "as with the priorities of %s; which balancer gets which address may differ", joinUnits(c.mergedUnits, unit.name))
	case cloud.MaxPerInstance == 1 && max(v4, len(ips)-v4) > 1:
		c.usesSpread = true
		c.writeKey(0, "spread: true", "the balancers share the addresses: %s has at most one of each family", cloud.NounWithArticle())
	}
}

// writeMoverProvider writes the provider that replaces the programs that move the addresses: a cloud if buoy knows the
// API of the first program, and otherwise a command that runs that program.
func (c *conversion) writeMoverProvider(moving []program) {
	m := moving[0]
	c.replacedPrograms = []vrrpconf.Position{m.at}
	c.writeKey(0, "provider:", "")
	c.explainFlaw(2, m, false)
	if cloud := clouds.Of(m.detectAPI()); cloud.APIURL != "" {
		c.usesCloud = true
		todo := "give the " + cloud.Noun + " a role; sudo buoy doctor prints its policy"
		if cloud.HasToken() {
			todo = "the API token, in /etc/buoy/" + cloud.TokenFile
		}
		c.writeKeyWithNote(2, cloud.Name+": {}", "instead of %s (%s). TODO: %s", m.name, c.formatPosition(m.at), todo)
		c.addRemark("%s (%s) no longer runs: buoy calls the API of %s itself", m.name, c.formatPosition(m.at),
			cloud.Title)
		return
	}
	if m.detectAPI() == "" {
		c.writeMoverTODO(m, "If keepalived itself did: /usr/share/doc/buoy/docs/layer2.md")
	}
	claim := m.buildClaimCommand(c.movedIPs)
	for _, other := range moving[1:] {
		if slices.Equal(other.buildClaimCommand(c.movedIPs), claim) {
			c.replacedPrograms = append(c.replacedPrograms, other.at)
		} else {
			c.writeMoverTODO(other, "Then claim has to run it, too")
		}
	}
	c.explainLimits(2, m)
	c.writeKey(2, "command:", "")
	if holdsSecret(claim) {
		c.reportLoss(m.at, "claim", "the command that moves the address seems to hold a secret", adviceUseScript)
		c.writeKeyWithNote(4, "claim: ["+formatScalar(claim[0])+`, "{ip}"]`,
			"TODO: its arguments (%s) hold a secret; let it read that from a file", c.formatPosition(m.at))
	} else {
		c.writeKey(4, "claim: "+formatFlowList(claim), "")
	}
	c.addRemark("buoy runs %s (%s), but cannot verify that the address has moved until you add the key holder: "+
		"/usr/share/doc/buoy/docs/command.md", m.name, c.formatPosition(m.at))
	c.writeNote(4,
		"TODO: holder: [/a/program, \"{ip}\"], so that buoy can verify the holder: /usr/share/doc/buoy/docs/command.md")
}
