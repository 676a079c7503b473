//go:build machines

package systemd

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file migrate from a keepalived that puts the address on an interface.

// The longest times without an answer that docs/from-keepalived.md may cause.
const (
	maxGapForward = 300 * time.Millisecond
	maxGapBack    = time.Second
)

func TestMigrationOnOwnNetworkWithAPrefix(t *testing.T) {
	prepareOwnNetwork(t, "10.114.0.100/24").playMigration()
}

func TestMigrationOnOwnNetworkWithoutAPrefix(t *testing.T) {
	prepareOwnNetwork(t, "10.114.0.100").playMigration()
}

func TestMigrationOnOwnNetworkWithKeeping(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20", "fd00::100/64")
	n.keeps = true
	n.playMigration()
}

func TestMigrationOnOwnNetworkWithIPv6(t *testing.T) {
	prepareOwnNetwork(t, "10.114.0.100/20", "fd00::100/64").playMigration()
}

// playMigration goes forward, back and forward again. Then it reboots the standby, and kills HAProxy on the holder.
func (n *ownNetwork) playMigration() {
	lb1, lb2 := n.machines[0], n.machines[1]
	n.wantNoFailure("the setup", func() { n.setUp() })
	n.wantNoFailure("the hand-over", n.handOver)
	n.wantGapBelow(maxGapBack, "the way back", n.goBack)
	n.wantNoFailure("the second hand-over", n.handOver)
	if history := lb1.run("buoy history"); strings.Count(history, "handed the address over") < 2 || strings.Contains(history, "moved away") {
		n.t.Errorf("want two hand-overs, and no drift:\n%s", history)
	}
	n.wantGapBelow(maxGapForward, "the rehearsal", func() { n.walk("3. ", (*machine).runs) })
	n.wantNoFailure("the standby's reboot", func() {
		lb2.endWith("systemctl reboot")
		lb2.boot()
		n.configureNetwork(lb2)
		lb2.awaitBoot()
		n.awaitOnlyHolder(lb1)
	})
	n.wantNoFailure("the removal", func() { n.walk("4. ", (*machine).runs) })
	n.wantGapBelow(2*time.Second, "the failover", func() {
		lb1.killHAProxyForGood()
		n.awaitCarriedOnlyBy(lb2)
	})
}

// TestMigrationOnOwnNetworkWithALeftover ends keepalived so that it leaves its addresses behind, as it does with
// --dont-release-vrrp.
func TestMigrationOnOwnNetworkWithALeftover(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20", "fd00::100/64")
	lb1, lb2 := n.machines[0], n.machines[1]
	n.setUp()
	n.wantNoFailure("the hand-over", func() {
		lb2.run("systemctl disable --now keepalived")
		lb1.run("buoy resume")
		lb1.awaitOutput("buoy has claimed the address", "buoy history", "handed the address over")
		lb1.run("systemctl kill --signal KILL keepalived; systemctl disable --now keepalived")
		const count = "echo left: $(ip -oneline address show | grep -E '(0.100|::100)/' | grep -c 'valid_lft forever')"
		lb1.awaitOutput("buoy has taken both addresses over", count, "left: 0")
	})
	lb1.killHAProxyForGood()
	n.awaitCarriedOnlyBy(lb2)
}

// TestMigrationOnOwnNetworkWhileKeepalivedMoves lets keepalived fail over and back while buoy watches, and hands over on the backup.
func TestMigrationOnOwnNetworkWhileKeepalivedMoves(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20")
	lb1, lb2 := n.machines[0], n.machines[1]
	n.setUp()
	for range 2 {
		lb1.run("systemctl stop keepalived")
		n.awaitWatched(lb2)
		lb1.run("systemctl start keepalived")
		n.awaitCarriedOnlyBy(lb1)
		began := time.Now()
		n.awaitWatched(lb1)
		t.Logf("buoy has noticed the failback after %v", time.Since(began))
	}
	lb1.run("systemctl disable --now keepalived")
	n.awaitWatched(lb2)
	n.wantGapBelow(maxGapForward, "the hand-over", func() {
		lb2.runs("buoy resume && systemctl disable --now keepalived")
		n.awaitOnlyHolder(lb1) // buoy prefers it
	})
}

