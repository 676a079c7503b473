//go:build machines

package systemd

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file give each balancer a second card, eth2, for a floating IP in a network of its own. Clients come from beyond the
// router there.

const (
	outerIP     = "192.168.7.100"
	outerRouter = "192.168.7.1"
	farClient   = "198.18.0.9"
)

// prepareOuterNetwork lets keepalived have outerIP on eth2, which has no other address.
func prepareOuterNetwork(t *testing.T) *ownNetwork {
	t.Helper()
	n := prepareOwnNetwork(t, outerIP+"/24")
	runOnHost(t, "sh", "-ec", "ip link add outer type bridge; ip link set outer up; ip address add "+outerRouter+"/24 dev outer\n"+
		"ip address add "+farClient+"/32 dev lo; ip route add "+outerIP+" dev outer src "+farClient+"\n"+
		"echo 2 >/proc/sys/net/ipv4/conf/outer/arp_announce")
	runOnHost(t, "nft", "add table ip inner; add chain ip inner input { type filter hook input priority 0; }; "+
		"add rule ip inner input iifname vpc ip saddr "+outerIP+" drop")
	for _, m := range n.machines[:2] {
		runOnHost(t, "ip", "link", "add", m.name+"b", "type", "veth", "peer", "name", "eth2", "netns", strconv.Itoa(m.systemd.PID()))
		runOnHost(t, "ip", "link", "set", m.name+"b", "master", "outer", "up")
		m.runIP("link set eth2 up")
		m.run("echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter; systemctl stop keepalived\n" +
			"sed -i 's|" + outerIP + "/24|& dev eth2|' /etc/keepalived/keepalived.conf")
	}
	n.card = "eth2"
	for _, m := range n.machines[:2] {
		m.run("systemctl start keepalived")
		n.awaitCarriedOnlyBy(n.machines[0])
	}
	return n
}

func TestHistoryAfterKeepalivedLostRoutes(t *testing.T) {
	const rule = "from " + outerIP + " table 100"
	n := prepareOuterNetwork(t)
	lb1, lb2 := n.machines[0], n.machines[1]
	lb1.run("apt install ./buoy_*.deb")
	refusal := lb1.wantFailure("buoy setup --yes", "eth2 has no IPv4 address of its own", "nothing was changed")
	remedy := regexp.MustCompile(`sudo ip address add [^"\n]*`).FindString(refusal)
	for i, m := range n.machines[:2] {
		m.run(strings.Replace(remedy, "7.2/", "7."+strconv.Itoa(2+i)+"/", 1))
		m.run("ip route add 192.168.7.0/24 dev eth2 metric 2048; ip route add default via " + outerRouter + " table 100; ip rule add " + rule)
	}
	n.setUp()
	n.wantNoFailure("the hand-over", n.handOver)
	n.wantGapBelow(time.Second, "a restart", func() {
		lb1.run("systemctl restart buoy")
		n.awaitOnlyHolder(lb1)
	})
	n.wantNoFailure("at rest", func() { lb1.wantNoFindingFor(20*time.Second, view.ClientsCutOff, view.PubliclyUnreachable) })

	n.wantGapBelow(8*time.Second, "the lost rule", func() {
		time.Sleep(5 * time.Second) // The holder sees a steady flow of clients.
		lb1.run("ip rule del " + rule)
		n.awaitCarriedOnlyBy(lb2)
	})
	n.wantGapBelow(8*time.Second, "the address returns to the holder without the rule", func() {
		testutil.Eventually(t, "the failback", func() bool { return lb1.carries(outerIP) })
		n.awaitCarriedOnlyBy(lb2)
		lb2.runAndLog("buoy status; buoy history")
	})
	lb1.run("ip rule add " + rule)
	n.wantGapBelow(time.Second, "the rule is back", func() {
		lb1.run("buoy transfer lb1")
		lb1.wantNoFindingFor(15*time.Second, view.ClientsCutOff)
		n.awaitCarriedOnlyBy(lb1)
	})

	lb2.run("ip -4 address flush dev eth2")
	if text := lb2.runAndLog("buoy setup --yes && echo succeeded"); !strings.Contains(text, "no IPv4 address of its own") || !strings.HasSuffix(text, "succeeded") {
		t.Error("want setup on a member only to say so")
	}
}
