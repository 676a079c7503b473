package layer2

import (
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/assigner"
)

// addressList is the last list of all addresses.
type addressList struct {
	begun atomic.Uint64 // the number of lists that have been begun

	mu       sync.Mutex // held while the kernel lists the addresses
	last     listing
	err      error
	listedAt time.Time
	changed  map[netip.Addr]bool // this process may have added or removed these since the list was begun
}

// listing is one list of the kernel's addresses. Nobody changes it.
type listing struct {
	all     []netlink.Addr
	foreign []netlink.Addr // see isForeign
	byIP    map[netip.Addr][]netlink.Addr
}

func newListing(all []netlink.Addr) listing {
	list := listing{all: all, byIP: make(map[netip.Addr][]netlink.Addr, len(all))}
	for i, entry := range all {
		ip := toNetipAddr(entry)
		if earlier, isKnown := list.byIP[ip]; isKnown {
			list.byIP[ip] = append(earlier, entry)
		} else {
			list.byIP[ip] = all[i : i+1 : i+1]
		}
		if isForeign(entry) {
			list.foreign = append(list.foreign, entry)
		}
	}
	return list
}

// listAddresses lists the addresses of all interfaces. The caller must not change the list: all callers that are
// waiting when a list is begun share it.
func (l *link) listAddresses() ([]netlink.Addr, error) {
	list, err := l.listUnless(func() bool { return false })
	return list.all, err
}

// listRecent is like listAddresses for a question about ip. Each address asks several times in a move, so they share a
// list for a few milliseconds. With thousands of addresses, a list for each keeper would take so long that the floating
// IPs expire. The list may lack what another program has just changed, but never what this process has
// changed about ip.
func (l *link) listRecent(ip netip.Addr) (listing, error) {
	return l.listUnless(func() bool {
		return l.listed.err == nil && !l.listed.changed[ip] && time.Since(l.listed.listedAt) < l.maxLookAge()
	})
}

// listUnless returns a list that was begun after the call, or the last list if isGoodEnough returns true.
func (l *link) listUnless(isGoodEnough func() bool) (listing, error) {
	begunBefore := l.listed.begun.Load()
	l.listed.mu.Lock()
	defer l.listed.mu.Unlock()
	if !isGoodEnough() && l.listed.begun.CompareAndSwap(begunBefore, begunBefore+1) {
		all, err := l.dumpAddresses()
		l.listed.last, l.listed.err, l.listed.listedAt = newListing(all), err, time.Now()
		l.listed.changed = map[netip.Addr]bool{}
	}
	return l.listed.last, l.listed.err
}

// noteChange makes the next listRecent for ip ask the kernel. It must follow the change.
func (l *link) noteChange(ip netip.Addr) {
	l.listed.mu.Lock()
	defer l.listed.mu.Unlock()
	if l.listed.changed != nil {
		l.listed.changed[ip] = true
	}
}

// dumpAddresses asks the kernel for all addresses. It tries again if an address changes while the kernel lists them.
func (l *link) dumpAddresses() ([]netlink.Addr, error) {
	for range 3 {
		list, err := l.nl.AddrList(nil, netlink.FAMILY_ALL)
		if err == nil {
			return list, nil
		}
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, assigner.Errorf(assigner.Own, "list the addresses: %w", err)
		}
	}
	return nil, assigner.Errorf(assigner.Own, "list the addresses: they keep changing")
}

// findAddress returns the kernel's entries for ip on all interfaces. The caller must not change them.
func (l *link) findAddress(ip netip.Addr) ([]netlink.Addr, error) {
	list, err := l.listRecent(ip)
	return list.byIP[ip], err
}
