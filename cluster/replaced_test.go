package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	newAddressDelay = 8 * time.Second // until a former holder gets a public address
	metadataLag     = time.Second
	// dropTime is how soon after a move the probes of the released address must have ended.
	dropTime = time.Second
)

var (
	testAnchor = netip.MustParseAddr("10.17.0.5")
	testAPI    = netip.MustParseAddrPort("198.51.100.53:443")
)

func hasProblem(s *diagnosis.Facts, code view.Code) bool {
	return slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == code })
}

// replacingCloud is the internet of a world in which the floating IP replaces the holder's public address, as at AWS.
type replacingCloud struct {
	w   *world
	api netip.AddrPort

	mu        sync.Mutex
	shut      map[string]bool // the nodes whose firewall admits nobody from the internet
	apiProbes int
	strangers []string // the probes of released addresses
	arrivals  uint64
}

// onQuietSite is how soon a closed firewall is found if there are no clients whose absence could raise a suspicion.
const onQuietSite = 20 * time.Second

func threeInReplacingCloud(t *testing.T, api netip.AddrPort, body func(t *testing.T, w *world, c *replacingCloud)) {
	t.Helper()
	withEmptyWorld(t, func(t *testing.T, w *world) {
		c := &replacingCloud{w: w, api: api, shut: map[string]bool{}}
		for i, name := range []string{"lb1", "lb2", "lb3"} {
			w.addNode(name, 150-50*i, func(n *testNode) { n.outside = c.optionsOf(name) })
		}
		w.formCluster("lb1", "lb2", "lb3")
		w.awaitSettledOn("lb1", 10*time.Second)
		time.Sleep(30 * time.Second) // for the address to settle, and the probes to become steady
		body(t, w, c)
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.strangers) > 0 {
			t.Errorf("released addresses were probed: %q", c.strangers)
		}
	})
}

func (c *replacingCloud) optionsOf(name string) *outside.Options {
	return &outside.Options{
		Network: replacingNetwork{c, name}, Settings: outside.Settings{Enabled: true},
		Locate: func(context.Context) outside.Location {
			return outside.Location{LocalAddrs: map[netip.Addr]netip.Addr{testIP: testAnchor}, API: []netip.AddrPort{c.api}}
		},
		ReadPublicAddress: func(context.Context) (netip.Addr, error) { return c.addressAt(name, time.Now().Add(-metadataLag)), nil },
	}
}

// addressAt returns the public address that the node had at a time: 192.0.2.1 for lb1, 192.0.2.11 after it has held the
// floating IP once, and so on.
func (c *replacingCloud) addressAt(name string, at time.Time) netip.Addr {
	c.w.cloud.mu.Lock()
	defer c.w.cloud.mu.Unlock()
	last, holds, lostAt := name[2]-'0', false, time.Time{}
	for _, m := range c.w.cloud.moves {
		if m.at.After(at) {
			continue
		}
		if holds && m.to != name {
			last, lostAt = last+10, m.at
		}
		holds = m.to == name
	}
	switch {
	case holds:
		return testIP
	case at.Sub(lostAt) < newAddressDelay:
		return netip.Addr{}
	}
	return netip.AddrFrom4([4]byte{192, 0, 2, last})
}

// ownerAt returns the node that had the address at a time, or "".
func (c *replacingCloud) ownerAt(ip netip.Addr, at time.Time) string {
	for _, name := range []string{"lb1", "lb2", "lb3"} {
		if c.addressAt(name, at) == ip {
			return name
		}
	}
	return ""
}

func (c *replacingCloud) setShut(name string, shut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shut[name] = shut
}

// replacingNetwork is a replacingCloud as one node sees it.
type replacingNetwork struct {
	*replacingCloud
	name string
}

func (replacingNetwork) Route(_, to netip.Addr) (network.Route, error) {
	return network.Route{Local: to == testAnchor, Source: testAnchor, Interface: "eth0", Carrier: true}, nil
}

func (replacingNetwork) Queue(at netip.AddrPort) (waiting int, listening bool, err error) {
	return 0, at.Addr() == testAnchor, nil
}

func (replacingNetwork) FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error) {
	listeners := make([]netip.Addr, len(ips))
	for i, ip := range ips {
		if ip == testAnchor {
			listeners[i] = ip
		}
	}
	found := map[uint16][]netip.Addr{}
	for _, port := range ports {
		found[port] = listeners
	}
	return found, nil
}

func (n replacingNetwork) HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error {
	errs, anyLost, now := make([]error, len(addresses)), false, time.Now()
	for i, at := range addresses {
		owner, lateOwner := n.ownerAt(at.Addr(), now), n.ownerAt(at.Addr(), now.Add(-dropTime))
		canSend := n.addressAt(n.name, now).IsValid()
		n.mu.Lock()
		if owner == "" && lateOwner == "" {
			n.strangers = append(n.strangers, fmt.Sprintf("%s by %s at %v", at, n.name, now.Sub(n.w.start)))
		}
		if !canSend || owner == "" || n.shut[owner] {
			errs[i], anyLost = context.DeadlineExceeded, true
		}
		n.mu.Unlock()
	}
	if anyLost {
		<-ctx.Done()
	}
	return errs
}