// TestMigrationOnOwnNetworkWithAForgottenKeepalived has a configuration that the daemon can read, and one that it cannot.
func TestMigrationOnOwnNetworkWithAForgottenKeepalived(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100")
	lb1, lb2 := n.machines[0], n.machines[1]
	lb1.run("chmod 644 /etc/keepalived/keepalived.conf")
	n.setUp()
	lb2.run("systemctl stop keepalived")                 // It is still enabled.
	lb1.run("systemctl disable keepalived; buoy resume") // It still runs.
	for _, m := range []*machine{lb2, lb1} {
		m.applyRemedy(n.machines[2].awaitFindingCode(view.HealthWarning, view.Keepalived, m))
	}
	n.awaitOnlyHolder(lb1)

	for _, m := range []*machine{lb1, lb2} {
		m.run("sed -i s/10.114.0.100/10.114.0.101/ /etc/keepalived/keepalived.conf; systemctl enable --now keepalived")
	}
	lb1.wantNoFindingFor(30*time.Second, view.Keepalived)
	// An address that somebody adds by hand does not count as keepalived's.
	lb1.run("ip address replace 10.114.0.100/32 dev eth1; sleep 1")
	lb1.killHAProxyForGood()
	n.awaitCarriedOnlyBy(lb2)
}

// TestMigrationOnOwnNetworkLosesNothingSilently has an address in a subnet of its own, and a route.
func TestMigrationOnOwnNetworkLosesNothingSilently(t *testing.T) {
	n := prepareOwnNetwork(t, "192.168.7.100/24")
	lb1, lb2 := n.machines[0], n.machines[1]
	runOnHost(t, "ip", "address", "add", "192.168.7.1/24", "dev", "vpc")
	for _, m := range []*machine{lb1, lb2} {
		m.run(`ip route del default; ip route add 10.115.0.0/24 via ` + router + `
			sed -i 's|^    track_script|    virtual_routes {\n        172.16.0.0/16 dev eth1\n    }\n&|' /etc/keepalived/keepalived.conf`)
	}
	lb2.run("apt install ./buoy_*.deb")
	lb2.wantFailure("buoy setup --yes", "is not on eth1", "master first")

	for i, shown := range n.setUp()[:2] {
		text := strings.Join(strings.Fields(shown), " ")
		route := regexp.MustCompile(`(?m)^    sudo ip route add .*`).FindString(shown)
		if route == "" || !strings.Contains(text, "virtual_routes") {
			t.Fatalf("want the route and virtual_routes in:\n%s", shown)
		}
		n.machines[i].run(route)
		if config := n.machines[i].run("cat /etc/buoy/buoy.yaml"); strings.Contains(config, "weight") {
			t.Errorf("the check has kept its weight:\n%s", config)
		}
	}
	n.wantNoFailure("the hand-over", n.handOver)
	n.wantGapBelow(maxGapForward, "the rehearsal", func() { n.walk("3. ", (*machine).runs) })
}

// TestMigrationOnOwnNetworkWithAVirtualMAC: setup refuses, and neither it nor the doctor advises deleting the site's address.
func TestMigrationOnOwnNetworkWithAVirtualMAC(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20")
	lb1 := n.machines[0]
	n.machines[1].run("systemctl stop keepalived")
	// This is how use_vmac leaves the address. The option itself needs sysctls that these machines cannot set.
	lb1.run(`kill -STOP $(pidof keepalived); ip address del 10.114.0.100/20 dev eth1
		ip link add vrrp.51 type bridge; ip address add 10.114.0.100/20 dev vrrp.51; apt install ./buoy_*.deb`)
	lb1.wantFailure("buoy setup --yes", "use_vmac", "from-keepalived.md#by-hand", "nothing was changed")
	lb1.run("buoy convert /etc/keepalived/keepalived.conf >/etc/buoy/buoy.yaml")
	if shown := lb1.runIgnoringStatus("buoy doctor"); strings.Contains(shown, "ip address del") || !strings.Contains(shown, "from-keepalived.md#by-hand") {
		t.Errorf("the doctor says:\n%s", shown)
	}
}

