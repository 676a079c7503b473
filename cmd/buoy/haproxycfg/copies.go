package haproxycfg

import (
	"net/netip"
	"slices"
)

// This file decides which bind lines are copied to which addresses. A copy makes a service answer at a further address,
// so the plan also records what the operator has to be told.

// The addresses at which setup adds binds that only the daemon uses. Programs of this machine may already use
// 127.0.0.1, with TLS or the PROXY protocol.
var (
	// SelfTestAddr has the monitor URL, whose bind is plain whatever its port is, and the sites without TLS.
	SelfTestAddr = loopback.Next()
	// TLSTestAddr has the sites with TLS.
	TLSTestAddr = SelfTestAddr.Next()
)

// arrival is a floating IP, and the address at which its clients arrive on this machine.
type arrival struct{ floating, local netip.Addr }

// listArrivals returns an arrival for each floating IP.
func (h Host) listArrivals() []arrival {
	all := make([]arrival, len(h.LocalAddrs))
	for i, local := range h.LocalAddrs {
		all[i] = arrival{local, local}
		if h.FloatingIPs != nil {
			all[i].floating = h.FloatingIPs[i]
		}
	}
	return all
}

// isFloating reports whether a bind at ip is meant for the clients of a particular floating IP.
func (h Host) isFloating(ip netip.Addr) bool {
	isLocal := ip != h.Private && slices.Contains(h.LocalAddrs, ip)
	return isLocal || slices.Contains(h.FloatingIPs, ip) || slices.Contains(h.Inherited, ip)
}

// takesCopies reports whether setup may make services answer at a floating IP. An inside address gets no services from
// the outside.
func (h Host) takesCopies(at arrival) bool {
	return !slices.Contains(h.Inherited, at.floating) && !slices.Contains(h.OnOtherInterfaces, at.local)
}

// requireKnownAddresses leaves the plan to the operator if a bind has a name or a variable for its address.
func (p *Plan) requireKnownAddresses(sites []bind) {
	for _, b := range sites {
		if !b.addr.IsValid() || b.fromVariable {
			p.leaveToOperator("line %d has a name or a variable instead of an address", b.index+1)
		}
	}
}

// addFloatingBinds makes the sites answer at the floating IPs. A site that is bound to one floating IP does not appear
// at another.
func (p *Plan) addFloatingBinds(sites []bind, h Host, owners *portOwners) {
	targets := slices.DeleteFunc(h.listArrivals(), func(at arrival) bool { return !h.takesCopies(at) })
	for _, b := range sites {
		isFloating := h.isFloating(b.addr)
		for _, to := range targets {
			if (isFloating && b.addr != to.floating) || !p.file.lacksBind(b, to.local) {
				continue
			}
			if owner := owners.findOwner(b, to.local); owner != (portOwner{}) {
				p.leaveOut(omission{b, to.local, owner, to.floating})
			} else if p.copyBind(b, to.local) {
				p.noteOpening(b, to.floating, false)
			}
		}
	}
	for _, to := range targets {
		listensThere := func(b bind) bool { return !b.hasKnownAddress() || p.listensAt(to.local, b.firstPort) }
		if !slices.ContainsFunc(sites, listensThere) {
			p.unusedIPs = append(p.unusedIPs, to.floating.String())
		}
	}
}

// addPrivateBinds makes the sites answer at the private address, where the other members test them and their bridges
// relay clients. It adds the same lines for the private addresses of others, which are further balancers.
func (p *Plan) addPrivateBinds(sites []bind, h Host, owners *portOwners, others []netip.Addr) {
	var relayed []bind
	for _, b := range sites {
		if obstacle := owners.findPrivateObstacle(b); obstacle != (portOwner{}) {
			p.leaveOut(omission{bind: b, at: h.Private, owner: obstacle})
			continue
		}
		relayed = append(relayed, b)
		if p.copyBind(b, h.Private) {
			p.noteOpening(b, h.Private, true)
		}
	}
	for _, b := range relayed {
		for _, ip := range others {
			if p.file.lacksBind(b, ip) && owners.findOwner(b, ip) == (portOwner{}) {
				p.copyBind(b, ip)
			}
		}
	}
}

