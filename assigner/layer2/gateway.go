package layer2

import (
	"net/netip"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// maxGateways allows for a pair of routers. Each gateway costs a broadcast for each address, and some switches shut
	// a port at 15 ARP packets a second.
	maxGateways = 2
	// maxLookupAge is how long the addresses share a finished lookup. It is shorter than the time between two
	// announcements, so that each of them finds a route that has been added since the last.
	maxLookupAge = 500 * time.Millisecond
)

// gatewayLookup is one search for the gateways of an interface, in one address family.
type gatewayLookup struct {
	done chan struct{} // closed when the other fields are set

	gateways []netip.Addr
	endedAt  time.Duration // a boot time
}

// isOutdated reports whether the lookup has ended more than maxLookupAge ago.
func (g *gatewayLookup) isOutdated() bool {
	select {
	case <-g.done:
		return clock.Boottime()-g.endedAt > maxLookupAge
	default:
		return false
	}
}

// gatewayFinder looks up the gateways for all addresses of an interface. Listing a large routing table takes seconds,
// so it does that in the background. It is safe for concurrent use.
type gatewayFinder struct {
	list func(is4 bool) []netip.Addr // Tests replace it.

	mu   sync.Mutex
	last map[bool]*gatewayLookup // by whether it is for IPv4
}

// newGatewayFinder returns a finder for the interface with this name.
func newGatewayFinder(name string) *gatewayFinder {
	list := func(is4 bool) []netip.Addr {
		l, err := openLink(name) // On the provider's netlink socket, the list would hold up the renewals.
		if err != nil {
			return nil // The next announcement tries again.
		}
		defer l.close()
		a, err := l.readAttrs()
		if err != nil {
			return nil
		}
		return l.listGateways(a.Index, is4)
	}
	return &gatewayFinder{list: list, last: map[bool]*gatewayLookup{}}
}

// lookUp returns a running or recent lookup for the family of ip, or starts a new one. It does not block.
func (f *gatewayFinder) lookUp(ip netip.Addr) *gatewayLookup {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.last[ip.Is4()]; last != nil && !last.isOutdated() {
		return last
	}
	lookup := &gatewayLookup{done: make(chan struct{})}
	f.last[ip.Is4()] = lookup
	go func() {
		defer close(lookup.done)
		gateways := f.list(ip.Is4())
		lookup.gateways = gateways[:min(len(gateways), maxGateways)]
		lookup.endedAt = clock.Boottime()
	}()
	return lookup
}
