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
	report.Closed = w.findClosedEndpoints(public)
}

// findClosedEndpoints returns the client ports at which no program listens on this machine, for each of its public
// addresses and each floating IP. A port is assumed to be open if the kernel cannot be queried.
func (w *Watcher) findClosedEndpoints(public []netip.Addr) (closed []netip.AddrPort) {
	var ips, localAddrs []netip.Addr
	for _, ip := range public {
		if !slices.Contains(w.addresses, ip) { // At AWS, the holder's public address is a floating IP.
			ips, localAddrs = append(ips, ip), append(localAddrs, w.localAddrBehind(ip))
		}
	}
	for _, ip := range w.addresses {
		if localAddr, isLocated := w.location.Load().LocalAddrs[ip]; isLocated {
			ips, localAddrs = append(ips, ip), append(localAddrs, localAddr)
		}
	}
	ports := w.listProbedPorts()
	listeners, _ := w.network.FindListeners(localAddrs, ports) // After an error, the lists are empty.
	for _, port := range ports {
		for i, listener := range listeners[port] {
			if !listener.IsValid() {
				closed = append(closed, netip.AddrPortFrom(ips[i], port))
			}
		}
	}
	return closed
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