// addSelfTestBinds makes the web sites answer on loopback. With layer2, a standby lacks the floating IPs, so it could
// otherwise neither see its certificates nor send requests to itself.
func (p *Plan) addSelfTestBinds(sites []bind, h Host, owners *portOwners) {
	for _, b := range sites {
		isWeb := b.section.mode == "http" || b.firstPort == 80 || b.firstPort == 443
		if !isWeb || !slices.Contains(p.Ports, uint16(b.firstPort)) || !p.file.lacksBind(b, h.Private) {
			continue
		}
		at := SelfTestAddr
		if b.hasOption("ssl") {
			at = TLSTestAddr
		}
		if !p.listensAt(at, b.firstPort) && owners.findOwner(b, at) == (portOwner{}) {
			p.addCopy(b, at, false)
		}
	}
}

// sortByFloatingIP returns the binds in the order of the floating IPs, followed by those at other addresses.
func (h Host) sortByFloatingIP(binds []bind) []bind {
	positions := map[netip.Addr]int{} // They are negative, so that an unknown address comes last.
	for i, local := range h.LocalAddrs {
		positions[local] = i - len(h.LocalAddrs)
	}
	compare := func(a, b bind) int { return positions[a.addr] - positions[b.addr] }
	return slices.SortedStableFunc(slices.Values(binds), compare)
}

// lacksBind reports whether the port of b is known, and the file has no bind for it at ip.
func (f *file) lacksBind(b bind, ip netip.Addr) bool {
	return b.firstPort > 0 && len(f.findBinds(ip, b.firstPort)) == 0
}

// listensAt reports whether the file or the plan has a bind for this address and port.
func (p *Plan) listensAt(ip netip.Addr, port int) bool {
	_, isPlanned := p.copiedFrom[netip.AddrPortFrom(ip, uint16(port))]
	return isPlanned || len(p.file.findBinds(ip, port)) > 0
}

// copyBind makes the site of b listen at ip too, and reports whether that takes a new line. The line is transparent:
// HAProxy must also start while the machine lacks the address, as with a floating IP, or with a file that was copied
// from another balancer.
func (p *Plan) copyBind(b bind, ip netip.Addr) bool {
	other, isPlanned := p.copiedFrom[netip.AddrPortFrom(ip, uint16(b.firstPort))]
	switch {
	case !p.file.lacksBind(b, ip):
		return false
	case !isPlanned:
		p.addCopy(b, ip, true)
		return true
	case !b.servesLike(other):
		p.leaveToOperator("lines %d and %d both serve port %d, at different addresses: which one is for %v?",
			other.index+1, b.index+1, b.firstPort, ip)
	}
	return false
}

// addCopy plans a copy of the bind line of b for the address ip.
func (p *Plan) addCopy(b bind, ip netip.Addr, transparent bool) {
	at, text := netip.AddrPortFrom(ip, uint16(b.firstPort)), b.formatForAddress(ip)
	if transparent {
		text += " transparent"
	}
	p.addBind(b, text, listenAddress{at, uint16(b.lastPort), transparent})
}

// addBind plans the bind line text below that of b. The line makes HAProxy listen at the address at.
func (p *Plan) addBind(b bind, text string, at listenAddress) {
	if p.copiedFrom == nil {
		p.copiedFrom = map[netip.AddrPort]bind{}
	}
	p.copiedFrom[at.AddrPort] = b
	p.addLine(b.section, b.line, text)
	p.newListeners = append(p.newListeners, at)
}

// servesLike reports whether clients get the same from both binds.
func (b bind) servesLike(other bind) bool {
	return b.section == other.section && slices.Equal(b.copyableOptions(), other.copyableOptions())
}
