package outside

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// quietTime is how long no new client must have come before a holder says so.
const quietTime = 2 * time.Second

// clientLook is a holder's look for new clients of one floating IP. Old connections prove nothing, because firewalls let them
// live.
type clientLook struct {
	ports []uint16
	since time.Time
	known map[uint64]bool // the connections at the last listing; nil before the first one

	seen   bool       // a new client has come
	hidden bool       // the connections cannot be listed
	visits fsm.Visits // what is reported; empty until that is clear
}

// updateLooks begins a look for new clients at each of this member's addresses that has a lost Proof, and ends the others.
func (w *Watcher) updateLooks(now time.Time) {
	looks := map[netip.Addr]*clientLook{}
	for _, ip := range w.addresses {
		ports := w.lostPorts(ip)
		if len(ports) == 0 || w.holderOf(ip) != w.cluster.Self {
			continue
		}
		look := cmp.Or(w.looks[ip], &clientLook{})
		if !slices.Equal(look.ports, ports) {
			*look = clientLook{ports: ports, since: now, visits: look.visits}
			w.listClients(look, ip)
		}
		looks[ip] = look
	}
	w.looks = looks
}

// addVisits continues the looks, and adds to facts what they have found. It returns whether one is still waiting for a client.
func (w *Watcher) addVisits(facts *fsm.Outside, now time.Time) (hurry bool) {
	for ip, look := range w.looks {
		w.listClients(look, ip)
		w.concludeLook(look, ip, now)
		hurry = hurry || look.visits == "" || look.visits == fsm.VisitsNone
		if look.visits == "" {
			continue
		}
		if facts.Visits == nil {
			facts.Visits = map[netip.Addr]fsm.Visits{}
		}
		facts.Visits[ip] = look.visits
	}
	return hurry
}

// lostPorts returns the ports of ip at which a new client would overrule a lost probe.
func (w *Watcher) lostPorts(ip netip.Addr) (ports []uint16) {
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

// listClients lists the connections once more, and notes whether one is new.
func (w *Watcher) listClients(look *clientLook, ip netip.Addr) {
	if look.seen {
		return
	}
	arrival, located := w.location.Load().LocalAddrs[ip]
	if !located {
		return
	}
	connections, err := w.network.Clients(arrival, look.ports, w.state.Reports[w.cluster.Self].Process)
	look.hidden = err != nil
	if look.hidden {
		return
	}
	for c := range connections {
		look.seen = look.seen || look.known != nil && !look.known[c]
	}
	look.known = connections
}

// concludeLook sets what the look reports.
func (w *Watcher) concludeLook(look *clientLook, ip netip.Addr, now time.Time) {
	switch {
	case look.hidden:
		look.visits = fsm.VisitsHidden
	case look.known == nil || !w.resultsAreFresh():
		return // This member's own probes may yet show that the fault is the prober's, or that the standbys have it too.
	case look.seen:
		look.visits = fsm.VisitsSeen
	case now.Sub(look.since) >= quietTime && !w.clientsWait(w.location.Load().LocalAddrs[ip], look.ports):
		look.visits = fsm.VisitsNone
	}
}

// clientsWait reports whether connections wait to be accepted. A full queue loses probes and admits no new client, but the
// way to the machine works.
func (w *Watcher) clientsWait(arrival netip.Addr, ports []uint16) bool {
	return slices.ContainsFunc(ports, func(port uint16) bool {
		waiting, _, _ := w.network.Queue(netip.AddrPortFrom(arrival, port)) // Nothing waits if the kernel does not say.
		return waiting > 0
	})
}
