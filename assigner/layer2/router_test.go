package layer2

import (
	"bytes"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/test/testutil"
)

// absentRouter is an address of the segment that no kernel answers for.
var absentRouter = netip.MustParseAddr("192.0.2.99")

// answerAsRouter lets the second host answer those ARP requests for absentRouter that accepts has chosen.
func (s *keepingSite) answerAsRouter(t *testing.T, accepts func(frame []byte) bool) {
	t.Helper()
	attrs := s.router.link(t).Attrs()
	var conn *os.File
	must(t, s.router.do(func() (err error) { conn, err = listenForAnswers(attrs.Index, absentRouter); return err }))
	var reader sync.WaitGroup
	t.Cleanup(func() { _ = conn.Close(); reader.Wait() })
	reader.Go(func() {
		frame := make([]byte, maxFrame)
		for {
			if _, err := conn.Read(frame); err != nil {
				return
			}
			if isARPRequest(frame) && bytes.Equal(frame[38:42], absentRouter.AsSlice()) && accepts(frame) {
				_, _ = conn.Write(buildARP(arpReply, attrs.HardwareAddr, absentRouter, frame[22:28], readSender(frame)))
			}
		}
	})
}

// readSender returns the sender's address in an ARP frame.
func readSender(frame []byte) netip.Addr { return netip.AddrFrom4([4]byte(frame[28:32])) }

func isProbe(frame []byte) bool { return readSender(frame).IsUnspecified() }

// TestSilentRouterGetsNoProbe: a router that is checking its own address answers nothing, and would take a probe for a
// conflict.
func TestSilentRouterGetsNoProbe(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t, absentRouter)
	list := s.recordBroadcasts(t)
	if s.guard.CanKeep(t.Context(), ip4) {
		t.Error("CanKeep = true")
	}
	testutil.Eventually(t, "the router is asked", func() bool { return len(list()) >= maxProbes })
	for _, frame := range list() {
		if isProbe(frame) {
			t.Fatal("the router has got a probe")
		}
	}
}

// TestRouterIsProbedWithoutAnOwnAddressInItsSubnet: keepalived has added the floating IP, which is no sender either.
func TestRouterIsProbedWithoutAnOwnAddressInItsSubnet(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t)
	s.lb1.add(t, "169.254.7.2/32")
	s.lb1.del(t, netip.MustParseAddr("192.0.2.11"))
	s.lb1.add(t, ip4.String()+"/24")
	route := &netlink.Route{LinkIndex: s.lb1.link(t).Attrs().Index, Gw: router4.AsSlice()}
	must(t, s.lb1.nl.RouteAdd(route))
	list := s.recordBroadcasts(t)
	testutil.Eventually(t, "the router passes", func() bool { return s.guard.CanKeep(t.Context(), ip4) })
	testutil.Eventually(t, "the router is asked", func() bool { return len(list()) > 0 })
	for _, frame := range list() {
		if frame[12] == etherARP>>8 && !isProbe(frame) {
			t.Errorf("a request comes from %s", readSender(frame))
		}
	}
}

func TestCausesOfNotKeeping(t *testing.T) {
	testutil.Slow(t)
	const noAnswerToProbes = "the router 192.0.2.99 does not answer probes on eth1"
	for name, test := range map[string]struct {
		accepts func(frame []byte) bool // nil if there is no gateway
		want    string
	}{
		"no gateway":         {nil, "interface eth1 has no route through a gateway"},
		"a silent router":    {func([]byte) bool { return false }, "the router 192.0.2.99 does not answer on eth1"},
		"port security":      {func(f []byte) bool { return !isProbe(f) }, noAnswerToProbes},
		"no broadcast probe": {func(f []byte) bool { return !isProbe(f) || f[0] != 0xff }, noAnswerToProbes},
		"no unicast probe":   {func(f []byte) bool { return f[0] == 0xff }, noAnswerToProbes},
	} {
		t.Run(name, func(t *testing.T) {
			s := newKeepingSite(t)
			if test.accepts != nil {
				s.addDefaultRoute(t, absentRouter, 0)
				s.answerAsRouter(t, test.accepts)
			}
			testutil.Eventually(t, "the cause is named", func() bool {
				err := CheckRouters(t.Context(), Options{Interface: ifname, IPs: []netip.Addr{ip4}})
				if err == nil {
					t.Fatal("the router passes")
				}
				return strings.Contains(err.Error(), test.want)
			})
		})
	}
}

func TestLogSaysOnceThatKeepingCannotWork(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t)
	log := &testutil.Buffer{}
	guard := newProvider(t, Options{Logger: hclog.New(&hclog.LoggerOptions{Output: log})}).Guard()
	wantLines := func(text string, want int) {
		t.Helper()
		if got := strings.Count(log.String(), text); got != want {
			t.Fatalf("%d lines have %q, want %d:\n%s", got, text, want, log)
		}
	}
	for range 3 {
		guard.CanKeep(t.Context(), ip4)
	}
	wantLines("no route through a gateway", 1)

	s.addDefaultRoute(t, router4, 0)
	testutil.Eventually(t, "the router passes", func() bool { return guard.CanKeep(t.Context(), ip4) })
	guard.CanKeep(t.Context(), ip4)
	wantLines("works now", 1)

	must(t, s.lb1.nl.RouteDel(&netlink.Route{LinkIndex: s.lb1.link(t).Attrs().Index, Gw: router4.AsSlice()}))
	for range 3 {
		guard.CanKeep(t.Context(), ip4)
	}
	wantLines("no route through a gateway", 2)
}
