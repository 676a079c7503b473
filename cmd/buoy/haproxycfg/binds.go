package haproxycfg

import (
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// bind is a TCP address of a bind line.
type bind struct {
	line
	in          *section
	addr        netip.Addr // the unspecified one: all; the zero one: unknown, such as a variable
	first, last int        // ports; 0: unknown
	variable    bool       // an environment variable has the address
}

var hostPorts = regexp.MustCompile(`^(.*):(\d{1,5})(?:-(\d{1,5}))?$`)

// readBinds returns the TCP addresses of a section in this network namespace.
func (s *section) readBinds() (all []bind) {
	for _, l := range s.own("bind") {
		if l.has("namespace") {
			continue
		}
		address := l.word(1)
		variable := strings.Contains(address, "$")
		if variable {
			address = os.Expand(address, s.in.variable)
		}
		for text := range strings.SplitSeq(address, ",") {
			if b, ok := parseBind(text); ok {
				b.line, b.in, b.variable = l, s, variable
				all = append(all, b)
			}
		}
	}
	return all
}

// parseBind reads one address. ok is false if it is not for TCP.
func parseBind(text string) (b bind, ok bool) {
	family, rest, typed := strings.Cut(text, "@")
	if !typed {
		family, rest = "", text
	}
	if strings.HasPrefix(rest, "/") || !slices.Contains([]string{"", "ipv4", "ipv6", "tcp", "tcp4", "tcp6"}, family) {
		return b, false
	}
	m := hostPorts.FindStringSubmatch(rest)
	if m == nil {
		return b, true
	}
	b.first, _ = strconv.Atoi(m[2]) // digits
	b.last, _ = strconv.Atoi(m[3])  // may be empty
	b.last = max(b.first, b.last)
	switch host := strings.Trim(m[1], "[]"); {
	case host != "" && host != "*":
		b.addr, _ = netip.ParseAddr(host) // not an address: unknown
		b.addr = b.addr.Unmap()
	case strings.HasSuffix(family, "6"):
		b.addr = netip.IPv6Unspecified()
	default:
		b.addr = netip.IPv4Unspecified()
	}
	return b, true
}

// all reports whether the bind is for all addresses of the family of ip.
func (b bind) all(ip netip.Addr) bool {
	return b.addr.IsUnspecified() && !b.has("interface") && (b.addr.Is4() == ip.Is4() || b.addr.Is6() && !b.has("v6only"))
}

// plain reports whether a client may speak HTTP/1 there at once.
func (b bind) plain() bool { return !b.has("ssl") && !b.has("accept-proxy") && !b.has("proto") }

// open reports whether that holds, or only TLS without a certificate and a name is needed.
func (b bind) open() bool {
	return b.plain() || b.has("ssl") && !b.has("accept-proxy") && !b.has("proto") && !b.has("required") && !b.has("strict-sni")
}

// indexBinds lets at find these binds.
func (f *file) indexBinds(binds []bind) {
	for _, b := range binds {
		if b.first < b.last {
			f.rangedBinds = append(f.rangedBinds, b)
			continue
		}
		at := netip.AddrPortFrom(b.addr, uint16(b.first))
		f.byAddress[at] = append(f.byAddress[at], b)
	}
}

// at returns the binds that get connections to this address: those for it alone, or else those for all addresses.
func (f *file) at(ip netip.Addr, port int) []bind {
	candidates := [][]bind{f.rangedBinds}
	for _, a := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if a != ip {
			candidates = append(candidates, f.byAddress[netip.AddrPortFrom(a, uint16(port))])
		}
	}
	var exact, all []bind
	for _, binds := range append(candidates, f.byAddress[netip.AddrPortFrom(ip, uint16(port))]) {
		for _, b := range binds {
			switch {
			case port < b.first || port > b.last:
			case b.addr == ip:
				exact = append(exact, b)
			case b.all(ip):
				all = append(all, b)
			}
		}
	}
	if exact != nil {
		return exact
	}
	return all
}

// elsewhere returns the words of the bind line for another address, with the options that fit.
func (b bind) elsewhere(ip netip.Addr) string {
	at := netip.AddrPortFrom(ip, uint16(b.first)).String()
	if b.last > b.first {
		at += "-" + strconv.Itoa(b.last)
	}
	return strings.Join(append([]string{"bind", at}, b.options()...), " ")
}

// options returns the options of the bind line that another address can have, as the file spells them.
func (b bind) options() (all []string) {
	for i := 2; i < len(b.words); i++ {
		switch w := b.words[i]; w.text {
		case "name", "id", "interface":
			i++
		case "v4v6", "v6only", "transparent":
		default:
			all = append(all, w.raw)
		}
	}
	return all
}
