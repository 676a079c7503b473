package haproxycfg

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
)

// Size returns the length of HAProxy's configuration in bytes.
func (r *Running) Size() int { return len(r.content) }

// HasSocket reports whether the file names this Unix stats socket.
func (r *Running) HasSocket(path string) bool {
	inRun := func(path string) string { return strings.TrimPrefix(path, "/var") } // /var/run is a link to /run.
	return slices.ContainsFunc(r.Sockets(), func(named string) bool { return inRun(named) == inRun(path) })
}

// Mentions reports whether a line of the file, outside of comments, has this word.
func (r *Running) Mentions(text string) bool {
	for raw := range strings.Lines(r.content) {
		if !strings.Contains(raw, text) {
			continue
		}
		if words, _ := splitWords(raw); slices.ContainsFunc(words, func(w word) bool { return w.text == text }) {
			return true
		}
	}
	return false
}

// ComparePorts returns the ports at which HAProxy serves clients now, and the expected ports for which the file has no bind
// line. If the port of any bind line is unknown, as with a variable, no port counts as unbound.
func (r *Running) ComparePorts(h Host, expected []uint16) (served, unbound []uint16) {
	f := parseFile(r.content, r.env)
	unbound = slices.Clone(expected)
	for _, b := range f.binds {
		unbound = slices.DeleteFunc(unbound, func(port uint16) bool {
			return b.firstPort == 0 || (b.firstPort <= int(port) && int(port) <= b.lastPort)
		})
	}
	served, _ = listPorts(f.findOpenSiteBinds(h))
	return served, unbound
}

// ListOmittedPorts returns the ports at which HAProxy serves clients now, and which ComparePorts leaves out because buoy.yaml
// has no room for them.
func (r *Running) ListOmittedPorts(h Host) []uint16 {
	_, omitted := listPorts(parseFile(r.content, r.env).findOpenSiteBinds(h))
	return omitted
}

// ListClientPorts returns the first and the last port of each range at which HAProxy serves clients now, at a local address of the
// floating IPs. It reports false if the port of such a bind line is unknown.
func (r *Running) ListClientPorts(h Host) (ranges [][2]uint16, known bool) {
	f := parseFile(r.content, r.env)
	for _, s := range f.sections {
		if !f.hasSite(s) {
			continue
		}
		for _, b := range s.binds {
			getsClients := func(local netip.Addr) bool { return !b.hasKnownAddress() || b.addr == local || b.isWildcardFor(local) }
			ports := [2]uint16{uint16(b.firstPort), uint16(b.lastPort)}
			switch {
			case !slices.ContainsFunc(h.LocalAddrs, getsClients), slices.Contains(ranges, ports):
				continue
			case b.firstPort == 0:
				return nil, false
			case b.isOpen() && !h.ignores(b):
				ranges = append(ranges, ports)
			}
		}
	}
	return ranges, true
}

// isOpen reports whether something listens at the bind's first port. It also reports true if the address is unknown.
func (b bind) isOpen() bool {
	return !b.dialAddress().Addr().IsValid() || hasListeningSocket(b.dialAddress())
}

// findOpenSiteBinds returns the binds that serve clients, except those at which nothing listens.
func (f *file) findOpenSiteBinds(h Host) []bind {
	return slices.DeleteFunc(f.findSiteBinds(h), func(b bind) bool { return !b.isOpen() })
}

// ErrOtherUser means that HAProxy runs as another user. Root must not execute that user's program.
var ErrOtherUser = errors.New("HAProxy runs as another user")

// Validate returns HAProxy's reason if it would not start with its files as they are now. It runs the same executable as the
// running HAProxy.
func (r *Running) Validate(ctx context.Context) error {
	if !r.trusted {
		return ErrOtherUser
	}
	return r.validateFile(ctx, r.Path)
}
