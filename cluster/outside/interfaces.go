package outside

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file is about a balancer whose floating IPs are on several interfaces. Its route to the internet shows the
// carrier of at most one of them.

// selectWatched returns the first MaxAddresses of the floating IPs, and one more for each interface that has none of
// those. interfaces may be nil.
func selectWatched(ips []netip.Addr, interfaces *fsm.Interfaces) (watched []netip.Addr) {
	isWatched := map[string]bool{} // by interface
	for i, ip := range ips {
		if name := interfaces.NameOf(ip); i < MaxAddresses || !isWatched[name] {
			watched, isWatched[name] = append(watched, ip), true
		}
	}
	return watched
}

// detectLostCarrier returns the interface of ip with a description of its fault, or "" for both if it has a carrier, or
// if this balancer has only one interface.
func (w *Watcher) detectLostCarrier(ip netip.Addr) (name, cause string) {
	name = w.interfaces.NameOf(ip)
	if name == "" || w.hasCarrier == nil || w.hasCarrier(name) {
		return "", ""
	}
	return name, name + " has no carrier"
}

// listProbedAddresses returns the watched floating IPs, except those on this balancer's other interfaces.
func (w *Watcher) listProbedAddresses() []netip.Addr {
	return slices.DeleteFunc(slices.Clone(w.addresses), w.interfaces.IsOnOther)
}
