package haproxycfg

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// signature ends each expect-proxy line that setup writes, so that a later run may replace it.
const signature = "# buoy setup --bridge"

// BridgeState says how well the file serves the bridge on this machine, before the lines of the Plan are added. A Plan may
// have lines although nothing is wrong on this machine: these lines make a copy of the file right for the other balancers.
type BridgeState struct {
	NoClients        bool // no frontend serves clients of the floating IPs, so the bridge cannot help
	Begun            bool // the file has a line for the PROXY protocol from other balancers
	LacksBind        bool // a port is not open at the private address, although it could be
	LacksHeader      bool // a frontend certainly does not expect the PROXY protocol from each other balancer
	MisjudgesClients bool // rules would take relayed clients for the balancer that relays them
	// addresses that setup's lines allow to send the PROXY protocol, but that are not balancers
	Strangers []netip.Addr
}

// JudgeBridge returns how well the file serves the bridge. balancers are the private addresses of all balancers. ok is
// false if a [Cache] has returned r, and the file has changed since.
func (r *Running) JudgeBridge(h Host, balancers []netip.Addr) (state BridgeState, ok bool) {
	all := h.listBalancers(balancers)
	question := fmt.Sprint(h.Private, h.LocalAddrs, h.Ports, h.Ports == nil, all)
	state, ok = searchText(r, &r.bridge, question, func(f *file) BridgeState { return f.judgeBridge(h, all) })
	if ok {
		sites := r.parse().findClientBinds(h)
		state.LacksBind = lacksPrivateBind(sites, r.newPortOwners(h, sites, nil))
	}
	return state, ok
}

// lacksPrivateBind reports whether one of the sites is not bound at the private address, although it could be.
func lacksPrivateBind(sites []bind, owners *portOwners) bool {
	return slices.ContainsFunc(sites, func(b bind) bool {
		return owners.file.lacksBind(b, owners.host.Private) && owners.findPrivateObstacle(b) == (portOwner{})
	})
}

// judgeBridge is JudgeBridge for the result of listBalancers. It leaves out LacksBind, which does not depend on the
// file alone.
func (f *file) judgeBridge(h Host, all []netip.Addr) (state BridgeState) {
	sites, others := f.findClientBinds(h), excludeAddr(all, h.Private)
	state.NoClients = len(sites) == 0
	for _, s := range listSections(sites) {
		signed, byHand := s.findExpectProxyLines()
		expected := s.expectsProxyFrom(slices.Concat(signed, byHand), others, h.Private)
		state.Begun = state.Begun || len(signed)+len(byHand) > 0
		state.LacksHeader = state.LacksHeader || (!expected && !s.mayExpectProxyOtherwise(byHand))
		state.MisjudgesClients = state.MisjudgesClients || s.misjudgesClients(h, others)
		state.noteStrangers(s, signed, all, h.Private)
	}
	return state
}

// listBalancers returns the sorted addresses of the balancers, with this machine's among them.
func (h Host) listBalancers(balancers []netip.Addr) []netip.Addr {
	all := append(slices.Clone(balancers), h.Private)
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// listSections returns each section of the binds once. The binds must be in the order of the file.
func listSections(binds []bind) (sections []*section) {
	for _, b := range binds {
		sections = append(sections, b.section)
	}
	return slices.Compact(sections)
}

// ProposeBridge returns the lines that let the balancers relay clients to each other, and the rules that would take relayed
// clients for the balancer. balancers are the private addresses of all balancers.
//
// The lines are the same on every balancer, so that the file can be copied. They name the balancers, because HAProxy has no
// other safe way to know them: it does not start if a file of addresses is missing, and it forgets at each reload what its
// socket has told it.
func (r *Running) ProposeBridge(h Host, balancers []netip.Addr) Plan {
	p := r.newPlan()
	sites, all := p.file.findClientBinds(h), h.listBalancers(balancers)
	p.Bridge = p.file.judgeBridge(h, all)
	p.Ports, p.OmittedPorts = listPorts(sites)
	if len(sites) == 0 {
		p.leaveToOperator("no frontend serves clients")
		return *p
	}
	others := excludeAddr(all, h.Private)

	owners := r.newPortOwners(h, sites, others)
	p.Bridge.LacksBind = lacksPrivateBind(sites, owners)
	p.requireKnownAddresses(sites)
	if p.file.canBeCopied() {
		p.addPrivateBinds(sites, h, owners, others)
	} else {
		p.addPrivateBinds(sites, h, owners, nil)
	}
	isListed := map[Line]bool{} // Sections may share their defaults, whose rules are listed once.
	for _, s := range listSections(sites) {
		p.addExpectProxyLines(s, all, h.Private)
		for _, l := range s.correctRules(h, others) {
			if !isListed[l] {
				isListed[l] = true
				p.Rules = append(p.Rules, l)
			}
		}
	}
	p.addReservations()
	p.finish()
	return *p
}

// AcceptsProxyAt reports whether the bind lines for this address have accept-proxy, so that every client must send the PROXY
// protocol there.
func (r *Running) AcceptsProxyAt(at netip.AddrPort) bool {
	binds := r.parse().findBinds(at.Addr(), int(at.Port()))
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
		if certain || (possible && b.section.hasSite && !h.ignores(b)) {
			found = append(found, b)
		}
	}
	return found
}

