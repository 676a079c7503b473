package haproxycfg

import (
	"net/netip"
	"slices"
	"strings"
)

// signature ends each expect-proxy line that setup writes, so that a later run may replace it.
const signature = "# buoy setup --bridge"

// BridgeState says how the file serves the bridge on this machine as it is, before the lines of the Plan are added. A Plan may
// have lines although nothing is wrong here: those make the file right on the other balancers too.
type BridgeState struct {
	Begun       bool         // the file has a line for the PROXY protocol from other balancers
	LacksBind   bool         // a port is not open at the private address
	LacksHeader bool         // a frontend certainly does not expect the PROXY protocol from each other balancer
	Strangers   []netip.Addr // the lines of setup let these addresses send the PROXY protocol, and they are no balancers
}

// ProposeBridge returns the lines that let the balancers relay clients to each other, and the rules that would judge these
// clients wrongly. balancers are the private addresses of all.
//
// The lines are the same on every balancer, so that the file can be copied. They name the balancers, because HAProxy has no
// other safe way to know them: it does not start if a file of addresses is missing, and it forgets at each reload what its
// socket has told it.
func (r *Running) ProposeBridge(h Host, balancers []netip.Addr) Plan {
	p := r.plan()
	sites := p.file.reached(h)
	p.Ports = ports(sites)
	if len(sites) == 0 {
		p.refuse("no frontend serves clients")
		return *p
	}
	all := append(slices.Clone(balancers), h.Private)
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	others := without(all, h.Private)

	p.addBinds(sites, []netip.Addr{h.Private})
	p.Bridge.LacksBind = len(p.Added) > 0
	if p.file.canBeCopied() {
		p.addBinds(sites, others)
	}
	var done []*section
	for _, b := range sites {
		if slices.Contains(done, b.in) {
			continue
		}
		done = append(done, b.in)
		p.expectProxy(b.in, all, h.Private)
		if len(others) > 0 {
			p.correctRules(b.in, others)
		}
	}
	p.finish()
	return *p
}

func without(all []netip.Addr, one netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool { return ip == one })
}

// canBeCopied reports whether HAProxy on another machine could start with this file: no line needs a private address of this
// machine.
func (f *file) canBeCopied() bool {
	return !slices.ContainsFunc(f.sections, func(s *section) bool {
		return slices.ContainsFunc(s.binds, func(b bind) bool { return b.addr.IsPrivate() && !b.has("transparent") })
	})
}

// reached returns the binds where clients of the floating IPs arrive, those for statistics included. An address that is not
// known counts if the section serves a site.
func (f *file) reached(h Host) (found []bind) {
	for _, s := range f.sections {
		for _, b := range s.binds {
			if b.addr.IsUnspecified() || slices.Contains(h.LocalAddrs, b.addr) || !b.addr.IsValid() && f.hasSite(s) {
				found = append(found, b)
			}
		}
	}
	return found
}

// expectProxy gives s a line for each balancer, which expects the PROXY protocol there from the other ones. A single line for
// all would also expect it from the programs of the machine itself. The lines replace those that setup has written for other
// members. Where the operator's own lines do the job, setup adds none.
func (p *Plan) expectProxy(s *section, all []netip.Addr, private netip.Addr) {
	var signed, byHand []line
	for _, l := range s.own("tcp-request", "connection", "expect-proxy", "layer4") {
		if strings.HasSuffix(strings.TrimSpace(p.file.lines[l.at]), signature) {
			signed = append(signed, l)
		} else {
			byHand = append(byHand, l)
		}
	}
	others := without(all, private)
	expected := s.expectsFrom(slices.Concat(signed, byHand), others, private)
	p.Bridge.Begun = p.Bridge.Begun || len(signed)+len(byHand) > 0
	p.Bridge.LacksHeader = p.Bridge.LacksHeader || !expected && !s.mayExpectOtherwise(byHand)
	p.noteStrangers(s, signed, all, private)
	if expected && len(signed) == 0 {
		return
	}

	after := s.before("tcp-request")
	if len(signed) > 0 {
		after = signed[len(signed)-1]
	}
	var missing []string
	for _, to := range all {
		from := without(all, to)
		if i := slices.IndexFunc(signed, func(l line) bool { return s.isExactly(l, from, to) }); i >= 0 {
			signed = slices.Delete(signed, i, i+1)
		} else if len(from) > 0 {
			missing = append(missing, "tcp-request connection expect-proxy layer4 if { src "+list(from)+" } { dst "+to.String()+" } "+signature)
		}
	}
	for _, outdated := range signed {
		text := "" // Without a text, the outdated line is removed.
		if len(missing) > 0 {
			text, missing = missing[0], missing[1:]
		}
		old := strings.TrimSpace(p.file.lines[outdated.at])
		p.Added = append(p.Added, Line{Section: s.title(), Text: text, Old: old, after: outdated.at, indent: p.file.indent(outdated.at)})
	}
	for _, text := range missing {
		p.add(s, after, text)
	}
}

