package healthcheck

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// portTimeout limits the probes of all ports together. Only a refusal counts, and the local kernel refuses at once.
const portTimeout = 200 * time.Millisecond

// Arrivals says where the clients of the floating IPs arrive on this machine. The zero value means that this is not
// known.
type Arrivals struct {
	// LocalAddrs has the local address of each floating IP, in the order of fsm.SortAddresses. Checksum is the other
	// result of that function.
	LocalAddrs []netip.Addr
	Checksum   uint32
	// AreCertain says that clients arrive at LocalAddrs even if the machine lacks these addresses now, as a standby
	// does with layer2. Otherwise a machine that lacks them may get its clients through NAT, at any address.
	AreCertain bool
}

// isDirect reports whether clients are known to arrive at the site's Arrivals, and not through NAT at another address.
func (s Site) isDirect() bool {
	local := s.Arrivals.LocalAddrs
	switch {
	case len(local) == 0:
		return false
	case s.Arrivals.AreCertain, s.Demand.Binds.IsDirect, local[0].IsLoopback():
		return true
	}
	own, _ := network.Addresses() // After an error, nothing is known about the addresses.
	return slices.ContainsFunc(own, func(prefix netip.Prefix) bool { return slices.Contains(local, prefix.Addr()) })
}

// portState says how a client port has answered one probe.
type portState int

const (
	portInconclusive  portState = iota // the probe got no answer
	portOpen                           // a socket listens where clients arrive
	portRedirected                     // a connection succeeds although no socket listens, as with Docker
	portOpenElsewhere                  // a socket listens only at other addresses of this machine
	portRefused                        // refused at Site.Host, but HAProxy may listen at another address
	portClosed                         // closed at all of HAProxy's addresses
)

// portProbe is the result of one probe of a client port.
type portProbe struct {
	state portState
	// hasOtherListener says that the state is portRefused, and that some program listens at an address other than
	// loopback.
	hasOtherListener bool
	// hasBinds says that the kernel has told at which floating IPs the port is open. bound has those of them that have
	// a socket of their own, and not a wildcard bind.
	hasBinds    bool
	open, bound fsm.AddressSet
}

