//go:build machines

package systemd

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file have an own network on which buoy must not disturb another machine or the router.

// wantNoClaimFor ends the test if a balancer has ip within the time d.
func (n *ownNetwork) wantNoClaimFor(d time.Duration, ip string) {
	n.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if slices.ContainsFunc(n.machines[:2], func(m *machine) bool { return m.carries(ip) }) {
			n.t.Fatalf("a balancer has taken %s", ip)
		}
	}
}

// giveAway lets the test host have ip, while the holder lb1 has lost the other members.
func (n *ownNetwork) giveAway(ip string) {
	n.t.Helper()
	lb1 := n.machines[0]
	n.cutFromMembers(lb1)
	testutil.Eventually(n.t, "lb1 drops the address", func() bool { return !lb1.carries(ip) })
	runOnHost(n.t, "ip", "address", "add", ip, "dev", "vpc")
	lb1.removeFirewallRules()
	lb1.awaitStatus("lb1 leads, and sees the other machine", func(v view.Status) bool {
		isElsewhere := func(a view.Address) bool { return a.IP.String() == ip && a.Instance != "" && a.Holder == "" }
		return v.Raft.State == "Leader" && slices.ContainsFunc(v.Addresses, isElsewhere)
	})
}

func TestHistoryAfterKeepalivedSecondAddressElsewhereDuringAPause(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20", "10.114.0.101/20")
	lb1 := n.machines[0]
	lb1.run("buoy pause")
	n.giveAway(n.ips[1])
	testutil.Eventually(t, "lb1 claims the first address again", func() bool { return lb1.carries(n.ips[0]) })
	n.wantNoClaimFor(10*time.Second, n.ips[1])
	lb1.runAndLog("buoy status")
}

func TestHistoryAfterKeepalivedOtherMachineRebootsWhileHAProxyIsStopped(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2, ip := n.machines[0], n.machines[1], n.ips[0]
	for _, m := range []*machine{lb2, lb1} {
		m.run("systemctl stop haproxy")
	}
	lb1.awaitStatusText("HAProxy")
	n.giveAway(ip)
	runOnHost(t, "ip", "address", "del", ip+"/32", "dev", "vpc")
	lb1.awaitStatus("the other machine is silent", func(v view.Status) bool { return v.Addresses[0].Instance == "" })
	n.wantNoClaimFor(5*time.Second, ip)
	lb1.runAndLog("buoy status")

	lb1.run("systemctl start haproxy")
	n.awaitCarriedOnlyBy(lb1)
}

// TestHistoryAfterKeepalivedAddressIsGivenBackDuringAPause: the holder can serve, so it does not wait for the other
// machine.
func TestHistoryAfterKeepalivedAddressIsGivenBackDuringAPause(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, ip := n.machines[0], n.ips[0]
	lb1.run("buoy pause")
	n.giveAway(ip)
	runOnHost(t, "ip", "address", "del", ip+"/32", "dev", "vpc")
	began := time.Now()
	n.awaitCarriedOnlyBy(lb1)
	t.Logf("lb1 has the address again after %v", time.Since(began))
}

// checkingRouter makes systemd-networkd check the address of eth2 before it uses it.
const checkingRouter = `[Match]
Name=eth2
[Address]
Address=10.114.0.254/20
DuplicateAddressDetection=ipv4
AddPrefixRoute=no
`

// TestHistoryAfterKeepalivedRouterChecksItsAddress lets a second card of the witness be the standby's router.
func TestHistoryAfterKeepalivedRouterChecksItsAddress(t *testing.T) {
	n := migrate(t, true, "10.114.0.100/20")
	lb2, lb3 := n.machines[1], n.machines[2]
	lb2.runIP("route add 10.115.0.0/24 via " + router)
	lb2.runIP("route replace default via 10.114.0.254")
	runOnHost(t, "ip", "link", "add", "router", "type", "veth", "peer", "name", "eth2", "netns", strconv.Itoa(lb3.systemd.PID()))
	runOnHost(t, "ip", "link", "set", "router", "master", "vpc", "up")
	lb3.writeFile("/etc/systemd/network/router.network", checkingRouter)
	// The machine has no udev, for which systemd-networkd waits unless /sys is read-only.
	lb3.run(`chmod 644 /etc/systemd/network/router.network; mount -o remount,bind,ro /sys
		systemctl set-environment SYSTEMD_LOG_LEVEL=debug; systemctl start systemd-networkd`)
	for range 4 { // Each start of the daemon tests the router, whose check takes 4 to 7 s.
		lb2.run("systemctl reset-failed buoy; systemctl restart buoy; sleep 0.5")
	}
	testutil.Eventually(t, "the router has its address", func() bool { return lb3.carries("10.114.0.254") })
	log := lb3.run("journalctl --unit systemd-networkd --grep IPv4ACD")
	if strings.Contains(log, "Conflict") {
		t.Fatalf("the router has found a conflict, and waits a minute after ten of them:\n%s", log)
	}
	// Otherwise the tests have come too late.
	lb2.awaitOutput("the router was silent", "journalctl --unit buoy", "the router 10.114.0.254 does not answer")
}

func TestHistoryAfterKeepalivedKeepingCannotWork(t *testing.T) {
	n := migrate(t, true, "10.114.0.100/20")
	lb2 := n.machines[1]
	const warning = "keep_without_majority is on, but cannot work"
	if strings.Contains(lb2.runAndLog("buoy doctor"), warning) {
		t.Error("doctor warns although the router answers")
	}

	const cause = "the router " + router + " does not answer probes on eth1"
	lb2.nft("add table netdev fault; add chain netdev fault out { type filter hook egress device eth1 priority 0; }; " +
		"add rule netdev fault out arp saddr ip 0.0.0.0 counter drop")
	lb2.run("systemctl restart buoy")
	lb2.awaitOutput("the log has the cause", "journalctl --unit buoy", "keep_without_majority cannot work")
	if text := lb2.runAndLog("buoy doctor"); !strings.Contains(text, warning+": "+cause) {
		t.Error("doctor does not name the cause")
	}
	if strings.Contains(lb2.runAndLog("sudo -u buoy buoy doctor"), warning) {
		t.Error("doctor warns although it may not send a probe")
	}
}

func TestHistoryAfterKeepalivedDoctorWithoutACarrier(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb2 := n.machines[1]
	runOnHost(t, "ip", "link", "set", lb2.name, "down")
	lb2.run("systemctl restart buoy") // Its self-test finds the fault too.
	text := lb2.runAndLog("sleep 2; buoy doctor")
	if strings.Contains(text, "can carry") || !strings.Contains(text, `"ip link show eth1"`) {
		t.Error("want a warning that names ip link")
	}
}
