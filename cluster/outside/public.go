package outside

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// addOwnEndpoints adds to the report the public addresses and ports at which the other members should probe this balancer. It
// also lists the ports at which nothing listens, so that a refused probe there is not taken for a fault.
func (w *Watcher) addOwnEndpoints(report *fsm.Outside, now time.Time) {
	var public []netip.Addr
	for _, ip := range w.listProbedAddresses() {
		if slices.ContainsFunc(public, sameFamilyAs(ip)) {
			continue
		}
		if own := w.findPublicAddress(ip, now); own.IsValid() {
			public = append(public, own)
		}
	}
	w.public = public
	report.Public, report.Ports = public, w.listProbedPorts()
	// PublicReplaced tells the leader that a floating IP replaces the machine's public address, as at AWS. The leader then takes
	// a missing public address for the result of a recent move. So set the flag only after the metadata service has been asked:
	// before that, the address is missing merely because the daemon has just started.
	report.PublicReplaced = w.isPublicAddressReplaced() && w.publicReading.Load().attempted && len(w.location.Load().LocalAddrs) > 0
	addClosed := func(ip netip.Addr, ports []uint16) {
		for _, port := range ports {
			report.Closed = append(report.Closed, netip.AddrPortFrom(ip, port))
		}
	}
	for _, ip := range public {
		// At AWS, the holder's public address is a floating IP. The closed ports of floating IPs are added below.
		if !slices.Contains(w.addresses, ip) {
			addClosed(ip, w.findClosedPorts(w.localAddrBehind(ip)))
		}
	}
	w.updateClosedPorts()
	for _, ip := range w.addresses {
		addClosed(ip, w.closedPorts[ip])
	}
}

// updateClosedPorts refreshes, for each floating IP, the list of client ports at which nothing listens on this machine. Floating
// IPs that this member holds are checked on every call. The others are checked in rotation, one per call, because each port costs
// a kernel query and the result only matters once this member becomes the holder.
func (w *Watcher) updateClosedPorts() {
	w.closedPortsRound++
	for i, ip := range w.addresses {
		localAddr, isLocated := w.location.Load().LocalAddrs[ip]
		holder, _ := w.state.HolderOf(ip)
		_, isKnown := w.closedPorts[ip]
		hasTurn := i == w.closedPortsRound%len(w.addresses)
		switch {
		case !isLocated:
			delete(w.closedPorts, ip)
		case holder == w.cluster.Self || !isKnown || hasTurn:
			w.closedPorts[ip] = w.findClosedPorts(localAddr)
		}
	}
}

// findClosedPorts returns the configured client ports at which no program listens on the given address of this machine. A port is
// assumed to be open if the kernel cannot be queried.
func (w *Watcher) findClosedPorts(local netip.Addr) []uint16 {
	return slices.DeleteFunc(slices.Clone(w.listProbedPorts()), func(port uint16) bool {
		_, listening, err := w.network.Queue(netip.AddrPortFrom(local, port))
		return listening || err != nil
	})
}

// findPublicAddress returns this machine's own public address in the same family as the floating IP, at which the other members
// should probe it, or the zero Addr if there is none. The address comes from the metadata service or the configuration if
// possible, and otherwise from the default route.
//
// If the previous address vanishes from the interface and no other public address replaces it, or if the default route switches
// to a private interface, the previous address is still returned. The probes must then fail and reveal the fault, rather than
// stop or go elsewhere. That does not apply in a cloud such as AWS, where moves change the public address.
func (w *Watcher) findPublicAddress(ip netip.Addr, now time.Time) netip.Addr {
	location := w.location.Load()
	if w.isPublicAddressReplaced() {
		// Report no public address, so that no member probes it, until the private address behind it is known. Without that
		// address this machine cannot report at which ports nothing listens, and refused probes there would look like faults.
		if len(location.LocalAddrs) == 0 {
			return netip.Addr{}
		}
		return w.settledPublicAddress(now)
	}
	var before netip.Addr
	if i := slices.IndexFunc(w.public, sameFamilyAs(ip)); i >= 0 {
		before = w.public[i]
	}
	if i := slices.IndexFunc(location.Public, sameFamilyAs(ip)); i >= 0 {
		if configured := location.Public[i]; configured == before || w.isLocal(configured) {
			return configured
		}
	}
	if len(location.LocalAddrs) == 0 || (before.IsValid() && w.isLocal(before)) {
		return before
	}
	// Fall back to the source address of the default route, unless that is not the machine's own public address but a floating
	// IP, or the address to which the cloud forwards a floating IP (DigitalOcean's anchor address).
	route, _ := w.network.Route(netip.Addr{}, internetAddrFor(ip))
	for floating, localAddr := range location.LocalAddrs {
		if route.Source == floating || route.Source == localAddr {
			return before
		}
	}
	turnsPrivate := before.IsValid() && !before.IsPrivate() && route.Source.IsPrivate()
	if !route.Source.IsGlobalUnicast() || turnsPrivate {
		return before
	}
	return route.Source
}

func sameFamilyAs(ip netip.Addr) func(netip.Addr) bool {
	return func(other netip.Addr) bool { return other.Is4() == ip.Is4() }
}
