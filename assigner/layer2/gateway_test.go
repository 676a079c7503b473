package layer2

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestGatewayLearnsTheHolder relies on Linux, which makes no new neighbour entry for an announcement, but does for a
// request for its own address.
func TestGatewayLearnsTheHolder(t *testing.T) {
	testutil.Slow(t)
	linkLocal, outside := netip.MustParseAddr("fe80::1"), netip.MustParseAddr("198.51.100.1")
	for name, test := range map[string]struct {
		ip    netip.Addr
		route netlink.Route
	}{
		"IPv4":                  {ip4, netlink.Route{Gw: router4.AsSlice()}},
		"IPv6":                  {ip6, netlink.Route{Gw: router6.AsSlice()}},
		"a link-local gateway":  {ip6, netlink.Route{Gw: linkLocal.AsSlice()}},
		"another subnet":        {ip4, netlink.Route{Gw: outside.AsSlice(), Flags: unix.RTNH_F_ONLINK}},
		"another routing table": {ip4, netlink.Route{Gw: router4.AsSlice(), Table: 100}},
		"no default route": {ip4, netlink.Route{
			Gw: router4.AsSlice(), Dst: &net.IPNet{IP: net.IPv4(10, 0, 0, 0), Mask: net.CIDRMask(8, 32)},
		}},
		"the second next hop": {ip4, netlink.Route{
			Dst:       &net.IPNet{IP: net.IPv4zero, Mask: net.CIDRMask(0, 32)},
			MultiPath: []*netlink.NexthopInfo{{Gw: absentRouter.AsSlice()}, {Gw: router4.AsSlice()}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newKeepingSite(t)
			s.router.add(t, linkLocal.String()+"/64")
			s.router.add(t, outside.String()+"/24")
			test.route.LinkIndex = s.lb1.link(t).Attrs().Index
			for _, hop := range test.route.MultiPath {
				hop.LinkIndex = test.route.LinkIndex
			}
			must(t, s.lb1.nl.RouteAdd(&test.route))
			claim(t, s.provider, test.ip, 1)
			testutil.Eventually(t, "the router knows the holder", func() bool {
				return s.router.neighbour(t, test.ip) == s.lb1.mac
			})
		})
	}
}

// TestSlowLookupDelaysOnlyTheRequest: the claim, its announcement and the renewals do not wait for the routing table.
func TestSlowLookupDelaysOnlyTheRequest(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t)
	listed := make(chan []netip.Addr, 1)
	defer close(listed)
	s.provider.links.main().finder.list = func(bool) []netip.Addr { return <-listed }
	heard := s.lb2.hear(t, ip4, s.lb1.mac)
	claim(t, s.provider, ip4, 1)
	testutil.Eventually(t, "it is announced", func() bool { return heard() > 0 })
	s.lb1.awaitRenewals(t, ip4, 1, 0)
	listed <- []netip.Addr{router4}
	testutil.Eventually(t, "the router knows the holder", func() bool {
		return s.router.neighbour(t, ip4) == s.lb1.mac
	})
}

// TestOnlyAClaimedAddressAsksTheGateway: a request from any other would draw the clients away from the next holder.
func TestOnlyAClaimedAddressAsksTheGateway(t *testing.T) {
	testutil.Slow(t)
	s := newKeepingSite(t)
	list := s.recordBroadcasts(t)
	now := clock.Boottime()
	kept := &keeper{ip: ip4.Next(), link: s.provider.links.main(), renewedAt: now}
	kept.isKept.Store(true)
	kept.askGateways([]netip.Addr{router4})
	lapsed := &keeper{ip: ip4.Prev(), link: s.provider.links.main(), renewedAt: now - lifetime}
	lapsed.askGateways([]netip.Addr{router4})
	claimed := &keeper{ip: ip4, link: s.provider.links.main(), renewedAt: now + testutil.Patience}
	claimed.askGateways([]netip.Addr{router4})

	var requests [][]byte
	testutil.Eventually(t, "a request arrives", func() bool {
		requests = slices.DeleteFunc(list(), func(frame []byte) bool { return !isARPRequest(frame) })
		return len(requests) > 0
	})
	if first := requests[0]; readSender(first) != ip4 || !bytes.Equal(first[38:42], router4.AsSlice()) {
		t.Errorf("the first request is %x, want the one from %s to %s", first[:42], ip4, router4)
	}
}

func TestAddressesShareALookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lists atomic.Int32
		mayEnd := make(chan struct{})
		finder := newGatewayFinder(ifname)
		finder.list = func(bool) []netip.Addr {
			lists.Add(1)
			<-mayEnd
			return make([]netip.Addr, 200)
		}
		wantLists := func(when string, want int32) {
			t.Helper()
			for i := range byte(100) {
				finder.lookUp(netip.AddrFrom4([4]byte{192, 0, 2, 100 + i}))
			}
			synctest.Wait()
			if got := lists.Load(); got != want {
				t.Errorf("%s: the routes were listed %d times, want %d", when, got, want)
			}
		}
		lookup := finder.lookUp(ip4)
		wantLists("during a lookup", 1)
		if finder.lookUp(ip6) == lookup {
			t.Error("both families share a lookup")
		}
		close(mayEnd)
		synctest.Wait()
		if len(lookup.gateways) != maxGateways {
			t.Errorf("%d gateways get a request", len(lookup.gateways))
		}
		lookup.endedAt = clock.Boottime() + testutil.Patience
		wantLists("right after it", 2)
		lookup.endedAt = clock.Boottime() - firstAnnouncements[1]
		if finder.lookUp(ip4) == lookup {
			t.Error("the next announcement uses the same lookup")
		}
	})
}
