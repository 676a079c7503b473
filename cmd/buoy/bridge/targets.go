package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	statusInterval = 2 * time.Second  // between two requests to the daemon
	proofInterval  = 10 * time.Second // between two tests of a port
	proofRetry     = time.Second      // after a failure
	proofTimeout   = time.Second
	mostTimeouts   = 3 // tests in a row, after which a port is no target
)

// peer is another member.
type peer struct {
	name     string
	address  netip.Addr // in the private network
	healthy  bool       // it can serve clients
	unserved bool       // clients get errors there, as without servers
	process  int        // the ID of HAProxy's process there; 0: not known
}

// peersIn returns the peers that the daemon's status names, the best first: the member that would take over the address,
// then those that lack the fewest backends, then by priority. What is not known of a member is as in last: without a leader, nobody knows better.
func peersIn(s view.Status, last []peer) []peer {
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
			peers = append(peers, peer{m.ID, at.Addr().Unmap(), healthy, m.ClientsFail, cmp.Or(m.Process, old.process)})
		}
	}
	return peers
}

// proof is the result of the last test of one port of a peer.
type proof struct {
	how      dialect
	answered bool      // err is how HAProxy answers requests, until it changes
	err      error     // nil: it can serve clients
	due      time.Time // when the next test begins
	slow     bool      // other targets are tried first
	timeouts int       // of tests in a row

	failingSince time.Time // zero if err is nil, or if the peer has changed since
	hasWorked    bool      // some test has passed
}

// target is a port to which the relay can connect.
type target struct {
	name    string
	address netip.AddrPort
	header  bool // the relay sends the header of the PROXY protocol
}

// targets are the ports of the peers. It is safe for concurrent use.
type targets struct {
	prover prover
	log    hclog.Logger

	mu     sync.Mutex
	ports  []uint16
	peers  []peer // the best first
	proofs map[netip.AddrPort]proof
	// proxied are the ports at which clients send the header of the PROXY protocol themselves, as a CDN does.
	proxied map[uint16]bool
}

func newTargets(ports []uint16, p prover, log hclog.Logger) *targets {
	return &targets{ports: ports, prover: p, log: log, proofs: map[netip.AddrPort]proof{}, proxied: map[uint16]bool{}}
}

