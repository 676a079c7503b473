package layer2

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/test/testutil"
)

// memberOptions returns the options of a member whose floating IP is ip.
func memberOptions(ip netip.Addr) Options {
	return Options{Interface: ifname, IPs: []netip.Addr{ip}, IsMember: func() bool { return true }}
}

// withPrefixes runs a test for each way in which an operator may type each floating IP.
func withPrefixes(t *testing.T, test func(t *testing.T, ip netip.Addr, prefix string)) {
	for ip, lengths := range map[netip.Addr][]int{ip4: {32, 24}, ip6: {128, 64}} {
		for _, bits := range lengths {
			prefix := netip.PrefixFrom(ip, bits).String()
			t.Run(prefix, func(t *testing.T) { test(t, ip, prefix) })
		}
	}
}

// wantHint fails the test unless Hint and ListManual say this about ip.
func wantHint(t *testing.T, p *Provider, ip netip.Addr, isHeld, isManual bool) {
	t.Helper()
	held, err := p.Hint(t.Context())
	must(t, err)
	if manual := p.ListManual(); slices.Contains(held, ip) != isHeld || slices.Contains(manual, ip) != isManual {
		t.Errorf("held: %v, by hand: %v; want %v and %v", held, manual, isHeld, isManual)
	}
}

func TestClaimTakesAManualAddressOver(t *testing.T) {
	testutil.Slow(t)
	withPrefixes(t, func(t *testing.T, ip netip.Addr, prefix string) {
		lb1 := newSegment(t, "lb1")[0]
		lb1.add(t, prefix)
		p := newProvider(t, memberOptions(ip))
		must(t, p.SelfTest(t.Context(), ip))
		must(t, p.Release(t.Context(), ip))
		wantHint(t, p, ip, false, true)
		for isRoutine, want := range map[bool]assigner.Holding{true: {Instance: lb1.mac}, false: {}} {
			ctx := t.Context()
			if isRoutine {
				ctx = assigner.WithRoutine(ctx)
			}
			if holding, err := p.Holder(ctx, ip); err != nil || holding != want {
				t.Errorf("routine %v: %+v, %v; want %+v", isRoutine, holding, err, want)
			}
		}

		claim(t, p, ip, 1)
		must(t, p.RemoveManual(ip))
		wantHint(t, p, ip, true, false)
		must(t, p.Release(t.Context(), ip))
		if lb1.has(t, ip) {
			t.Error("the address has outlived the claim")
		}
	})
}

func TestManualAddressIsRemoved(t *testing.T) {
	testutil.Slow(t)
	withPrefixes(t, func(t *testing.T, ip netip.Addr, prefix string) {
		lb1 := newSegment(t, "lb1")[0]
		p := newProvider(t, memberOptions(ip))
		if addable := p.FindAddable(); !maps.Equal(addable, map[netip.Addr]string{ip: ifname}) {
			t.Errorf("addable: %v", addable)
		}
		lb1.add(t, prefix)
		must(t, p.RemoveManual(ip))
		if lb1.has(t, ip) || !lb1.has(t, ownAddressBeside(ip)) {
			t.Error("want only the floating IP removed")
		}
	})
}

// ownAddressBeside returns the first host's own address of the family of ip.
func ownAddressBeside(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return netip.MustParseAddr("192.0.2.11")
	}
	return netip.MustParseAddr("2001:db8::11")
}

func TestOtherEntriesAreNotManual(t *testing.T) {
	testutil.Slow(t)
	hostPrefix := func(ip netip.Addr) string { return netip.PrefixFrom(ip, ip.BitLen()).String() }
	cases := map[string]func(t *testing.T, lb1 *host, p *Provider, ip netip.Addr){
		"the machine is not a member": func(t *testing.T, lb1 *host, p *Provider, ip netip.Addr) {
			p.links.main().isMember = func() bool { return false }
			lb1.add(t, hostPrefix(ip))
		},
		"keepalived may manage it": func(t *testing.T, lb1 *host, p *Provider, ip netip.Addr) {
			p.links.main().dropKeepalivedIPs = func([]netip.Addr) []netip.Addr { return nil }
			lb1.add(t, hostPrefix(ip))
		},
		"it is the only address": func(t *testing.T, lb1 *host, p *Provider, ip netip.Addr) {
			lb1.del(t, ownAddressBeside(ip))
			if addable := p.FindAddable(); len(addable) > 0 {
				t.Errorf("addable: %v", addable)
			}
			lb1.add(t, hostPrefix(ip))
		},
		"it is the first address": func(t *testing.T, lb1 *host, _ *Provider, ip netip.Addr) {
			lb1.del(t, ownAddressBeside(ip))
			lb1.add(t, hostPrefix(ip))
			lb1.add(t, hostPrefix(ownAddressBeside(ip)))
		},
	}
	for name, prepare := range cases {
		t.Run(name, func(t *testing.T) {
			families(t, func(t *testing.T, ip netip.Addr) {
				lb1 := newSegment(t, "lb1")[0]
				p := newProvider(t, memberOptions(ip))
				prepare(t, lb1, p, ip)
				wantLeftAlone(t, lb1, p, ip)
			})
		})
	}
	t.Run("an own address is its secondary", func(t *testing.T) {
		lb1 := newSegment(t, "lb1")[0]
		ip := netip.MustParseAddr("198.51.100.10")
		p := newProvider(t, memberOptions(ip))
		lb1.add(t, "198.51.100.10/24")
		lb1.add(t, "198.51.100.11/24")
		wantLeftAlone(t, lb1, p, ip)
	})
}

// wantLeftAlone wants p to refuse ip, and not to remove it.
func wantLeftAlone(t *testing.T, lb1 *host, p *Provider, ip netip.Addr) {
	t.Helper()
	wantHint(t, p, ip, false, false)
	wantOwn(t, "SelfTest", p.SelfTest(t.Context(), ip))
	_, err := p.Claim(t.Context(), ip, "", allowWrite)
	wantOwn(t, "Claim", err)
	must(t, p.RemoveManual(ip))
	if !lb1.has(t, ip) {
		t.Error("the address is gone")
	}
}

func TestAnnounceBeginsANewSeries(t *testing.T) {
	testutil.Slow(t)
	hosts := newSegment(t, "lb1", "lb2")
	heard := hosts[1].hear(t, ip4, hosts[0].mac)
	p := newProvider(t, Options{})
	claim(t, p, ip4, 1)
	// Without Announce, that many would take longer than the test waits.
	want := 4 * len(firstAnnouncements) * len(buildAnnouncements(ourMAC, ip4))
	testutil.Eventually(t, "further announcements", func() bool {
		p.Announce(ip4)
		return heard() >= want
	})
}
