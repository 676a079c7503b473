package layer2

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/testutil"
)

// listEntries returns the addresses on the host's interface, except for link-local ones.
func (h *host) listEntries(t *testing.T) []netlink.Addr {
	t.Helper()
	index := h.link(t).Attrs().Index
	var list []netlink.Addr
	testutil.Eventually(t, "the addresses are listed", func() bool {
		var err error
		list, err = h.nl.AddrList(nil, netlink.FAMILY_ALL)
		return err == nil
	})
	return slices.DeleteFunc(list, func(entry netlink.Addr) bool {
		return entry.LinkIndex != index || entry.IP.IsLinkLocalUnicast()
	})
}

// flush removes what listEntries returns.
func (h *host) flush(t *testing.T) {
	t.Helper()
	for _, entry := range h.listEntries(t) {
		_ = h.nl.AddrDel(nil, &entry) // It may have gone with the interface's primary address.
	}
}

// configure gives the first host its own addresses again.
func (h *host) configure(t *testing.T) {
	t.Helper()
	h.add(t, "192.0.2.11/24")
	h.add(t, "2001:db8::11/64")
}

// awaitOnInterface waits until the host has all ips on its interface.
func (h *host) awaitOnInterface(t *testing.T, ips ...netip.Addr) {
	t.Helper()
	for _, ip := range ips {
		testutil.Eventually(t, ip.String()+" is on the interface", func() bool {
			return slices.ContainsFunc(h.listEntries(t), func(a netlink.Addr) bool { return toNetipAddr(a) == ip })
		})
	}
}

// awaitRenewals waits until the keeper has renewed ip n times. The interface must stay empty meanwhile,
// unless mayEndAt, a boot time, has passed.
func (h *host) awaitRenewals(t *testing.T, ip netip.Addr, n int, mayEndAt time.Duration) {
	t.Helper()
	events := h.watch(t)
	testutil.Eventually(t, "the address is renewed", func() bool {
		if found := h.listEntries(t); len(found) > 0 && clock.Boottime() < mayEndAt {
			t.Fatalf("the flushed interface has %v", found)
		}
		return len(slices.DeleteFunc(events(), func(e event) bool { return e.ip != ip || !e.added })) >= n
	})
}

// wantWaitSince fails the test if the interface gets an address earlier than flushWait after the boot time since.
func (h *host) wantWaitSince(t *testing.T, since time.Duration) {
	t.Helper()
	testutil.Eventually(t, "the interface gets an address", func() bool { return len(h.listEntries(t)) > 0 })
	if waited := clock.Boottime() - since; waited < flushWait {
		t.Errorf("the flushed interface has an address after %v", waited)
	}
}

func (h *host) wantHeldBy(t *testing.T, p *Provider, ip netip.Addr) {
	t.Helper()
	if holding, err := p.Holder(t.Context(), ip); err != nil || holding.Instance != h.mac {
		t.Errorf("Holder = %+v, %v; want this machine", holding, err)
	}
}

// TestFlushedForLong: the addresses need no new claim, and do not return before the interface has been usable for a
// second. Neither a link-local address nor another floating IP ends that wait.
func TestFlushedForLong(t *testing.T) {
	testutil.Slow(t)
	for name, setUsable := range map[string]func(*testing.T, *host, bool){
		"no carrier": func(t *testing.T, h *host, isUsable bool) {
			testutil.VerySlow(t)
			must(t, h.cable(isUsable))
		},
		"down": func(t *testing.T, h *host, isUsable bool) {
			if isUsable {
				h.up(t)
			} else {
				h.down(t)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			hosts := newSegment(t, "lb1", "lb2")
			lb1, p := hosts[0], newProvider(t, Options{})
			claim(t, p, ip4, 1)
			claim(t, p, ip6, 1)
			setUsable(t, lb1, false)
			testutil.Eventually(t, "it is unusable", func() bool { return p.SelfTest(t.Context(), ip4) != nil })
			lb1.flush(t)
			lb1.awaitRenewals(t, ip4, int(3*time.Second/renewInterval), clock.Boottime()+testutil.Patience)

			heard, returnedAt := hosts[1].hear(t, ip4, lb1.mac), clock.Boottime()
			setUsable(t, lb1, true)
			lb1.wantWaitSince(t, returnedAt)
			lb1.awaitOnInterface(t, ip4, ip6)
			testutil.Eventually(t, "it is announced", func() bool { return heard() > 0 })
		})
	}
}