// addExpectProxyLines adds a line to s for each balancer, which expects the PROXY protocol at that balancer's address from
// the other balancers. A single line for all would also expect it from programs on the machine itself. The lines replace the
// lines that setup has written for an earlier set of members. If the operator's own lines are sufficient, nothing is added.
func (p *Plan) addExpectProxyLines(s *section, all []netip.Addr, private netip.Addr) {
	signed, byHand := s.findExpectProxyLines()
	if len(signed) == 0 && s.expectsProxyFrom(byHand, excludeAddr(all, private), private) {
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
		p.Added = append(p.Added, s.newReplacement(outdated, text))
	}
	for _, text := range missing {
		p.addLine(s, after, text)
	}
}

// findExpectProxyLines returns the section's expect-proxy rules: those that setup has written, and the operator's.
func (s *section) findExpectProxyLines() (signed, byHand []line) {
	for l := range s.readConnectionRules("expect-proxy", "layer4") {
		if strings.HasSuffix(strings.TrimSpace(l.text), signature) {
			signed = append(signed, l)
		} else {
			byHand = append(byHand, l)
		}
	}
	return signed, byHand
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
		for range in.readConnectionRules("expect-proxy") {
			return true
		}
	}
	return slices.ContainsFunc(byHand, func(l line) bool { return len(s.sourceNetworks(l)) == 0 }) ||
		slices.ContainsFunc(s.binds, func(b bind) bool { return b.hasOption("accept-proxy") })
}

// noteStrangers records the addresses that the signed lines allow to send the PROXY protocol to this machine, but that are
// not balancers.
func (b *BridgeState) noteStrangers(s *section, signed []line, all []netip.Addr, private netip.Addr) {
	for _, l := range signed {
		for _, from := range s.sourceNetworks(l) {
			isNew := !slices.Contains(all, from.Addr()) && !slices.Contains(b.Strangers, from.Addr())
			if isNew && s.appliesAt(l, private) {
				b.Strangers = append(b.Strangers, from.Addr())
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
	if l.wordAt(4) == "" {
		// A rule without a condition matches all sources.
		return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}
	return s.findNetworks(l, "src")
}

// findNetworks returns the networks that follow the word fetch ("src" or "dst") in the condition of the tcp-request rule l,
// and in the acls that the condition names.
func (s *section) findNetworks(l line, fetch string) (found []netip.Prefix) {
	follows := false
	collect := func(words iter.Seq[word]) {
		for w := range words {
			if follows {
				if network, err := parseNetwork(w.text); err == nil {
					found = append(found, network)
					continue
				}
			}
			follows = w.text == fetch
		}
	}
	collect(l.wordsFrom(4))
	if names := listACLNames(l); len(names) > 0 {
		for acl := range s.readLines("acl") {
			if slices.Contains(names, acl.wordAt(1)) {
				collect(acl.wordsFrom(2))
			}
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
