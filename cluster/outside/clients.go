package outside

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// noClientsDelay is how long a holder waits for a new client before it reports that no client comes.
const noClientsDelay = 2 * time.Second

// clientWatch is the state of a holder that watches for new clients of one floating IP. Old connections prove nothing,
// because a firewall that closes keeps established connections alive.
type clientWatch struct {
	ports     []uint16
	startedAt time.Time
	known     map[uint64]bool // the connections at the last listing; nil before the first one

	seen   bool       // a new client has come
	hidden bool       // the connections cannot be listed
	visits fsm.Visits // the result to report; empty while there is no result yet
}

// updateClientWatches starts to watch for new clients at each of this member's addresses that has a lost Proof, and stops
// watching at all other addresses.
func (w *Watcher) updateClientWatches(now time.Time) {
	watches := map[netip.Addr]*clientWatch{}
	for _, ip := range w.addresses {
		ports := w.findLostPorts(ip)
		if len(ports) == 0 || w.healthyHolderOf(ip) != w.cluster.Self {
			continue
		}
		watch := cmp.Or(w.clientWatches[ip], &clientWatch{})
		if !slices.Equal(watch.ports, ports) {
			*watch = clientWatch{ports: ports, startedAt: now, visits: watch.visits}
			w.detectNewClients(watch, ip)
		}
		watches[ip] = watch
	}
	w.clientWatches = watches
}

// addVisits lists the clients of each watched address, and adds the results to facts. It returns true if a watch is still
// waiting for a client, so that the next round should follow quickly.
func (w *Watcher) addVisits(facts *fsm.Outside, now time.Time) (hurry bool) {
	for ip, watch := range w.clientWatches {
		w.detectNewClients(watch, ip)
		w.updateVisits(watch, ip, now)
		hurry = hurry || watch.visits == "" || watch.visits == fsm.VisitsNone
		if watch.visits == "" {
			continue
		}
		if facts.Visits == nil {
			facts.Visits = map[netip.Addr]fsm.Visits{}
		}
		facts.Visits[ip] = watch.visits
	}
	return hurry
}

// findLostPorts returns the ports of ip at which a new client would overrule a lost probe.
func (w *Watcher) findLostPorts(ip netip.Addr) (ports []uint16) {
	for _, p := range w.state.Proofs {
		switch {
		case p.IP != ip || !p.Lost:
			continue
		case p.Kind == fsm.ProbeAPIFromFloatingIP:
			ports = append(ports, w.cluster.Ports()...)
		default:
			ports = append(ports, p.Port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// detectNewClients lists the connections to ip, and notes in watch whether any connection is new since the last listing.
func (w *Watcher) detectNewClients(watch *clientWatch, ip netip.Addr) {
	if watch.seen {
		return
	}
	localAddr, located := w.location.Load().LocalAddrs[ip]
	if !located {
		return
	}
	connections, err := w.network.Clients(localAddr, watch.ports, w.state.Reports[w.cluster.Self].Process, w.crossesInternet)
	watch.hidden = err != nil
	if watch.hidden {
		return
	}
	for c := range connections {
		watch.seen = watch.seen || watch.known != nil && !watch.known[c]
	}
	watch.known = connections
}

// updateVisits sets the result of the watch, if the result is clear by now.
func (w *Watcher) updateVisits(watch *clientWatch, ip netip.Addr, now time.Time) {
	switch {
	case watch.hidden:
		watch.visits = fsm.VisitsHidden
	case watch.known == nil || !w.areResultsFresh():
		return // This member's own probes may yet show that the fault is the prober's, or that the standbys have it too.
	case watch.seen:
		watch.visits = fsm.VisitsSeen
	case now.Sub(watch.startedAt) >= noClientsDelay && !w.hasQueuedClients(w.location.Load().LocalAddrs[ip], watch.ports):
		watch.visits = fsm.VisitsNone
	}
}

// hasQueuedClients reports whether connections wait to be accepted. A full queue drops probes and admits no new client,
// although the network path to the machine works.
func (w *Watcher) hasQueuedClients(localAddr netip.Addr, ports []uint16) bool {
	return slices.ContainsFunc(ports, func(port uint16) bool {
		waiting, _, _ := w.network.Queue(netip.AddrPortFrom(localAddr, port)) // Nothing waits if the kernel does not say.
		return waiting > 0
	})
}
