package bridge

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/internal/view"
)

const (
	statusInterval         = 2 * time.Second        // between two requests to the daemon
	relayingStatusInterval = 250 * time.Millisecond // the same while the bridge relays, so that the bridge follows a move
	probeInterval          = 10 * time.Second       // between two probes of a port
	probeRetryInterval     = time.Second            // between two probes after a failure
	probeTimeout           = time.Second
	maxTimeouts            = 3 // after this many timeouts in a row, a port is no longer a target
)

// peer is another member.
type peer struct {
	name        string
	address     netip.Addr // in the private network
	healthy     bool       // it can serve clients
	clientsFail bool       // clients get errors there, as without servers
	isAvoided   bool       // placement knows that it serves clients worse than another peer
	process     int        // the ID of HAProxy's process there; 0 if it is not known
	unbridged   []uint16   // the ports at which another program than HAProxy may answer there
}

// offers reports whether HAProxy on the peer may be listening at port.
func (p peer) offers(port uint16) bool { return !slices.Contains(p.unbridged, port) }

// rankPeers returns the peers in the daemon's status, in the order that placement has chosen. Members that the status does not
// rank, as without a leader, follow in the order of last. If the status does not know a member's health or process, the value
// from last is kept too.
func rankPeers(s view.Status, last []peer) []peer {
	ranking, avoided := s.RankForRelay()
	order := slices.Clone(ranking)
	for _, p := range last {
		order = append(order, p.name)
	}
	position := func(m view.Member) int {
		if i := slices.Index(order, m.ID); i >= 0 {
			return i
		}
		return len(order)
	}
	members := slices.SortedFunc(slices.Values(s.Members), func(a, b view.Member) int {
		return cmp.Or(position(a)-position(b), b.EffectivePriority-a.EffectivePriority, cmp.Compare(a.ID, b.ID))
	})
	var peers []peer
	for _, m := range members {
		at, err := netip.ParseAddrPort(m.Address)
		if err == nil && m.ID != s.Self {
			var old peer
			if i := slices.IndexFunc(last, func(p peer) bool { return p.name == m.ID }); i >= 0 {
				old = last[i]
			}
			healthy := m.Eligible
			if m.State == view.StateUnreachable {
				healthy = old.healthy
			}
			healthy = healthy && m.Drain == nil
			unbridged := m.UnbridgedPorts
			if m.State == view.StateUnreachable {
				unbridged = old.unbridged
			}
			peers = append(peers, peer{
				name: m.ID, address: at.Addr().Unmap(), healthy: healthy, clientsFail: m.ClientsFail,
				isAvoided: slices.Contains(avoided, m.ID) || (len(ranking) == 0 && old.isAvoided), process: cmp.Or(m.Process, old.process),
				unbridged: unbridged,
			})
		}
	}
	return peers
}

// target is a port to which the relay can connect.
type target struct {
	name    string
	address netip.AddrPort
	header  bool // the relay sends the header of the PROXY protocol
}

// targets are the ports of the peers. It is safe for concurrent use.
type targets struct {
	prober prober
	log    hclog.Logger

	mu      sync.Mutex
	ports   []uint16
	peers   []peer // the best first
	results map[netip.AddrPort]probeResult
	// proxied are the ports at which clients send the header of the PROXY protocol themselves, as a CDN does.
	proxied map[uint16]bool
}

func newTargets(ports []uint16, p prober, log hclog.Logger) *targets {
	return &targets{ports: ports, prober: p, log: log, results: map[netip.AddrPort]probeResult{}, proxied: map[uint16]bool{}}
}

// setPeers replaces the peers. The ports of a peer that has changed are probed again, because its HAProxy may now answer
// differently.
func (t *targets) setPeers(peers []peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, changed := range peers {
		if slices.ContainsFunc(t.peers, func(p peer) bool { return reflect.DeepEqual(p, changed) }) {
			continue
		}
		for address, p := range t.results {
			if address.Addr() == changed.address {
				p.answered = false
				p.due, p.failingSince = time.Time{}, time.Time{}
				t.results[address] = p
			}
		}
	}
	t.peers = peers
}

// setPorts replaces the ports.
func (t *targets) setPorts(ports []uint16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ports = ports
	maps.DeleteFunc(t.results, func(a netip.AddrPort, _ probeResult) bool { return !slices.Contains(ports, a.Port()) })
}

// hasPeer reports whether address belongs to a peer.
func (t *targets) hasPeer(address netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.peers, func(p peer) bool { return p.address == address })
}

// findForPorts returns the usable targets at any of the ports, the best first. A slow target comes after the others, but
// before those that placement avoids.
func (t *targets) findForPorts(ports ...uint16) []target {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found, slow, avoided []target
	for _, p := range t.peers {
		for _, port := range ports {
			address := netip.AddrPortFrom(p.address, port)
			result, probed := t.results[address]
			if !p.healthy || !p.offers(port) || !probed || result.err != nil {
				continue
			}
			to := target{name: p.name, address: address, header: !result.dialect.noHeader && !t.proxied[port]}
			switch {
			case p.isAvoided:
				avoided = append(avoided, to)
			case result.slow:
				slow = append(slow, to)
			default:
				found = append(found, to)
			}
		}
	}
	return slices.Concat(found, slow, avoided)
}

// isReady reports whether there is a target for each port.
func (t *targets) isReady() bool {
	t.mu.Lock()
	ports := t.ports
	t.mu.Unlock()
	return len(ports) > 0 && !slices.ContainsFunc(ports, func(port uint16) bool { return len(t.findForPorts(port)) == 0 })
}

// clientDialect returns how clients speak at port.
func (t *targets) clientDialect(port uint16) dialect {
	t.mu.Lock()
	defer t.mu.Unlock()
	for address, p := range t.results {
		if address.Port() == port && p.err == nil {
			return dialect{tls: p.dialect.tls, noHeader: !t.proxied[port]}
		}
	}
	return dialect{noHeader: !t.proxied[port]}
}
