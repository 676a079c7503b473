package layer2

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/clock"
)

// flushWait is how long a usable interface without an address of the machine's own gets no floating IP. NetworkManager
// flushes an interface before it configures it, and leaves it alone for good if it then finds an address there. The
// wait must end before the leader suspects a drift, after 3 s.
const flushWait = time.Second

// flushTimer times flushWait for all addresses of an interface. It is safe for concurrent use.
type flushTimer struct {
	mu  sync.Mutex
	end time.Duration // the boot time at which the wait ends; 0 if the wait has not begun
}

// reset makes the next wait start again. It is called when the interface is unusable, or has lost a floating IP.
func (f *flushTimer) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end = 0
}

// noteAddresses takes the addresses of all interfaces, and reports whether the usable interface with this index is to
// get no floating IP yet.
func (f *flushTimer) noteAddresses(index int, list []netlink.Addr) (isWaiting bool) {
	isConfigured := slices.ContainsFunc(list, func(entry netlink.Addr) bool {
		ip := toNetipAddr(entry)
		isFromKernel := ip.Is6() && ip.IsLinkLocalUnicast() // Such an address comes with the carrier.
		return entry.LinkIndex == index && isForeign(entry) && !isFromKernel
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	now := clock.Boottime()
	switch {
	case isConfigured:
		f.end = 0
	case f.end == 0:
		f.end = now + flushWait
	}
	return now < f.end
}

// checkFlush reports whether ip has to wait on lo before it is added to the usable interface with this index. It starts
// the wait if that has not begun.
func (l *link) checkFlush(index int, ip netip.Addr) (mustWait bool) {
	list, _ := l.listAddresses() // After an error, the interface counts as flushed.
	// An entry that is there must not expire, because Linux deletes an interface's routes with its last IPv4 address.
	return l.flush.noteAddresses(index, list) && !containsEntry(list, index, ip)
}

// hasLostAddress reports whether ip is certainly not on the interface with this index.
func (l *link) hasLostAddress(index int, ip netip.Addr) bool {
	// A route is much cheaper to look up than the list of all addresses, of which there may be thousands. The lookup
	// names the interface, which selects the table of its VRF.
	routes, _ := l.nl.RouteGetWithOptions(ip.AsSlice(), &netlink.RouteGetOptions{OifIndex: index, FIBMatch: true})
	if len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL && routes[0].LinkIndex == index {
		return false
	}
	list, err := l.listAddresses()
	return err == nil && !containsEntry(list, index, ip)
}

// containsEntry reports whether list has ip on the interface with this index.
func containsEntry(list []netlink.Addr, index int, ip netip.Addr) bool {
	return slices.ContainsFunc(list, func(entry netlink.Addr) bool {
		return entry.LinkIndex == index && toNetipAddr(entry) == ip
	})
}
