//go:build machines

package systemd

import (
	"testing"
	"time"
)

// deafRouterRules drop gratuitous ARP, in which the sender asks for its own address, and unsolicited neighbour
// advertisements.
const deafRouterRules = `table arp deaf {
	chain input {
		type filter hook input priority 0;
		arp saddr ip ` + switchedIPv4 + ` arp daddr ip ` + switchedIPv4 + ` drop
	}
}
table ip6 deaf {
	chain input { type filter hook input priority 0; icmpv6 type nd-neighbor-advert ip6 daddr ff02::1 drop; }
}`

// TestHistoryRouterIgnoresAnnouncements has a router that trusts its entries for hours.
func TestHistoryRouterIgnoresAnnouncements(t *testing.T) {
	ips := []string{switchedIPv4, switchedIPv6}
	s := setUpSwitchedScene(t, ips...)
	s.runOnRouter("nft '" + deafRouterRules + `'; ip neighbour flush dev lan
		echo 14400000 | tee /proc/sys/net/ipv[46]/neigh/lan/base_reachable_time_ms`)
	for _, ip := range ips {
		s.wantServedWithin(waitLimit, ip)
	}
	for _, move := range []struct {
		command string
		to      *machine
	}{{"buoy transfer lb2", s.lb2}, {"buoy transfer lb1", s.lb1}, {"systemctl stop haproxy", s.lb2}} {
		s.lb1.run(move.command)
		for _, ip := range ips {
			move.to.awaitOutput("it has "+ip, "ip address show dev eth2", " "+ip+"/")
		}
		for _, ip := range ips {
			s.wantServedWithin(3*time.Second, ip)
		}
		s.awaitServedBy(move.to.name)
	}
}