func TestWhatEndsTheFlushWait(t *testing.T) {
	const index = 7
	entry := func(index int, ip string, lifetime int) netlink.Addr {
		return netlink.Addr{LinkIndex: index, IPNet: &net.IPNet{IP: net.ParseIP(ip)}, ValidLft: lifetime}
	}
	for name, test := range map[string]struct {
		entry netlink.Addr
		ends  bool
	}{
		"an own IPv4 address":        {entry(index, "192.0.2.11", 3600), true},
		"an own IPv6 address":        {entry(index, "2001:db8::11", 3600), true},
		"an IPv4 link-local address": {entry(index, "169.254.7.2", 3600), true},
		"an IPv6 link-local address": {entry(index, "fe80::1", 3600), false},
		"another floating IP":        {entry(index, "192.0.2.100", 1), false},
		"another interface":          {entry(index+1, "192.0.2.11", 3600), false},
	} {
		timer := flushTimer{end: clock.Boottime() + time.Hour}
		if isWaiting := timer.noteAddresses(index, []netlink.Addr{test.entry}); isWaiting == test.ends {
			t.Errorf("%s: the wait goes on: %v", name, isWaiting)
		}
	}
}

// TestFlushedWhileKept: without a majority, nobody could claim the address again.
func TestFlushedWhileKept(t *testing.T) {
	testutil.Slow(t)
	families(t, func(t *testing.T, ip netip.Addr) {
		if ip.Is6() {
			testutil.VerySlow(t)
		}
		s := newKeepingSite(t, router4)
		s.claimAndKeep(t, ip)
		flushedAt := clock.Boottime()
		s.lb1.flush(t)
		s.lb1.awaitRenewals(t, ip, 5, flushedAt+flushWait)
		s.lb1.configure(t)
		s.lb1.awaitOnInterface(t, ip)
		if !s.guard.IsKept(ip) {
			t.Error("the address is no longer kept")
		}
	})
}

// TestInterfaceWithoutOwnAddress: a claim waits only while the interface may have been flushed, and the machine counts
// as the holder during each wait.
func TestInterfaceWithoutOwnAddress(t *testing.T) {
	testutil.Slow(t)
	families(t, func(t *testing.T, ip netip.Addr) {
		if ip.Is6() {
			testutil.VerySlow(t)
		}
		lb1 := newSegment(t, "lb1")[0]
		log, text := logged()
		p := newProvider(t, Options{Logger: log})
		lb1.flush(t)
		claimedAt := clock.Boottime()
		claim(t, p, ip, 1)
		lb1.wantHeldBy(t, p, ip)
		lb1.wantWaitSince(t, claimedAt)
		lb1.awaitRenewals(t, ip, 2, 0)
		if contains(text, "another program") {
			t.Errorf("the log blames another program: %s", text)
		}

		must(t, p.Release(t.Context(), ip))
		claim(t, p, ip, 2)
		if len(lb1.listEntries(t)) == 0 {
			t.Error("the next claim waits too")
		}

		flushedAt := clock.Boottime()
		lb1.flush(t)
		testutil.Eventually(t, "the machine has it again", func() bool { return lb1.has(t, ip) })
		lb1.wantHeldBy(t, p, ip)
		lb1.wantWaitSince(t, flushedAt)
	})
}

// TestStandbyWatchesItsInterface: the daemon asks for a hint at each tick, so a claim knows how long the interface has
// been usable without an address.
func TestStandbyWatchesItsInterface(t *testing.T) {
	testutil.VerySlow(t)
	lb1 := newSegment(t, "lb1")[0]
	p := newProvider(t, Options{})
	lb1.flush(t)
	_, err := p.Hint(t.Context())
	must(t, err)
	time.Sleep(flushWait)
	claim(t, p, ip4, 1)
	if len(lb1.listEntries(t)) == 0 {
		t.Error("the first claim waits")
	}
	loseCarrier := func() (returnedAt time.Duration) {
		must(t, lb1.cable(false))
		testutil.Eventually(t, "it is unusable", func() bool { return p.SelfTest(t.Context(), ip4) != nil })
		_, err := p.Hint(t.Context())
		must(t, err)
		returnedAt = clock.Boottime()
		must(t, lb1.cable(true))
		lb1.waitUsable(t)
		return returnedAt
	}

	loseCarrier()
	claim(t, p, ip4, 2)
	if p.hasOwnEntry(loopbackIndex, ip4) {
		t.Error("a claim has taken the address from the interface, whose routes would go with it")
	}

	must(t, p.Release(t.Context(), ip4))
	returnedAt := loseCarrier()
	claim(t, p, ip4, 3)
	lb1.wantWaitSince(t, returnedAt)
}

// TestLapsesIfTheInterfaceRefusesTheAddress: lo is no lasting place, because the kernel answers no neighbour
// solicitation for an address there.
func TestLapsesIfTheInterfaceRefusesTheAddress(t *testing.T) {
	testutil.Slow(t)
	newSegment(t, "lb1")
	p := newProvider(t, Options{})
	claim(t, p, ip6, 1)
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/"+ifname+"/disable_ipv6", []byte("1"), 0o644))
	testutil.Eventually(t, "it is given up", func() bool { return p.findKeeper(ip6) == nil })
}

