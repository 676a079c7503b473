package bridge

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	statusInterval     = 2 * time.Second  // between two requests to the daemon
	probeInterval      = 10 * time.Second // between two probes of a port
	probeRetryInterval = time.Second      // between two probes after a failure
	probeTimeout       = time.Second
	maxTimeouts        = 3 // after this many timeouts in a row, a port is no longer a target
)

// peer is another member.
type peer struct {
	name        string
	address     netip.Addr // in the private network
	healthy     bool       // it can serve clients
	clientsFail bool       // clients get errors there, as without servers
	process     int        // the ID of HAProxy's process there; 0 if it is not known
}

// rankPeers returns the peers in the daemon's status, the best first: the member that would take over the address, then the
// members that lack the fewest backends, then by priority. If the status does not know a member's health or process, as
// without a leader, the value from last is kept.
func rankPeers(s view.Status, last []peer) []peer {
	rank := func(m view.Member) int {
		if s.Next != nil && s.Next.ID == m.ID {
			return math.MaxInt
		}
		return m.EffectivePriority - len(m.Lacks)*fsm.OwnerPriority
	}
	members := slices.SortedFunc(slices.Values(s.Members), func(a, b view.Member) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a.ID, b.ID))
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
			peers = append(peers, peer{
				name: m.ID, address: at.Addr().Unmap(), healthy: healthy, clientsFail: m.ClientsFail,
				process: cmp.Or(m.Process, old.process),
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
		if slices.Contains(t.peers, changed) {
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

// findForPorts returns the usable targets at any of the ports, the best first.
func (t *targets) findForPorts(ports ...uint16) []target {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found, slow []target
	for _, p := range t.peers {
		for _, port := range ports {
			address := netip.AddrPortFrom(p.address, port)
			result, probed := t.results[address]
			if !p.healthy || !probed || result.err != nil {
				continue
			}
			to := target{name: p.name, address: address, header: !result.dialect.noHeader && !t.proxied[port]}
			if result.slow {
				slow = append(slow, to)
			} else {
				found = append(found, to)
			}
		}
	}
	return append(found, slow...)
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
