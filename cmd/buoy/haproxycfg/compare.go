package haproxycfg

import (
	"context"
	"errors"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/limits"
)

// MaxPortRanges is how many ranges of ports the members can compare.
const MaxPortRanges = 128

// HasSocket reports whether the file names this Unix stats socket.
func (r *Running) HasSocket(path string) bool {
	inRun := func(path string) string { return strings.TrimPrefix(path, "/var") } // /var/run is a link to /run.
	return slices.ContainsFunc(r.Sockets(), func(named string) bool { return inRun(named) == inRun(path) })
}

// Mentions reports whether a line of the file, outside of comments, has this path as a word. It also reports true if
// that cannot be known.
func (r *Running) Mentions(path string) bool {
	if slices.ContainsFunc(r.parse().sections, func(s *section) bool { return s.monitorURI == path }) {
		return true
	}
	found, ok := searchText(r, &r.mention, path, func(f *file) bool {
		for raw := range strings.Lines(f.text) {
			if strings.Contains(raw, path) && (line{text: raw}).hasWord(0, path) {
				return true
			}
		}
		return false
	})
	return found || !ok
}

// ComparePorts returns the ports at which HAProxy serves clients now, and the expected ports for which the file has no bind
// line. If the port of any bind line is unknown, as with a variable, no port counts as unbound.
func (r *Running) ComparePorts(h Host, expected []uint16) (served, unbound []uint16) {
	f := r.parse()
	unbound = slices.Clone(expected)
	for _, b := range f.binds {
		unbound = slices.DeleteFunc(unbound, func(port uint16) bool {
			return b.firstPort == 0 || (b.firstPort <= int(port) && int(port) <= b.lastPort)
		})
	}
	for port := range walkPorts(f.findOpenSiteBinds(h)) {
		if served = append(served, port); len(served) == limits.MaxPorts {
			break // Each further bind would cost a question to the kernel.
		}
	}
	slices.Sort(served)
	return served, unbound
}

// ListOmittedPorts returns the ports at which HAProxy serves clients now, and which ComparePorts leaves out because buoy.yaml
// has no room for them.
func (r *Running) ListOmittedPorts(h Host) []uint16 {
	_, omitted := listPorts(slices.Collect(r.parse().findOpenSiteBinds(h)))
	return omitted
}

// ListClientPorts returns the first and the last port of each range at which HAProxy serves clients now, at a local address of the
// floating IPs. It reports false if the port of such a bind line is unknown. It stops listing after MaxPortRanges+1.
func (r *Running) ListClientPorts(h Host) (ranges [][2]uint16, known bool) {
	for _, b := range r.parse().binds {
		getsClients := func(local netip.Addr) bool {
			return !b.hasKnownAddress() || b.addr == local || b.isWildcardFor(local)
		}
		ports := [2]uint16{uint16(b.firstPort), uint16(b.lastPort)}
		switch {
		case !b.section.hasSite, slices.Contains(ranges, ports), b.firstPort > 0 && len(ranges) > MaxPortRanges:
			continue
		case !slices.ContainsFunc(h.LocalAddrs, getsClients):
			continue
		case b.firstPort == 0:
			return nil, false
		case b.isOpen() && !h.ignores(b):
			ranges = append(ranges, ports)
		}
	}
	return ranges, true
}

// isOpen reports whether something listens at the bind's first port. It also reports true if the address is unknown.
func (b bind) isOpen() bool {
	return !b.dialAddress().Addr().IsValid() || hasListeningSocket(b.dialAddress())
}

// findOpenSiteBinds returns, for each port or range at which something listens, the first bind that serves clients.
func (f *file) findOpenSiteBinds(h Host) iter.Seq[bind] {
	return func(yield func(bind) bool) {
		found := map[[2]int]bool{} // Thousands of binds may differ only in their address.
		for _, b := range f.findSiteBinds(h) {
			ports := [2]int{b.firstPort, b.lastPort}
			if found[ports] || !b.isOpen() {
				continue
			}
			found[ports] = true
			if !yield(b) {
				return
			}
		}
	}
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