// TestWaitBeginsAtOnce: the kernel answers no neighbour solicitation during the wait, so it must not begin late.
func TestWaitBeginsAtOnce(t *testing.T) {
	testutil.Slow(t)
	lb1 := newSegment(t, "lb1")[0]
	lb1.flush(t)
	p := newProvider(t, Options{})
	if p.links.main().flush.end == 0 {
		t.Error("the wait has not begun with the provider")
	}
	removedAt := clock.Boottime()
	k := &keeper{ip: ip6, link: p.links.main(), place: onInterface}
	k.chooseNextPlacement(lb1.link(t).Attrs().Index)
	if p.links.main().flush.end < removedAt+flushWait {
		t.Error("the wait has not begun with the renewal that missed the address")
	}
}

// TestAnnouncedAgainOnlyOnArrival: some switches shut a port at 15 ARP packets a second.
func TestAnnouncedAgainOnlyOnArrival(t *testing.T) {
	testutil.Slow(t)
	lb1 := newSegment(t, "lb1")[0]
	p := newProvider(t, Options{})
	wantRenewal := func(name string, from, to placement, wantRestart bool) {
		t.Helper()
		now := clock.Boottime()
		k := &keeper{
			ip: ip4, link: p.links.main(), renewing: &p.renewing, log: p.log, place: from,
			renewedAt: now + testutil.Patience, seriesStart: now, announced: len(firstAnnouncements),
		}
		k.renewAddress()
		if hasRestarted := k.announced == 1; k.place != to || hasRestarted != wantRestart {
			t.Errorf("%s: the placement is %d, and the announcements have begun again: %v", name, k.place, hasRestarted)
		}
	}
	wantRenewal("removed", onInterface, waitingOnLoopback, false)
	wantRenewal("the wait has ended", waitingOnLoopback, onInterface, true)
	wantRenewal("at rest", onInterface, onInterface, false)
	lb1.del(t, ip4)
	wantRenewal("keepalived has let go", sharedOnLoopback, onInterface, true)
	must(t, p.Release(t.Context(), ip4))
}

// TestClaimOnLoopbackIsAnnounced: the machine accepts the clients' packets during the wait.
func TestClaimOnLoopbackIsAnnounced(t *testing.T) {
	testutil.Slow(t)
	hosts := newSegment(t, "lb1", "lb2")
	heard := hosts[1].hear(t, ip4, hosts[0].mac)
	p := newProvider(t, Options{})
	hosts[0].flush(t)
	p.links.main().flush.end = clock.Boottime() + time.Hour
	claim(t, p, ip4, 1)
	testutil.Eventually(t, "it is announced", func() bool { return heard() > 0 })
}

// TestIPv6OffOnLoopback: an address that cannot wait on lo goes to the interface, in a claim and after a removal.
func TestIPv6OffOnLoopback(t *testing.T) {
	testutil.Slow(t)
	lb1 := newSegment(t, "lb1")[0]
	const setting = "/proc/sys/net/ipv6/conf/lo/disable_ipv6"
	must(t, os.WriteFile(setting, []byte("1"), 0o644))
	t.Cleanup(func() { must(t, os.WriteFile(setting, []byte("0"), 0o644)) })
	log, text := logged()
	p := newProvider(t, Options{Logger: log})
	lb1.flush(t)
	claim(t, p, ip6, 1)
	lb1.awaitOnInterface(t, ip6)

	lb1.configure(t)
	lb1.del(t, ip6)
	lb1.awaitOnInterface(t, ip6)
	testutil.Eventually(t, "the removal is logged", func() bool { return contains(text, "another program") })
}

// BenchmarkRenewals reports the share of a core that 20 floating IPs take on a machine with 2,000 other addresses.
func BenchmarkRenewals(b *testing.B) {
	if err := testutil.CheckPrivileges(testutil.MakeNetworks); err != nil {
		b.Skip(err)
	}
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	card := &netlink.Veth{LinkAttrs: linkAttrs(ifname), PeerName: "peer"}
	check(netlink.LinkAdd(card))
	b.Cleanup(func() { _ = netlink.LinkDel(card) })
	check(netlink.LinkSetUp(&netlink.Veth{LinkAttrs: linkAttrs("peer")}))
	check(netlink.LinkSetUp(card))
	for i := range 2000 {
		own := &net.IPNet{IP: net.IPv4(10, 0, byte(i>>8), byte(i)), Mask: net.CIDRMask(32, 32)}
		check(netlink.AddrAdd(card, &netlink.Addr{IPNet: own}))
	}
	p, err := New(Options{Interface: ifname})
	check(err)
	b.Cleanup(p.Close)
	for i := range byte(20) {
		_, err := p.Claim(b.Context(), netip.AddrFrom4([4]byte{192, 0, 2, 100 + i}), "", allowWrite)
		check(err)
	}
	readProcessorTime := func() time.Duration {
		var usage unix.Rusage
		check(unix.Getrusage(unix.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	before := readProcessorTime()
	for b.Loop() {
		time.Sleep(renewInterval)
	}
	b.ReportMetric(100*float64(readProcessorTime()-before)/float64(b.Elapsed()), "%core")
}
