package layer2

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/test/testutil"
)

// claimMany claims n addresses that follow first, and returns them.
func claimMany(t *testing.T, p *Provider, first netip.Addr, n int) (ips []netip.Addr) {
	t.Helper()
	for ip := first.Next(); len(ips) < n; ip = ip.Next() {
		claim(t, p, ip, 1)
		ips = append(ips, ip)
	}
	return ips
}

// TestWaitingCallersShareAList: after a move, all verifications need the list at once.
func TestWaitingCallersShareAList(t *testing.T) {
	const callers = 100
	newSegment(t, "lb1")
	link := newProvider(t, Options{}).links.main()
	before := link.listed.begun.Load()
	var started, ended sync.WaitGroup
	started.Add(callers)
	link.listed.mu.Lock() // as if a list were under way
	for range callers {
		ended.Go(func() {
			started.Done()
			if _, err := link.listAddresses(); err != nil {
				t.Error(err)
			}
		})
	}
	started.Wait()
	link.listed.mu.Unlock()
	ended.Wait()
	if lists := link.listed.begun.Load() - before; lists >= callers {
		t.Errorf("%d callers have caused %d lists", callers, lists)
	}
}

// TestFiguresOfAFlushWithManyAddresses: if each keeper listed all addresses, the renewals would come too late.
func TestFiguresOfAFlushWithManyAddresses(t *testing.T) {
	testutil.Measurement(t)
	for _, first := range []string{"192.0.2.100", "2001:db8::100"} {
		t.Run(first, func(t *testing.T) {
			lb1 := newSegment(t, "lb1")[0]
			other := &netlink.Veth{LinkAttrs: linkAttrs("other"), PeerName: "peer"}
			must(t, netlink.LinkAdd(other))
			t.Cleanup(func() { _ = netlink.LinkDel(other) })
			for i := range 2000 {
				own := &net.IPNet{IP: net.IPv4(10, 0, byte(i>>8), byte(i)), Mask: net.CIDRMask(32, 32)}
				must(t, netlink.AddrAdd(other, &netlink.Addr{IPNet: own}))
			}
			p := newProvider(t, Options{IPs: listFollowing(first)[:100]})
			ips := claimMany(t, p, netip.MustParseAddr(first), 100)
			wantAllBack := func(when string) {
				t.Helper()
				testutil.Eventually(t, when+", each address is on the interface", func() bool {
					for _, ip := range ips {
						if p.findKeeper(ip) == nil {
							t.Fatalf("%s, %s is given up", when, ip)
						}
					}
					list := lb1.listEntries(t)
					return len(slices.DeleteFunc(list, isForeign)) == len(ips)
				})
			}
			lb1.down(t)
			time.Sleep(3 * lifetime)
			lb1.up(t)
			wantAllBack("after the interface was down")
			lb1.flush(t)
			wantAllBack("after a flush")
		})
	}
}

// TestRenewalsListNoAddresses: an interface may stay down for long, and a machine may have thousands of addresses.
func TestRenewalsListNoAddresses(t *testing.T) {
	testutil.Slow(t)
	lb1 := newSegment(t, "lb1")[0]
	p := newProvider(t, Options{})
	claim(t, p, ip4, 1)
	before := p.links.main().listed.begun.Load()
	lb1.awaitRenewals(t, ip4, 1, 0)
	lb1.down(t)
	lb1.awaitRenewals(t, ip4, 2, 0)
	if lists := p.links.main().listed.begun.Load() - before; lists > 0 {
		t.Errorf("the addresses were listed %d times", lists)
	}
}

// TestRemovalIsNoticed: a renewal trusts its last look until the kernel sends notice of a removal. The socket has no
// room for the notices of many other addresses.
func TestRemovalIsNoticed(t *testing.T) {
	testutil.Slow(t)
	for _, others := range []int{0, 1000} {
		t.Run(strconv.Itoa(others), func(t *testing.T) {
			families(t, func(t *testing.T, ip netip.Addr) {
				lb1 := newSegment(t, "lb1")[0]
				index, temporary := lb1.link(t).Attrs().Index, newProvider(t, Options{}).links.main().temporary
				must(t, temporary.Put(index, ip, time.Hour))
				testutil.Eventually(t, "it is found", func() bool { return temporary.IsOn(index, ip) })
				if temporary.IsOn(loopbackIndex, ip) {
					t.Error("it is found on lo too")
				}
				for range others {
					must(t, temporary.Put(index, ip4.Next(), time.Hour))
					lb1.del(t, ip4.Next())
				}
				lb1.del(t, ip)
				if temporary.IsOn(index, ip) {
					t.Error("it is found after its removal")
				}
			})
		})
	}
}
