package layer2

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/test/testutil"
)

// newProviderBesideKeepalived returns a provider on a machine whose keepalived runs, and has ip in its configuration.
func newProviderBesideKeepalived(t *testing.T, ip netip.Addr) *Provider {
	t.Helper()
	p := newProvider(t, Options{IPs: []netip.Addr{ip}})
	p.links.main().keepalivedManages = func(asked netip.Addr) bool { return asked == ip }
	return p
}

// hasOwnEntry reports whether buoy's entry for ip is on the interface with this index.
func (p *Provider) hasOwnEntry(index int, ip netip.Addr) bool {
	found, _ := p.links.main().findAddress(ip)
	return slices.ContainsFunc(found, func(f netlink.Addr) bool { return f.LinkIndex == index && !isForeign(f) })
}

// TestTakesOverFromKeepalived: the machine has the address at all times, and keepalived's entry is never changed.
func TestTakesOverFromKeepalived(t *testing.T) {
	testutil.Slow(t)
	families(t, func(t *testing.T, ip netip.Addr) {
		for name, bits := range map[string]int{"a prefix": ip.BitLen() - 8, "no prefix": ip.BitLen()} {
			t.Run(name, func(t *testing.T) {
				lb1 := newSegment(t, "lb1")[0]
				p, index := newProviderBesideKeepalived(t, ip), lb1.link(t).Attrs().Index
				entry, err := netlink.ParseAddr(netip.PrefixFrom(ip, bits).String())
				must(t, err)
				lb1.add(t, entry.String())

				ctx := t.Context()
				if h, err := p.Holder(assigner.WithRoutine(ctx), ip); err != nil || h.Instance != lb1.mac || !h.HeldByKeepalived {
					t.Errorf("a routine Holder = %+v, %v; want this machine, through keepalived", h, err)
				}
				if h, err := p.Holder(ctx, ip); err != nil || h.Instance != "" {
					t.Errorf("Holder before a claim = %+v, %v; want none", h, err)
				}
				if hint, err := p.Hint(ctx); err != nil || !slices.Equal(hint, []netip.Addr{ip}) {
					t.Errorf("Hint = %v, %v", hint, err)
				}

				claim(t, p, ip, 1)
				must(t, p.Release(ctx, ip))
				if p.hasOwnEntry(loopbackIndex, ip) || !p.links.main().hasForeignEntry(index, ip) {
					t.Error("want only keepalived's entry after a release")
				}

				events := lb1.watch(t)
				claim(t, p, ip, 2)
				testutil.Eventually(t, "three renewals", func() bool { return len(events()) > 3 })
				must(t, lb1.nl.AddrDel(lb1.link(t), entry))
				if !lb1.has(t, ip) {
					t.Error("the address has gone with keepalived's entry")
				}
				testutil.Eventually(t, "it is on the interface alone", func() bool { return p.hasOwnEntry(index, ip) && !p.hasOwnEntry(loopbackIndex, ip) })
			})
		}
	})
}

// TestEntryThatIsReplacedAfterTheClaimIsNotShared: otherwise it would stay on this machine after a failover.
func TestEntryThatIsReplacedAfterTheClaimIsNotShared(t *testing.T) {
	testutil.Slow(t)
	families(t, func(t *testing.T, ip netip.Addr) {
		lb1 := newSegment(t, "lb1")[0]
		p := newProviderBesideKeepalived(t, ip)
		claim(t, p, ip, 1)
		lb1.add(t, netip.PrefixFrom(ip, ip.BitLen()).String())
		testutil.Eventually(t, "it expires again", func() bool { return p.hasOwnEntry(lb1.link(t).Attrs().Index, ip) })
		must(t, p.Release(t.Context(), ip))
		if lb1.has(t, ip) {
			t.Error("it is still here")
		}
	})
}

func TestVacantOnlyIfNobodyElseIsToAddIt(t *testing.T) {
	testutil.Slow(t)
	hosts := newSegment(t, "lb1", "lb2")
	p := newProvider(t, Options{})
	want := func(when string, isVacant bool) {
		t.Helper()
		if h, err := p.Holder(assigner.WithRoutine(t.Context()), ip4); err != nil || h.Vacant != isVacant {
			t.Errorf("%s: Holder = %+v, %v", when, h, err)
		}
	}
	want("on no machine", true)
	for _, h := range hosts {
		h.add(t, "192.0.2.10/24")
		want("by hand on "+h.name, false)
		h.del(t, ip4)
	}
	p.links.main().keepalivedMayAdd = func(netip.Addr) bool { return true }
	want("keepalived is enabled", false)
}
