package layer2

import (
	"net/netip"
	"os"
	"sync"
	"testing"

	"github.com/buoy-lb/buoy/internal/limits"
)

// listFollowing returns the most floating IPs that a cluster may have, beginning after first.
func listFollowing(first string) (ips []netip.Addr) {
	for ip := netip.MustParseAddr(first).Next(); len(ips) < limits.MaxFloatingIPs; ip = ip.Next() {
		ips = append(ips, ip)
	}
	return ips
}

// TestProbesAtOnceGetTheirOwnAnswers: another machine has every second address.
func TestProbesAtOnceGetTheirOwnAnswers(t *testing.T) {
	for _, first := range []string{"198.18.0.0", "2001:db8::1000"} {
		t.Run(first, func(t *testing.T) {
			lb2, ips := newSegment(t, "lb1", "lb2")[1], listFollowing(first)
			for i := 0; i < len(ips); i += 2 {
				lb2.add(t, netip.PrefixFrom(ips[i], ips[i].BitLen()).String())
			}
			p := newProvider(t, Options{IPs: ips})
			var all sync.WaitGroup
			for i, ip := range ips {
				all.Go(func() {
					want := []string{lb2.mac, ""}[i%2]
					if holding, err := p.Holder(t.Context(), ip); err != nil || holding.Instance != want {
						t.Errorf("%s is at %q, error %v; want %q", ip, holding.Instance, err, want)
					}
				})
			}
			all.Wait()
			if len(p.links.main().answers.open) > 0 {
				t.Error("a socket is still open")
			}
		})
	}
}

func TestProbesShareASocket(t *testing.T) {
	lb1 := newSegment(t, "lb1")[0]
	var listeners answerListeners
	before, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	for _, ip := range listFollowing("198.18.0.0") {
		_, stop, err := listeners.expect(lb1.link(t).Attrs().Index, nil, ip)
		must(t, err)
		defer stop()
	}
	if after, _ := os.ReadDir("/proc/self/fd"); len(after) > len(before)+1 {
		t.Errorf("%d files have been opened", len(after)-len(before))
	}
}

// TestReleaseSeesTheClaimJustBefore: the shared list of addresses is older than that claim.
func TestReleaseSeesTheClaimJustBefore(t *testing.T) {
	lb1, ips := newSegment(t, "lb1")[0], listFollowing("198.18.0.0")
	p := newProvider(t, Options{IPs: ips})
	for _, ip := range ips[:10] {
		claim(t, p, ip, 1)
		must(t, p.Release(t.Context(), ip))
		if lb1.has(t, ip) {
			t.Errorf("%s is still there", ip)
		}
	}
}