// expectsFrom reports whether the lines together expect the PROXY protocol from each of the others at the address private.
func (s *section) expectsFrom(lines []line, others []netip.Addr, private netip.Addr) bool {
	var from []netip.Prefix
	for _, l := range lines {
		if s.appliesAt(l, private) {
			from = append(from, s.sources(l)...)
		}
	}
	return covers(from, others)
}

// mayExpectOtherwise reports whether s may expect the PROXY protocol in a way that this package cannot follow: by a list in a
// file, by its defaults, or by a bind line.
func (s *section) mayExpectOtherwise(byHand []line) bool {
	for in := s.defaults; in != nil; in = in.defaults {
		if in.own("tcp-request", "connection", "expect-proxy") != nil {
			return true
		}
	}
	return slices.ContainsFunc(byHand, func(l line) bool { return len(s.sources(l)) == 0 }) ||
		slices.ContainsFunc(s.binds, func(b bind) bool { return b.has("accept-proxy") })
}

// noteStrangers records who may send the PROXY protocol to this machine by the signed lines, and is none of all balancers.
func (p *Plan) noteStrangers(s *section, signed []line, all []netip.Addr, private netip.Addr) {
	for _, l := range signed {
		for _, from := range s.sources(l) {
			if s.appliesAt(l, private) && !slices.Contains(all, from.Addr()) && !slices.Contains(p.Bridge.Strangers, from.Addr()) {
				p.Bridge.Strangers = append(p.Bridge.Strangers, from.Addr())
			}
		}
	}
}

// isExactly reports whether the rule l is for connections from these addresses to the address to, and for no others.
func (s *section) isExactly(l line, from []netip.Addr, to netip.Addr) bool {
	sources, destinations := s.sources(l), s.networks(l, "dst")
	return len(sources) == len(from) && covers(sources, from) && len(destinations) == 1 && destinations[0].Addr() == to
}

// appliesAt reports whether the rule l is for connections to ip.
func (s *section) appliesAt(l line, ip netip.Addr) bool {
	destinations := s.networks(l, "dst")
	return len(destinations) == 0 || covers(destinations, []netip.Addr{ip})
}

// list returns the addresses as the values of a condition.
func list(ips []netip.Addr) string {
	var all []string
	for _, ip := range ips {
		all = append(all, ip.String())
	}
	return strings.Join(all, " ")
}

// sources returns the networks for which the tcp-request rule l is, also those of a named acl.
func (s *section) sources(l line) []netip.Prefix {
	if len(l.words) <= 4 { // from all
		return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}
	return s.networks(l, "src")
}

// networks returns the values that follow the word fetch, src or dst, in the condition of the tcp-request rule l and in the acls
// that it names.
func (s *section) networks(l line, fetch string) (found []netip.Prefix) {
	words := l.words[min(4, len(l.words)):]
	for _, acl := range s.own("acl") {
		if l.has(acl.word(1)) {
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

// parseNetwork reads a network, or an address as a network of its own.
func parseNetwork(text string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	return netip.ParsePrefix(text)
}

// covers reports whether each address is in one of the networks.
func covers(networks []netip.Prefix, all []netip.Addr) bool {
	return !slices.ContainsFunc(all, func(ip netip.Addr) bool {
		return !slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip) })
	})
}
