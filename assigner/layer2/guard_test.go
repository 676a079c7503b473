package layer2

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The addresses that newSegment gives to its second host.
var (
	router4 = netip.MustParseAddr("192.0.2.12")
	router6 = netip.MustParseAddr("2001:db8::12")
)

func routerFor(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return router4
	}
	return router6
}

// keepingSite is a segment on which this process is lb1.
type keepingSite struct {
	lb1, router, lb2 *host
	provider         *Provider
	guard            *Guard
	ended            chan struct{} // closed when Keep has returned
}

// newKeepingSite returns a segment on which lb1 has a default route through each of the gateways.
func newKeepingSite(t *testing.T, gateways ...netip.Addr) *keepingSite {
	t.Helper()
	hosts := newSegment(t, "lb1", "router", "lb2")
	s := &keepingSite{lb1: hosts[0], router: hosts[1], lb2: hosts[2], provider: newProvider(t, Options{})}
	s.guard = s.provider.Guard()
	for _, gateway := range gateways {
		s.addDefaultRoute(t, gateway, 0)
	}
	return s
}

func (s *keepingSite) addDefaultRoute(t *testing.T, gateway netip.Addr, table int) {
	t.Helper()
	must(t, s.lb1.nl.RouteAdd(&netlink.Route{LinkIndex: s.lb1.link(t).Attrs().Index, Gw: gateway.AsSlice(), Table: table}))
}

// claimAndKeep claims ips in term 1, and ends that term. It returns what CanKeep has said.
func (s *keepingSite) claimAndKeep(t *testing.T, ips ...netip.Addr) (canKeep bool) {
	t.Helper()
	canKeep = s.guard.CanKeep(t.Context(), ips...)
	for _, ip := range ips {
		claim(t, s.provider, ip, 1)
	}
	s.ended = make(chan struct{})
	go func() {
		defer close(s.ended)
		s.guard.Keep(t.Context(), 1)
	}()
	t.Cleanup(func() { <-s.ended })
	if canKeep {
		testutil.Eventually(t, "the address is kept", func() bool { return s.guard.IsKept(ips[0]) })
	}
	return canKeep
}

func (s *keepingSite) awaitEndOfKeep(t *testing.T) {
	t.Helper()
	testutil.Eventually(t, "Keep returns", func() bool {
		select {
		case <-s.ended:
			return true
		default:
			return false
		}
	})
}

// recordBroadcasts returns the frames to all machines, or to a multicast group, with which lb1 asks for an address or announces one.
func (s *keepingSite) recordBroadcasts(t *testing.T) (list func() [][]byte) {
	t.Helper()
	var mu sync.Mutex
	var frames [][]byte
	must(t, s.lb2.nl.LinkSetAllmulticastOn(s.lb2.link(t)))
	index := s.lb2.link(t).Attrs().Index
	for _, family := range []netip.Addr{ip4, ip6} {
		var conn *os.File
		must(t, s.lb2.do(func() (err error) { conn, err = listenForAllFrames(index, family); return err }))
		var reader sync.WaitGroup
		t.Cleanup(func() { _ = conn.Close(); reader.Wait() })
		reader.Go(func() {
			for {
				frame := make([]byte, maxFrame)
				if _, err := conn.Read(frame); err != nil {
					return
				}
				kind := frame[etherLen+ipv6Len]
				isDiscovery := family.Is4() || kind == neighborSolicitation || kind == neighborAdvertisement
				if frame[0]&1 == 1 && net.HardwareAddr(frame[6:12]).String() == s.lb1.mac && isDiscovery {
					mu.Lock()
					frames = append(frames, frame)
					mu.Unlock()
				}
			}
		})
	}
	return func() [][]byte {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(frames)
	}
}

func TestGuardYields(t *testing.T) {
	testutil.Slow(t)
	families(t, func(t *testing.T, ip netip.Addr) {
		for name, happen := range map[string]func(*testing.T, *keepingSite){
			"another machine claims the address": func(t *testing.T, s *keepingSite) { s.lb2.start(t).must("claim", ip, 2) },
			"another machine has it silently":    func(t *testing.T, s *keepingSite) { s.lb2.add(t, netip.PrefixFrom(ip, ip.BitLen()).String()) },
			"the router no longer answers":       func(t *testing.T, s *keepingSite) { must(t, s.router.cable(false)) },
			"the carrier is lost":                func(t *testing.T, s *keepingSite) { must(t, s.lb1.cable(false)) },
			"the address is released": func(t *testing.T, s *keepingSite) {
				must(t, s.provider.Release(assigner.WithEpoch(t.Context(), 1), ip))
			},
			"only the other family's router answers": func(t *testing.T, s *keepingSite) { s.router.del(t, routerFor(ip)) },
		} {
			t.Run(name, func(t *testing.T) {
				s := newKeepingSite(t, router4, router6)
				if !s.claimAndKeep(t, ip) {
					t.Fatal("no router answers")
				}
				happen(t, s)
				s.awaitEndOfKeep(t)
				if s.lb1.has(t, ip) {
					t.Error("the address is still there")
				}
			})
		}
	})
}