// TestMigrationOnOwnNetworkWithAConvertedFile: beside a running keepalived, only a paused cluster can be formed.
func TestMigrationOnOwnNetworkWithAConvertedFile(t *testing.T) {
	lb1 := prepareOwnNetwork(t, "10.114.0.100/20").machines[0]
	lb1.run(`apt install ./buoy_*.deb; chmod 644 /etc/keepalived/keepalived.conf
		buoy convert /etc/keepalived/keepalived.conf >/etc/buoy/buoy.yaml; buoy keygen | install -m 600 -o buoy /dev/stdin /etc/buoy/secret`)
	lb1.wantFailure("buoy setup --yes", "keepalived runs here", "buoy init --paused")
	lb1.run("buoy init --paused")
	lb1.awaitOutput("buoy watches", "buoy status", "buoy only watches")
}

// TestMigrationOnOwnNetworkWithAClosedDirectory: the daemon can read keepalived.conf, but not what it includes.
func TestMigrationOnOwnNetworkWithAClosedDirectory(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20")
	n.machines[0].run(`cd /etc/keepalived; mkdir -m 750 conf.d; mv keepalived.conf conf.d/web.conf
		echo 'include /etc/keepalived/conf.d/*.conf' >keepalived.conf; chmod 644 keepalived.conf`)
	n.setUp()
	n.wantNoFailure("the hand-over", n.handOver)
}

// TestMigrationOnOwnNetworkWithBootstrapExpect deploys buoy by files. The cluster forms as soon as keepalived has stopped.
func TestMigrationOnOwnNetworkWithBootstrapExpect(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100/20")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	runOnAll(n.machines, "apt install ./buoy_*.deb")
	secret := lb1.run("buoy keygen")
	runOnAll(n.machines[:2], `chmod 644 /etc/keepalived/keepalived.conf
		install -D -t /etc/systemd/system/buoy.service.d /usr/share/doc/buoy/examples/buoy.service.d/layer2.conf; systemctl daemon-reload`)
	for _, m := range n.machines {
		own := "node: {listen: " + m.address + "}\nfloating_ips: [10.114.0.100]\nprovider:\n  layer2: {interface: eth1}\n"
		if m == lb3 {
			own = "node: {listen: " + m.address + ", role: witness}\n"
		}
		m.writeFile("/etc/buoy/buoy.yaml", "cluster: web\nbootstrap_expect: 3\npeers: [10.114.0.2, 10.114.0.3, 10.115.0.4]\n"+own)
		m.writeFile("/root/secret", secret)
		m.run("install -m 600 -o buoy secret /etc/buoy/; chmod 644 /etc/buoy/buoy.yaml; systemctl enable --now buoy")
	}
	lb1.awaitOutput("it waits", "buoy status | tr -s '\n ' ' '", "keepalived runs here")
	n.wantGapBelow(10*time.Second, "the switch", func() {
		lb2.run("systemctl disable --now keepalived")
		lb1.run("systemctl disable --now keepalived")
	})
}

// TestMigrationInACloudDoesNotGuessLayer2 has a script whose text does not show that it moves the cloud's address.
func TestMigrationInACloudDoesNotGuessLayer2(t *testing.T) {
	g, _ := prepareMigration(t, strings.Replace(keepalivedConf, "    track_script", "    virtual_ipaddress { 10.114.0.100/20 }\n    track_script", 1))
	lb1 := g.machines[0]
	lb1.run("sed -i 's|notify_master.*|notify_master /usr/local/bin/take-over|' /etc/keepalived/keepalived.conf; apt install ./buoy_*.deb")
	lb1.wantFailure("buoy setup --yes", "--layer2", "nothing was changed")
}