func (n replacingNetwork) Connect(ctx context.Context, from netip.Addr, _ netip.AddrPort) error {
	n.mu.Lock()
	n.apiProbes++
	n.mu.Unlock()
	if from == testAnchor && n.addressAt(n.name, time.Now()).IsValid() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// Sample returns a new connection from inside the private network. No client comes from the internet.
func (n replacingNetwork) Sample(q outside.Query) (outside.Sample, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.arrivals++
	s := outside.Sample{IsComplete: true}
	if q.IsClient(netip.MustParseAddr("10.17.0.99")) {
		s.Clients = []outside.Client{{ID: n.arrivals}}
	}
	return s, nil
}

// staysWithout fails the test if the address moves within d, or if the status shows one of the codes meanwhile.
func staysWithout(t *testing.T, w *world, d time.Duration, codes ...view.Code) {
	t.Helper()
	for range int(d / time.Second) {
		w.wantNoWritesFor(time.Second)
		for _, code := range codes {
			if s := w.leader().Status(); hasProblem(s, code) {
				t.Fatalf("problems: %+v", s.Problems)
			}
		}
	}
}

// TestTargetIsNotBlamedForALostConnection: the leader's requests get no connection for a moment, and its self-test then passes.
func TestTargetIsNotBlamedForALostConnection(t *testing.T) {
	testutil.SlowWithRace(t)
	withThreeNodes(t, func(t *testing.T, w *world) {
		w.cloud.mu.Lock()
		w.cloud.testTime = 600 * time.Millisecond
		w.cloud.mu.Unlock()
		w.cloud.failAddress(testIP, assigner.Errorf(assigner.Own, "%w", assigner.ErrNoConnection))
		w.nodes["lb1"].failHAProxyCheck()
		time.Sleep(500 * time.Millisecond)
		w.cloud.failAddress(testIP, nil)
		w.awaitSettledOn("lb2", 5*time.Second)
		w.wantNoWritesFor(10 * time.Second)
		if refusals := w.leader().replica.State().Refusals; len(refusals) > 0 {
			t.Errorf("refusals: %+v", refusals)
		}
	})
}

// TestCutOffHolderWithoutAPublicAddressDoesNotPreempt: lb1 has the highest priority, and cannot be probed after the move.
// The clients inside the private network still reach it, and the API is a VPC endpoint.
func TestCutOffHolderWithoutAPublicAddressDoesNotPreempt(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	threeInReplacingCloud(t, netip.MustParseAddrPort("10.17.0.200:443"), func(t *testing.T, w *world, c *replacingCloud) {
		c.setShut("lb1", true)
		w.awaitSettledOn("lb2", onQuietSite)
		w.wantNoWritesFor(40 * time.Second)
		if s := w.leader().Status(); s.LastMove().Code != fsm.ReasonCutOff || !hasProblem(s, view.PubliclyUnreachable) || hasProblem(s, view.ClientsCutOff) {
			t.Errorf("last move %+v, problems %+v", s.LastMove(), s.Problems)
		}
		c.setShut("lb1", false)
		w.awaitSettledOn("lb1", 90*time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.apiProbes > 0 {
			t.Errorf("the endpoint got %d probes", c.apiProbes)
		}
	})
}

func TestChangingPublicAddressesCauseNoSecondMove(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	threeInReplacingCloud(t, testAPI, func(t *testing.T, w *world, _ *replacingCloud) {
		before := len(w.cloud.writes())
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitSettledOn("lb2", 5*time.Second)
		staysWithout(t, w, 30*time.Second, view.ClientsCutOff, view.PubliclyUnreachable, view.ConnectionsLost)
		w.nodes["lb1"].passHAProxyCheck()
		w.awaitSettledOn("lb1", 15*time.Second)
		staysWithout(t, w, 30*time.Second, view.ClientsCutOff, view.PubliclyUnreachable, view.ConnectionsLost)
		if writes := w.cloud.writes()[before:]; len(writes) != 2 {
			t.Errorf("writes: %+v", writes)
		}
		if working := w.leader().Status().Addresses[0].WorkingProbes; len(working) != 3 {
			t.Errorf("the probes that work: %v", working)
		}
	})
}

// TestTargetThatIsNoLongerProbedStaysTheTarget: the cloud is slow, so the probes of lb2 end before the order is accepted.
func TestTargetThatIsNoLongerProbedStaysTheTarget(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	threeInReplacingCloud(t, testAPI, func(t *testing.T, w *world, c *replacingCloud) {
		before := len(w.cloud.writes())
		w.cloud.setLatency(4 * time.Second)
		c.setShut("lb1", true)
		w.awaitSettledOn("lb2", onQuietSite+5*time.Second)
		w.wantNoWritesFor(20 * time.Second)
		if writes := w.cloud.writes()[before:]; len(writes) != 1 {
			t.Errorf("writes: %+v", writes)
		}
	})
}