// TestGuardIsQuiet keeps many addresses for longer than a router may be silent, while the status asks for their holder.
func TestGuardIsQuiet(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t, router4, router6)
	ips := []netip.Addr{ip4, ip6}
	for i := range byte(4) {
		ips = append(ips, netip.AddrFrom4([4]byte{192, 0, 2, 100 + i}))
	}
	s.claimAndKeep(t, ips...)
	began := time.Now()
	list := s.recordBroadcasts(t)
	testutil.Eventually(t, "two probes for each address", func() bool {
		h, err := s.provider.Holder(assigner.WithRoutine(t.Context()), ip4)
		if err != nil || h.Instance != s.lb1.mac || !h.Vacant || !s.guard.CanKeep(t.Context(), ips...) {
			t.Fatalf("a routine Holder = %+v, %v; want this machine, which needs a claim", h, err)
		}
		return len(list()) >= 2*len(ips)
	})
	frames := list()
	if seconds := time.Since(began).Seconds(); float64(len(frames)) > 5*seconds {
		t.Errorf("%d broadcasts in %.1f s", len(frames), seconds)
	}
	for _, ip := range ips {
		isAnnouncement := func(frame []byte) bool { named, _, _ := parseAnswer(frame); return named == ip }
		if !s.lb1.has(t, ip) {
			t.Errorf("%s is gone", ip)
		}
		if slices.ContainsFunc(frames, isAnnouncement) {
			t.Errorf("%s is announced", ip)
		}
	}
}

func TestNewClaimEndsKeeping(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t, router4)
	s.claimAndKeep(t, ip4)
	if h, err := s.provider.Holder(t.Context(), ip4); err != nil || h.Instance != "" {
		t.Errorf("Holder before a claim = %+v, %v; want none", h, err)
	}
	claim(t, s.provider, ip4, 2)
	s.awaitEndOfKeep(t)
	s.guard.Keep(t.Context(), 1) // The end of the former term may arrive late.
	if s.guard.IsKept(ip4) || !s.lb1.has(t, ip4) {
		t.Error("want the address claimed")
	}
}

func TestWhichRouterCounts(t *testing.T) {
	testutil.Slow(t)
	silent := netip.MustParseAddr("192.0.2.99")
	for name, test := range map[string]struct {
		gateways []netip.Addr
		table    int
		ip       netip.Addr
		want     bool
	}{
		"none":                             {ip: ip4},
		"one that does not answer":         {gateways: []netip.Addr{silent, router6}, ip: ip4},
		"one in another routing table":     {gateways: []netip.Addr{router4}, table: 100, ip: ip4, want: true},
		"only one of the other family":     {gateways: []netip.Addr{router4}, ip: ip6, want: true},
		"a silent one of the other family": {gateways: []netip.Addr{silent, router6}, ip: ip6, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newKeepingSite(t)
			for _, gateway := range test.gateways {
				s.addDefaultRoute(t, gateway, test.table)
			}
			if canKeep := s.claimAndKeep(t, test.ip); canKeep != test.want {
				t.Fatalf("CanKeep = %v", canKeep)
			}
			if !test.want {
				s.awaitEndOfKeep(t)
			}
			if s.lb1.has(t, test.ip) != test.want {
				t.Errorf("want the address kept: %v", test.want)
			}
		})
	}
}

// TestRequestOfTheRouterIsNoAnswer: a machine that cannot send still hears the router ask for addresses.
func TestRequestOfTheRouterIsNoAnswer(t *testing.T) {
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	for op, want := range map[uint16]int{arpRequest: 3, arpReply: 0} {
		asked, namesake := routerKey{router4, new(link)}, routerKey{router4, new(link)}
		unanswered := map[routerKey]int{asked: 3, namesake: 3}
		frame := receivedFrame{buildARP(op, mac, router4, noMAC, ip4), asked.on}
		new(Guard).handleFrame(frame, []netip.Addr{ip4}, listOwnCards, unanswered)
		if unanswered[asked] != want || unanswered[namesake] != 3 {
			t.Errorf("after the operation %d, the unanswered probes are %v", op, unanswered)
		}
	}
}

// listenForAllFrames is listenForAnswers without its filter.
func listenForAllFrames(index int, ip netip.Addr) (*os.File, error) {
	fd, err := openPacketSocket()
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "packet socket"), unix.Bind(fd, socketAddress(index, ip))
}

// TestGuardKeepsOnlyWhatCanKeepPromises has two addresses, and the router of one falls silent.
func TestGuardKeepsOnlyWhatCanKeepPromises(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t, router4, router6)
	if !s.guard.CanKeep(t.Context(), ip4, ip6) {
		t.Fatal("no router answers")
	}
	s.router.del(t, router6)
	if !s.guard.CanKeep(t.Context(), ip4, ip6) {
		t.Error("one failed test has turned keeping off")
	}
	if s.claimAndKeep(t, ip4, ip6) {
		t.Fatal("two failed tests have not")
	}
	s.awaitEndOfKeep(t)
	if s.lb1.has(t, ip4) || s.lb1.has(t, ip6) {
		t.Error("an address is kept")
	}
}

func TestGuardYieldsIfItCannotAsk(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t, router4)
	s.claimAndKeep(t, ip6)
	_, linkLocal, err := s.provider.links.main().findProbeSource(ip6)
	must(t, err)
	s.lb1.del(t, linkLocal)
	s.awaitEndOfKeep(t)
}
