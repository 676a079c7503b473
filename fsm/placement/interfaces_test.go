package placement

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

func TestStandbyHasANetworkWhileOneFamilyWorks(t *testing.T) {
	outside4, unwatched := netip.MustParseAddr("198.51.100.100"), netip.MustParseAddr("198.51.100.101")
	outside6, inside := netip.MustParseAddr("2001:db8::100"), netip.MustParseAddr("10.115.0.100")
	interfaces := &fsm.Interfaces{Main: "eth0", Others: map[netip.Addr]string{inside: "eth2"}}
	standby := Candidate{Member: fsm.Member{ID: "lb2"}, Report: &fsm.Report{Interfaces: interfaces}}
	for _, test := range []struct {
		cutOff []netip.Addr
		want   bool
	}{
		{[]netip.Addr{inside, outside6}, false},
		{[]netip.Addr{inside, outside4}, false},
		{[]netip.Addr{outside4, outside6}, false},
		{[]netip.Addr{inside, outside4, outside6}, true},
	} {
		var view View
		for _, ip := range []netip.Addr{outside4, outside6, inside, unwatched} {
			standings := map[string]Standing{"lb2": {ByKernel: slices.Contains(test.cutOff, ip)}}
			view.Addresses = append(view.Addresses, Address{IP: ip, Reach: Reach{Standings: standings}})
		}
		if got := newPlacer(view, time.Time{}).hasNoNetwork(view.Addresses[0], standby); got != test.want {
			t.Errorf("with %v cut off, hasNoNetwork is %v", test.cutOff, got)
		}
	}
}
