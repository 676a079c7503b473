package haproxycfg

import (
	"cmp"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// bind is an address of a bind line that is for TCP, or may be.
type bind struct {
	line
	section             *section
	addr                netip.Addr // unspecified for all addresses; invalid if it is unknown, as with a host name
	firstPort, lastPort int        // both 0 if the port is unknown
	fromVariable        bool       // whether the address comes from an environment variable
}

var hostPorts = regexp.MustCompile(`^(.*):(\d{1,5})(?:-(\d{1,5}))?$`)

// otherProtocol matches the addresses that are certainly not for TCP: Unix sockets, UDP and QUIC.
var otherProtocol = regexp.MustCompile(`^(/|unix@|uxst@|uxdg@|abns|udp|quic|dgram\+)`)

// readBinds returns the TCP addresses of the section's bind lines, except those for another network namespace.
func (s *section) readBinds() (all []bind) {
	for _, l := range s.findKeptLines("bind") {
		if l.hasOption("namespace") {
			continue
		}
		address := l.wordAt(1)
		variable := strings.Contains(address, "$")
		if variable {
			address = os.Expand(address, s.file.lookupVariable)
		}
		for text := range strings.SplitSeq(address, ",") {
			if b, ok := parseBind(text); ok {
				b.line, b.section, b.fromVariable = l, s, variable
				all = append(all, b)
			}
		}
	}
	return all
}

// parseBind parses one address of a bind line. ok is false if the address is not for TCP. Nothing is known about an address with
// another prefix than those below, such as fd@9.
func parseBind(text string) (b bind, ok bool) {
	family, rest, typed := strings.Cut(text, "@")
	if !typed {
		family, rest = "", text
	}
	m := hostPorts.FindStringSubmatch(rest)
	if m == nil || !slices.Contains([]string{"", "ipv4", "ipv6", "tcp", "tcp4", "tcp6"}, family) {
		return b, !otherProtocol.MatchString(text)
	}
	b.firstPort, _ = strconv.Atoi(m[2]) // The pattern has matched only digits.
	b.lastPort, _ = strconv.Atoi(m[3])  // Without a range, the text is empty and gives 0.
	b.lastPort = max(b.firstPort, b.lastPort)
	switch host := strings.Trim(m[1], "[]"); {
	case host == "localhost":
		b.addr = loopback
	case host != "" && host != "*":
		b.addr, _ = netip.ParseAddr(host) // A host name gives the invalid Addr, which means unknown.
		b.addr = b.addr.Unmap()
	case strings.HasSuffix(family, "6"):
		b.addr = netip.IPv6Unspecified()
	default:
		b.addr = netip.IPv4Unspecified()
	}
	return b, true
}

// hasKnownAddress reports whether the line itself shows where the bind listens. A name or an interface may be public or private.
func (b bind) hasKnownAddress() bool {
	return b.addr.IsValid() && (!b.addr.IsUnspecified() || !b.hasOption("interface"))
}

// isWildcardFor reports whether the bind listens at all addresses of the family of ip.
func (b bind) isWildcardFor(ip netip.Addr) bool {
	if !b.addr.IsUnspecified() || b.hasOption("interface") {
		return false
	}
	return b.addr.Is4() == ip.Is4() || (b.addr.Is6() && !b.hasOption("v6only"))
}

// acceptsPlainHTTP reports whether a client can send HTTP/1 to the bind, without TLS or a PROXY header.
func (b bind) acceptsPlainHTTP() bool {
	return !b.hasOption("ssl") && !b.hasOption("accept-proxy") && !b.hasOption("proto")
}

// acceptsAnonymousHTTP reports whether a client can send HTTP/1 to the bind, in plain text or over TLS, without a client
// certificate, a server name or a PROXY header.
func (b bind) acceptsAnonymousHTTP() bool {
	if b.acceptsPlainHTTP() {
		return true
	}
	obstacles := []string{"accept-proxy", "proto", "required", "strict-sni"}
	return b.hasOption("ssl") && !slices.ContainsFunc(obstacles, b.hasOption)
}

// indexBinds collects the binds of all sections, and builds the indexes that findBinds searches.
func (f *file) indexBinds() {
	count := 0
	for _, s := range f.sections {
		count += len(s.binds)
	}
	f.binds = make([]bind, 0, count)
	for _, s := range f.sections {
		first := len(f.binds)
		f.binds = append(f.binds, s.binds...)
		s.binds = slices.Clip(f.binds[first:]) // Both lists share their memory.
	}
	for i, b := range f.binds {
		if b.firstPort < b.lastPort {
			f.rangedBinds = append(f.rangedBinds, &f.binds[i])
		} else {
			f.singleBinds = append(f.singleBinds, &f.binds[i])
		}
	}
	slices.SortStableFunc(f.singleBinds, compareBinds)
}

// compareBinds orders binds by their first port, and then by their address.
func compareBinds(a, b *bind) int { return cmp.Or(a.firstPort-b.firstPort, a.addr.Compare(b.addr)) }

// findSingleBinds returns the binds that have exactly this address, and only this port.
func (f *file) findSingleBinds(ip netip.Addr, port int) []*bind {
	wanted := &bind{addr: ip, firstPort: port}
	first, _ := slices.BinarySearchFunc(f.singleBinds, wanted, compareBinds)
	end := first
	for end < len(f.singleBinds) && compareBinds(f.singleBinds[end], wanted) == 0 {
		end++
	}
	return f.singleBinds[first:end]
}

// findBinds returns the binds that get connections to ip and port: the binds for exactly this address or, if there are none,
// the wildcard binds.
func (f *file) findBinds(ip netip.Addr, port int) []bind {
	candidates := [][]*bind{f.rangedBinds}
	for _, a := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if a != ip {
			candidates = append(candidates, f.findSingleBinds(a, port))
		}
	}
	var exact, all []bind
	for _, binds := range append(candidates, f.findSingleBinds(ip, port)) {
		for _, b := range binds {
			switch {
			case port < b.firstPort || port > b.lastPort:
				continue
			case b.addr == ip:
				exact = append(exact, *b)
			case b.isWildcardFor(ip):
				all = append(all, *b)
			}
		}
	}
	if exact != nil {
		return exact
	}
	return all
}

// formatForAddress returns a copy of the bind line that listens at ip instead.
func (b bind) formatForAddress(ip netip.Addr) string {
	at := netip.AddrPortFrom(ip, uint16(b.firstPort)).String()
	if b.lastPort > b.firstPort {
		at += "-" + strconv.Itoa(b.lastPort)
	}
	return strings.Join(append([]string{"bind", at}, b.copyableOptions()...), " ")
}

// copyableOptions returns the options of the bind line that also apply to another address, as the file spells them.
func (b bind) copyableOptions() (all []string) {
	words := slices.Collect(b.wordsFrom(2))
	for i := 0; i < len(words); i++ {
		switch w := words[i]; w.text {
		case "name", "id", "interface":
			i++ // The option's value is left out too.
		case "v4v6", "v6only", "transparent":
		// These options describe the original address.
		default:
			all = append(all, w.raw)
		}
	}
	return all
}
