package haproxycfg

import (
	"net/netip"
	"slices"
	"strings"
)

// signature ends each expect-proxy line that setup writes, so that a later run may replace it.
const signature = "# buoy setup --bridge"

// BridgeState says how well the file serves the bridge on this machine, before the lines of the Plan are added. A Plan may
// have lines although nothing is wrong on this machine: these lines make a copy of the file right for the other balancers.
type BridgeState struct {
	Begun       bool // the file has a line for the PROXY protocol from other balancers
	LacksBind   bool // a port is not open at the private address
	LacksHeader bool // a frontend certainly does not expect the PROXY protocol from each other balancer
	// addresses that setup's lines allow to send the PROXY protocol, but that are not balancers
	Strangers []netip.Addr
}

// ProposeBridge returns the lines that let the balancers relay clients to each other, and the rules that would take relayed
// clients for the balancer. balancers are the private addresses of all balancers.
//
// The lines are the same on every balancer, so that the file can be copied. They name the balancers, because HAProxy has no
// other safe way to know them: it does not start if a file of addresses is missing, and it forgets at each reload what its
// socket has told it.
func (r *Running) ProposeBridge(h Host, balancers []netip.Addr) Plan {
	p := r.newPlan()
	sites := p.file.findClientBinds(h)
	p.Ports, p.OmittedPorts = listPorts(sites)
	if len(sites) == 0 {
		p.leaveToOperator("no frontend serves clients")
		return *p
	}
	all := append(slices.Clone(balancers), h.Private)
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	others := excludeAddr(all, h.Private)

	p.addBinds(sites, []netip.Addr{h.Private})
	p.Bridge.LacksBind = len(p.Added) > 0
	if p.file.canBeCopied() {
		p.addBinds(sites, others)
	}
	var done []*section
	for _, b := range sites {
		if slices.Contains(done, b.section) {
			continue
		}
		done = append(done, b.section)
		p.addExpectProxyLines(b.section, all, h.Private)
		if len(others) > 0 {
			p.correctRules(b.section, h, others)
		}
	}
	p.finish()
	return *p
}

// AcceptsProxyAt reports whether the bind lines for this address have accept-proxy, so that every client must send the PROXY
// protocol there.
func (r *Running) AcceptsProxyAt(at netip.AddrPort) bool {
	binds := parseFile(r.content, r.env).findBinds(at.Addr(), int(at.Port()))
	return len(binds) > 0 && !slices.ContainsFunc(binds, func(b bind) bool { return !b.hasOption("accept-proxy") })
}

func excludeAddr(all []netip.Addr, one netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool { return ip == one })
}

// canBeCopied reports whether HAProxy on another machine could start with this file: no line needs a private address of this
// machine.
func (f *file) canBeCopied() bool {
	return !slices.ContainsFunc(f.binds, func(b bind) bool { return b.addr.IsPrivate() && !b.hasOption("transparent") })
}

// findClientBinds returns the binds at which clients of the floating IPs arrive, including binds for statistics. A bind with
// an unknown address, or with the private address, counts only if its section serves a site.
func (f *file) findClientBinds(h Host) (found []bind) {
	for _, b := range f.binds {
		local := slices.Contains(h.LocalAddrs, b.addr)
		certain := b.addr.IsUnspecified() || (local && b.addr != h.Private)
		possible := local || !b.addr.IsValid()
		if certain || (possible && f.hasSite(b.section) && !h.ignores(b)) {
			found = append(found, b)
		}
	}
	return found
}

// addExpectProxyLines adds a line to s for each balancer, which expects the PROXY protocol at that balancer's address from
// the other balancers. A single line for all would also expect it from programs on the machine itself. The lines replace the
// lines that setup has written for an earlier set of members. If the operator's own lines are sufficient, nothing is added.
func (p *Plan) addExpectProxyLines(s *section, all []netip.Addr, private netip.Addr) {
	var signed, byHand []line
	for _, l := range s.findLines("tcp-request", "connection", "expect-proxy", "layer4") {
		if strings.HasSuffix(strings.TrimSpace(p.file.lines[l.index]), signature) {
			signed = append(signed, l)
		} else {
			byHand = append(byHand, l)
		}
	}
	others := excludeAddr(all, private)
	expected := s.expectsProxyFrom(slices.Concat(signed, byHand), others, private)
	p.Bridge.Begun = p.Bridge.Begun || len(signed)+len(byHand) > 0
	if !expected && !s.mayExpectProxyOtherwise(byHand) {
		p.Bridge.LacksHeader = true
	}
	p.noteStrangers(s, signed, all, private)
	if expected && len(signed) == 0 {
		return
	}

	after := s.findInsertionPoint("tcp-request")
	if len(signed) > 0 {
		after = signed[len(signed)-1]
	}
	var missing []string
	for _, to := range all {
		from := excludeAddr(all, to)
		if i := slices.IndexFunc(signed, func(l line) bool { return s.matchesExactly(l, from, to) }); i >= 0 {
			signed = slices.Delete(signed, i, i+1)
		} else if len(from) > 0 {
			missing = append(missing, "tcp-request connection expect-proxy layer4 if { src "+formatAddrs(from)+" } { dst "+to.String()+" } "+signature)
		}
	}
	for _, outdated := range signed {
		text := "" // Without a text, the outdated line is removed.
		if len(missing) > 0 {
			text, missing = missing[0], missing[1:]
		}
		old := strings.TrimSpace(p.file.lines[outdated.index])
		p.Added = append(p.Added, Line{
			Section: s.formatTitle(), Text: text, Old: old,
			after: outdated.index, indent: p.file.indentOf(outdated.index),
		})
	}
	for _, text := range missing {
		p.addLine(s, after, text)
	}
}

