package layer2

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyManyAddressesShareALook(t *testing.T) {
	for addresses, want := range map[int]int{1: 200, 256: 4} {
		synctest.Test(t, func(t *testing.T) {
			l, looks := &link{ips: make([]netip.Addr, addresses)}, 0
			var recent recentLook[int]
			for range 200 {
				recent.get(l.maxLookAge(), func() int { looks++; return looks })
				time.Sleep(500 * time.Microsecond)
			}
			if looks != want {
				t.Errorf("%d addresses: %d looks in 100 ms, want %d", addresses, looks, want)
			}
		})
	}
}
