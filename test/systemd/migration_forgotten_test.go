//go:build machines

package systemd

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// masterScript takes the address as in DigitalOcean's tutorial, whose keepalived.conf does not name it.
const masterScript = `#!/bin/bash
IP='203.0.113.10'
ID=$(cat /etc/keepalived/droplet)
/usr/local/bin/assign-ip $IP $ID
`

// TestMigrationWithAForgottenKeepalived has a configuration that the daemon can read, and one that it cannot.
func TestMigrationWithAForgottenKeepalived(t *testing.T) {
	g, _ := prepareMigration(t, keepalivedConf)
	lb1, lb2, lb3 := g.machines[0], g.machines[1], g.machines[2]
	tutorial, err := os.ReadFile("cmd/buoy/config/keepalived/testdata/digitalocean.conf")
	lb1.must(err)
	for i, m := range []*machine{lb1, lb2} {
		conf := string(tutorial)
		if m == lb2 {
			conf = strings.NewReplacer("MASTER", "BACKUP", "200", "100", "ip 10.114.0.2", "ip 10.114.0.3", " 10.114.0.3", " 10.114.0.2").Replace(conf)
		}
		m.writeFile("/etc/keepalived/keepalived.conf", conf)
		m.writeFile("/etc/keepalived/master.sh", masterScript)
		m.writeFile("/etc/keepalived/droplet", []string{"101", "102"}[i])
		m.run("cd /etc/keepalived; chmod 755 master.sh; chmod " + []string{"644", "600"}[i] + " keepalived.conf; systemctl reload keepalived")
	}
	g.setUp()
	lb2.run("systemctl stop keepalived") // It is still enabled.
	lb1.run("systemctl stop keepalived; buoy resume")
	for _, m := range []*machine{lb1, lb2} {
		m.applyRemedy(lb3.awaitFindingCode(view.HealthWarning, view.Keepalived, m))
	}
	lb1.awaitStatus("no warning is left", hasNoFinding)

	// keepalived gets another job, and its former file stays.
	lb1.writeFile("/etc/keepalived/inner.conf", "vrrp_instance DB {\ninterface eth1\nvirtual_router_id 9\nvirtual_ipaddress {\n10.114.0.99\n}\n}\n")
	lb1.run(`chmod 644 /etc/keepalived/inner.conf; echo 'DAEMON_ARGS="-f /etc/keepalived/inner.conf"' >/etc/default/keepalived
		chmod 644 /etc/default/keepalived; systemctl enable --now keepalived`)
	lb1.wantNoFindingFor(30*time.Second, view.Keepalived)
}

// TestMigrationFindsAnyKeepalived runs Debian's program under the names and paths of the snap and of a build from source.
func TestMigrationFindsAnyKeepalived(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100")
	lb1 := n.machines[0]
	lb1.run("apt install ./buoy_*.deb")
	lb1.wantFailure("buoy setup --yes --layer2 --ip 10.114.0.101", "--ip", "10.114.0.100", "nothing was changed")

	n.machines[1].run("systemctl stop keepalived")
	lb1.run(`systemctl disable --now keepalived; cp /usr/sbin/keepalived /usr/local/sbin; cp /usr/sbin/keepalived /opt/keepalived-519
		systemd-run --unit snap.keepalived.daemon /opt/keepalived-519 --dont-fork`)
	lb1.awaitOutput("setup sees the snap", "buoy setup --print", "is snap.keepalived.daemon")

	const local = "/usr/local/etc/keepalived/keepalived.conf"
	lb1.run(`systemctl stop snap.keepalived.daemon; mkdir -p /usr/local/etc/keepalived; mv /etc/keepalived/keepalived.conf ` + local + `
		systemd-run --unit keepalived-local /usr/local/sbin/keepalived --dont-fork --use-file ` + local)
	lb1.awaitOutput("setup sees the build from source", "buoy setup --print", "create a paused cluster")

	lb1.run("rm " + local)
	shown := lb1.runAndLog("buoy setup --yes --listen 10.114.0.2 --ip 10.114.0.101")
	if !strings.Contains(shown, "cannot find its configuration") || !strings.Contains(shown, "is formed") {
		t.Error("want a warning, and a cluster")
	}
}

// TestMigrationBesideAStrayBrace: keepalived forgives the brace, so the daemon must start beside it, and warn of it.
func TestMigrationBesideAStrayBrace(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100")
	lb1, lb2 := n.machines[0], n.machines[1]
	n.setUp()
	for _, m := range []*machine{lb2, lb1} {
		m.run(`cd /etc/keepalived; sed -i 's/^ *virtual_router_id.*/&\nauthentication {\nauth_pass a{b\n}/' keepalived.conf
			chmod 644 keepalived.conf; rm /etc/buoy/keepalived-ips; systemctl reload keepalived`)
	}
	n.awaitCarriedOnlyBy(lb1)
	lb1.run("systemctl restart buoy")
	n.awaitWatched(lb1)
	lb1.run("buoy resume")
	n.machines[2].awaitFindingCode(view.HealthWarning, view.Keepalived, nil)
}

// TestMigrationLeavesAStaleList: keepalived stays for an inner address, and the floating IP's file is deleted.
func TestMigrationLeavesAStaleList(t *testing.T) {
	n := prepareOwnNetwork(t, "10.114.0.100")
	lb1, lb2 := n.machines[0], n.machines[1]
	lb2.run(`cd /etc/keepalived; mkdir -m 755 conf.d; mv keepalived.conf conf.d/web.conf; cp conf.d/web.conf conf.d/.old.conf
		echo 'include conf.d/*.conf' >keepalived.conf; chmod 644 keepalived.conf conf.d/web.conf conf.d/.old.conf
		sed 's/VI_1/DB/; s/id 51/id 9/; s/0.100/0.99/' conf.d/web.conf >inner; chmod 644 inner`)
	n.setUp()
	lb2.run("cd /etc/keepalived; rm conf.d/web.conf; mv inner conf.d/inner.conf; systemctl restart keepalived")
	lb1.run("buoy resume && systemctl disable --now keepalived")
	finding := lb1.awaitFindingCode(view.HealthWarning, view.Keepalived, lb2)
	lb1.runAndLog("buoy status")
	if len(finding.Commands) != 2 {
		t.Fatalf("want both remedies: %s", finding.Text)
	}
	lb2.run(finding.Commands[1])
	n.awaitOnlyHolder(lb1)
}