// expectsProxyFrom reports whether the lines together expect the PROXY protocol from each of the other balancers at the
// address private.
func (s *section) expectsProxyFrom(lines []line, others []netip.Addr, private netip.Addr) bool {
	var from []netip.Prefix
	for _, l := range lines {
		if s.appliesAt(l, private) {
			from = append(from, s.sourceNetworks(l)...)
		}
	}
	return containsAll(from, others)
}

// mayExpectProxyOtherwise reports whether s may expect the PROXY protocol in a way that this package cannot follow: by a list in a
// file, by its defaults, or by a bind line.
func (s *section) mayExpectProxyOtherwise(byHand []line) bool {
	for in := s.defaults; in != nil; in = in.defaults {
		if in.findLines("tcp-request", "connection", "expect-proxy") != nil {
			return true
		}
	}
	return slices.ContainsFunc(byHand, func(l line) bool { return len(s.sourceNetworks(l)) == 0 }) ||
		slices.ContainsFunc(s.binds, func(b bind) bool { return b.hasOption("accept-proxy") })
}

// noteStrangers records the addresses that the signed lines allow to send the PROXY protocol to this machine, but that are
// not balancers.
func (p *Plan) noteStrangers(s *section, signed []line, all []netip.Addr, private netip.Addr) {
	for _, l := range signed {
		for _, from := range s.sourceNetworks(l) {
			if s.appliesAt(l, private) && !slices.Contains(all, from.Addr()) && !slices.Contains(p.Bridge.Strangers, from.Addr()) {
				p.Bridge.Strangers = append(p.Bridge.Strangers, from.Addr())
			}
		}
	}
}

// matchesExactly reports whether the rule l is for connections from these addresses to the address to, and for no others.
func (s *section) matchesExactly(l line, from []netip.Addr, to netip.Addr) bool {
	sources, destinations := s.sourceNetworks(l), s.findNetworks(l, "dst")
	return len(sources) == len(from) && containsAll(sources, from) && len(destinations) == 1 && destinations[0].Addr() == to
}

// appliesAt reports whether the rule l is for connections to ip.
func (s *section) appliesAt(l line, ip netip.Addr) bool {
	destinations := s.findNetworks(l, "dst")
	return len(destinations) == 0 || containsAll(destinations, []netip.Addr{ip})
}

// formatAddrs returns the addresses separated by spaces, as the values of an HAProxy condition.
func formatAddrs(ips []netip.Addr) string {
	var all []string
	for _, ip := range ips {
		all = append(all, ip.String())
	}
	return strings.Join(all, " ")
}

// sourceNetworks returns the source networks that the tcp-request rule l matches, directly or through a named acl.
func (s *section) sourceNetworks(l line) []netip.Prefix {
	if len(l.words) <= 4 {
		// A rule without a condition matches all sources.
		return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}
	return s.findNetworks(l, "src")
}

// findNetworks returns the networks that follow the word fetch ("src" or "dst") in the condition of the tcp-request rule l,
// and in the acls that the condition names.
func (s *section) findNetworks(l line, fetch string) (found []netip.Prefix) {
	words := l.words[min(4, len(l.words)):]
	for _, acl := range s.findLines("acl") {
		if l.hasOption(acl.wordAt(1)) {
			words = slices.Concat(words, acl.words[2:])
		}
	}
	follows := false
	for _, w := range words {
		if network, err := parseNetwork(w.text); follows && err == nil {
			found = append(found, network)
		} else {
			follows = w.text == fetch
		}
	}
	return found
}

// parseNetwork parses a network in CIDR notation, or a single address as a network of one address.
func parseNetwork(text string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	return netip.ParsePrefix(text)
}

// containsAll reports whether each address is in one of the networks.
func containsAll(networks []netip.Prefix, all []netip.Addr) bool {
	return !slices.ContainsFunc(all, func(ip netip.Addr) bool {
		return !slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip) })
	})
}
