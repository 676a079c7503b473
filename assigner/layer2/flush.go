package layer2

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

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

// reset makes the next wait start again. It is called when the interface is unusable.
func (f *flushTimer) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end = 0
}

// restart begins a new wait. It is called when the usable interface has lost a floating IP.
func (f *flushTimer) restart() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end = clock.Boottime() + flushWait
}

// noteAddresses takes the addresses of all interfaces, and reports whether the usable interface with this index is to
// get no floating IP yet.
func (f *flushTimer) noteAddresses(index int, list []netlink.Addr) (isWaiting bool) {
	hasAddress := slices.ContainsFunc(list, func(entry netlink.Addr) bool {
		return entry.LinkIndex == index && isConfigured(entry)
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	now := clock.Boottime()
	switch {
	case hasAddress:
		f.end = 0
	case f.end == 0:
		f.end = now + flushWait
	}
	return now < f.end
}

// choosePlacement returns where ip is to be added, if the interface with this index is usable. It starts the wait for a
// flushed interface if that has not begun. If mayShare is set, a foreign entry for ip there counts as keepalived's.
func (l *link) choosePlacement(index int, ip netip.Addr, mayShare bool) placement {
	list, _ := l.listRecent(ip) // After an error, the interface counts as flushed.
	isWaiting := l.flush.noteAddresses(index, list.foreign)
	entry := findEntry(list.byIP[ip], index, ip)
	switch {
	case entry != nil && mayShare && isForeign(*entry):
		return sharedOnLoopback
	case entry == nil && isWaiting:
		return waitingOnLoopback
	}
	// An entry that is there must not expire, because Linux deletes an interface's routes with its last IPv4 address.
	return onInterface
}

// placeAddress adds or renews ip like addAddress, and returns where it is. An address that cannot wait on lo, as when
// IPv6 is off there, goes to the interface at once.
func (l *link) placeAddress(index int, ip netip.Addr, wanted placement) (placement, error) {
	err := l.addAddress(index, ip, wanted)
	if err != nil && wanted == waitingOnLoopback {
		return onInterface, l.addAddress(index, ip, onInterface)
	}
	return wanted, err
}

// hasLostAddress reports whether ip is certainly not on the interface with this index.
func (l *link) hasLostAddress(index int, ip netip.Addr) bool {
	if l.temporary.IsOn(index, ip) {
		return false
	}
	// The list of listRecent may be older than the flush. So the addresses whose routes are missing share another list.
	// If that has ip, it counts only while nothing further has been removed, because the flush may still be going on.
	// A list that has failed is shared anyway: if each keeper tried again, the addresses would expire.
	list := l.afterMissedRoute.get(l.maxLookAge(), l.listWithVersion)
	if list.err == nil && !list.lacks(index, ip) && list.removalVersion != l.temporary.RemovalVersion() {
		list = l.afterMissedRoute.get(0, l.listWithVersion)
	}
	return list.lacks(index, ip)
}

// versionedListing is a listing, and how far the removals of addresses had got before it was begun.
type versionedListing struct {
	listing
	err            error
	removalVersion uint64
}

func (l *link) listWithVersion() (list versionedListing) {
	list.removalVersion = l.temporary.RemovalVersion()
	list.listing, list.err = l.listUnless(func() bool { return false })
	return list
}

// lacks reports whether the list shows that ip is not on the interface with this index.
func (v versionedListing) lacks(index int, ip netip.Addr) bool {
	return v.err == nil && findEntry(v.byIP[ip], index, ip) == nil
}

// findEntry returns an entry of list for ip on the interface with this index, or nil. It prefers a foreign one.
func findEntry(list []netlink.Addr, index int, ip netip.Addr) (found *netlink.Addr) {
	for i, entry := range list {
		if entry.LinkIndex == index && toNetipAddr(entry) == ip && (found == nil || isForeign(entry)) {
			found = &list[i]
		}
	}
	return found
}