// probePorts probes each port that clients use. listeners is where HAProxy listened when it started, or nil if that is
// not known.
func probePorts(ctx context.Context, site Site, listeners []netip.AddrPort) map[uint16]portProbe {
	if len(site.Ports) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	findListeners := func([]netip.Addr, []uint16) map[uint16][]netip.Addr { return nil }
	hasOtherListener := func(uint16) bool { return false }
	if sockets, err := network.OpenSockets(); err == nil { // the systemd unit may forbid netlink
		defer sockets.Close()
		hasOtherListener = func(port uint16) bool {
			all, _ := sockets.ListenersAtPort(port) // After an error, the refusal decides.
			return slices.ContainsFunc(all, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
		}
		findListeners = func(ips []netip.Addr, ports []uint16) map[uint16][]netip.Addr {
			found, _ := sockets.FindListeners(ips, ports) // After an error, a connection decides.
			return found
		}
	}
	atFloatingIPs := findListeners(site.Arrivals.LocalAddrs, site.Ports)
	probes := map[uint16]portProbe{}
	for _, port := range site.Ports {
		probe := newPortProbe(atFloatingIPs[port])
		if probe.open.IsZero() {
			listens := func(ips ...netip.Addr) bool {
				return slices.ContainsFunc(findListeners(ips, []uint16{port})[port], netip.Addr.IsValid)
			}
			probe.state = probeOtherAddresses(ctx, netip.AddrPortFrom(site.Host, port), listeners, listens)
			probe.hasOtherListener = probe.state == portRefused && hasOtherListener(port)
		}
		probes[port] = probe
	}
	return probes
}

// newPortProbe returns the probe of a port with these listeners, one for each floating IP.
func newPortProbe(listeners []netip.Addr) portProbe {
	probe := portProbe{hasBinds: len(listeners) > 0}
	for i, listener := range listeners {
		if listener.IsValid() {
			probe.state = portOpen
			probe.open.Add(i)
		}
		if listener.IsValid() && !listener.IsUnspecified() {
			probe.bound.Add(i)
		}
	}
	return probe
}

// probeOtherAddresses returns the state of a port at which no socket is known to get the clients of a floating IP. host
// is that port at Site.Host. listens reports whether a socket listens at the port on any of the addresses.
func probeOtherAddresses(
	ctx context.Context, host netip.AddrPort, listeners []netip.AddrPort, listens func(...netip.Addr) bool,
) portState {
	if listens(host.Addr()) {
		return portOpenElsewhere
	}
	var others []netip.Addr
	for _, listener := range listeners {
		if listener.Port() == host.Port() {
			others = append(others, listener.Addr())
		}
	}
	switch err := network.Connect(ctx, host.String()); {
	case err == nil:
		return portRedirected
	case listens(others...):
		return portOpenElsewhere
	case !errors.Is(err, unix.ECONNREFUSED):
		return portInconclusive
	case len(listeners) == 0:
		return portRefused
	}
	return portClosed
}

// portHistory is what the probes of the clients' ports have shown.
type portHistory map[uint16]portRecord

type portRecord struct {
	// isWatched is false for a port that buoy cannot see, and for one that is open only where no clients arrive.
	// isInternal is set in the second case.
	isWatched, isInternal bool
	// wasOpen says that the port has counted as open, and wasAtFloatingIP that a socket has listened at a floating IP.
	wasOpen, wasAtFloatingIP bool
	closedSince              time.Time // zero while the port is open
	mayBeOpen                bool      // as in fsm.Backend

	// These fields are for fsm.PortBinds. lostBindAt is when open has last lost an address.
	hasBinds    bool
	open, bound fsm.AddressSet
	lostBindAt  time.Time
}

// withProbes returns the history after these probes. isDirect is the result of Site.isDirect.
func (h portHistory) withProbes(probes map[uint16]portProbe, isDirect bool, now time.Time) portHistory {
	next := portHistory{}
	for port, probe := range probes {
		record := h[port]
		record.noteState(probe.state, isDirect, now)
		record.mayBeOpen = probe.hasOtherListener && !isDirect && !record.wasAtFloatingIP
		record.noteBinds(probe, now)
		next[port] = record
	}
	return next
}

// noteState records whether the port is open for any clients. A socket at another address counts only if NAT may
// deliver them there.
func (r *portRecord) noteState(state portState, isDirect bool, now time.Time) {
	switch {
	case state == portOpen, state == portRedirected, state == portOpenElsewhere && !isDirect:
		r.isWatched, r.isInternal, r.wasOpen, r.closedSince = true, false, true, time.Time{}
		r.wasAtFloatingIP = r.wasAtFloatingIP || state == portOpen
	case r.wasAtFloatingIP && state != portInconclusive:
		r.closedSince = fsm.Earliest(r.closedSince, now)
	case state == portOpenElsewhere:
		r.isWatched, r.isInternal, r.closedSince = false, true, time.Time{}
	case state == portClosed, state == portRefused && (r.isWatched || r.isInternal):
		r.isWatched, r.isInternal, r.closedSince = true, false, fsm.Earliest(r.closedSince, now)
	}
}

// noteBinds records at which floating IPs the port is open. The kernel does not know that about a redirected port.
func (r *portRecord) noteBinds(probe portProbe, now time.Time) {
	if !r.open.Without(probe.open).IsZero() {
		r.lostBindAt = now
	}
	mayBeRedirected := probe.state == portRedirected || (!r.isWatched && !r.isInternal)
	r.hasBinds = probe.hasBinds && !mayBeRedirected
	r.open, r.bound = probe.open, probe.bound
}

// toBackends returns the ports as backends. HAProxy cannot count requests at a closed port, so clients are assumed to need
// every closed port.
func (h portHistory) toBackends(now time.Time) []fsm.Backend {
	var ports []fsm.Backend
	for _, port := range slices.Sorted(maps.Keys(h)) {
		record := h[port]
		b := fsm.Backend{Name: fsm.PortName(port), Port: true, State: fsm.BackendUnknown, Proven: record.wasOpen}
		switch {
		case !record.isWatched:
			continue
		case record.closedSince.IsZero():
			b.State = fsm.BackendWorks
		case now.Sub(record.closedSince) >= fsm.BrokenAfter:
			b.State = fsm.BackendBroken
			b.Missed, b.Failing, b.MayBeOpen = true, true, record.mayBeOpen
		}
		ports = append(ports, b)
	}
	return ports
}

// toBinds returns at which floating IPs the ports are open.
func (h portHistory) toBinds(now time.Time) (binds []fsm.PortBinds) {
	for _, port := range slices.Sorted(maps.Keys(h)) {
		if record := h[port]; record.hasBinds {
			binds = append(binds, fsm.PortBinds{
				Port: port, Open: record.open, Bound: record.bound,
				JustClosed: now.Sub(record.lostBindAt) < fsm.BrokenAfter,
			})
		}
	}
	return binds
}