// set replaces the peers. Where one has changed, HAProxy may answer requests differently.
func (t *targets) set(peers []peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, changed := range peers {
		if slices.Contains(t.peers, changed) {
			continue
		}
		for address, p := range t.proofs {
			if address.Addr() == changed.address {
				p.answered, p.due, p.failingSince = false, time.Time{}, time.Time{}
				t.proofs[address] = p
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
	maps.DeleteFunc(t.proofs, func(a netip.AddrPort, _ proof) bool { return !slices.Contains(ports, a.Port()) })
}

// has reports whether address is that of a peer.
func (t *targets) has(address netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.peers, func(p peer) bool { return p.address == address })
}

// at returns the targets for one of the ports, the best first.
func (t *targets) at(ports ...uint16) []target {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found, slow []target
	for _, p := range t.peers {
		for _, port := range ports {
			address := netip.AddrPortFrom(p.address, port)
			proof, tested := t.proofs[address]
			to := target{p.name, address, !proof.how.plain && !t.proxied[port]}
			switch {
			case !p.healthy || !tested || proof.err != nil:
			case proof.slow:
				slow = append(slow, to)
			default:
				found = append(found, to)
			}
		}
	}
	return append(found, slow...)
}

// ready reports whether there is a target for each port.
func (t *targets) ready() bool {
	t.mu.Lock()
	ports := t.ports
	t.mu.Unlock()
	return len(ports) > 0 && !slices.ContainsFunc(ports, func(port uint16) bool { return len(t.at(port)) == 0 })
}

// run tests all ports of the peers, each when it is due, until ctx ends.
func (t *targets) run(ctx context.Context) error {
	for {
		t.testDue(ctx, time.Now())
		if clock.Sleep(ctx, clock.UntilNext(proofRetry)) != nil {
			return nil
		}
	}
}

// testDue tests the ports that are due at now.
func (t *targets) testDue(ctx context.Context, now time.Time) {
	var tests sync.WaitGroup
	defer tests.Wait()
	for address, last := range t.due(now) {
		tests.Go(func() {
			how, err := t.test(ctx, address, last)
			if ctx.Err() == nil {
				t.record(address, how, err)
			}
		})
	}
}

// test finds out whether clients can be relayed to address. A request may reach a server behind HAProxy, such as a
// database that refuses machines which often connect without a login. So one is sent only after a change there.
func (t *targets) test(ctx context.Context, address netip.AddrPort, last proof) (dialect, error) {
	limited, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	if err := network.Connect(limited, address.String()); err != nil {
		return last.how, err
	}
	if last.answered { // it is enough that the port is open
		return last.how, last.err
	}
	how, err := t.prover.prove(ctx, address, last.how)
	if network.TimedOut(err) && last.timeouts+1 >= mostTimeouts {
		err = notServed(err.Error()) // a server that waits for something else than a request
	}
	return how, err
}

// due returns the ports to test at now, each with its last proof.
func (t *targets) due(now time.Time) map[netip.AddrPort]proof {
	t.mu.Lock()
	defer t.mu.Unlock()
	due := map[netip.AddrPort]proof{}
	for _, p := range t.peers {
		for _, port := range t.ports {
			address := netip.AddrPortFrom(p.address, port)
			last, tested := t.proofs[address]
			if !tested {
				last.how.tls = port == 443
			}
			if p.healthy && !last.due.After(now) && !errors.Is(last.err, errSpeaksFirst) {
				due[address] = last
			}
		}
	}
	return due
}

// clientDialect returns how clients speak at port.
func (t *targets) clientDialect(port uint16) dialect {
	t.mu.Lock()
	defer t.mu.Unlock()
	for address, p := range t.proofs {
		if address.Port() == port && p.err == nil {
			return dialect{tls: p.how.tls, plain: !t.proxied[port]}
		}
	}
	return dialect{plain: !t.proxied[port]}
}

// late records that address did not answer in time, or later than another target. It is tried last until it passes a test.
func (t *targets) late(address netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, tested := t.proofs[address]; tested {
		p.due, p.slow = time.Now(), true
		t.proofs[address] = p
	}
}

// fail records that the relay could not connect to address. The next test decides when it is a target again.
func (t *targets) fail(address netip.AddrPort, err error) {
	t.mu.Lock()
	how := t.proofs[address].how
	t.mu.Unlock()
	t.record(address, how, err)
}

// record stores the result of a test, and logs a change. A lack of local ports says nothing about address.
func (t *targets) record(address netip.AddrPort, how dialect, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return
	case err == nil && how.plain && t.proxied[address.Port()]:
		err = ErrNoHeader
	}
	old, tested := t.proofs[address]
	now := time.Now()
	next := proof{how: how, err: err, due: now.Add(proofInterval)}
	worked := tested && old.err == nil // then one failure may be an accident
	next.answered = err == nil || !worked && (errors.Is(err, ErrNoHeader) || errors.Is(err, ErrNotServed))
	if err != nil {
		t.testOthers(address, now)
	}
	if !next.answered {
		next.due = now.Add(proofRetry)
	}
	if network.TimedOut(err) {
		next.timeouts = old.timeouts + 1
		if worked && next.timeouts < mostTimeouts {
			next.how, next.answered, next.err, next.slow = old.how, old.answered, nil, true
		}
	}
	next.hasWorked = old.hasWorked || next.err == nil
	if next.err != nil {
		next.failingSince = fsm.Earliest(old.failingSince, now)
	}
	t.proofs[address] = next
	switch {
	case fmt.Sprint(next.err) == fmt.Sprint(old.err):
	case err != nil:
		t.log.Warn("cannot relay to this port", "address", address, "error", err)
	default:
		t.log.Info("can relay to this port again", "address", address)
	}
}

// testOthers makes the other ports at an address due: HAProxy there may be down.
func (t *targets) testOthers(address netip.AddrPort, now time.Time) {
	for other, p := range t.proofs {
		if other != address && other.Addr() == address.Addr() && p.err == nil {
			p.due = now
			t.proofs[other] = p
		}
	}
}
