//go:build machines

package systemd

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// keepalivedConf is lb1's. Its VRRP and its check are those of DigitalOcean's tutorial; Debian 12's
// pidof is one that keepalived cannot run.
const keepalivedConf = `global_defs {
    script_user root
    enable_script_security
}
vrrp_script chk_haproxy {
    script "/usr/bin/systemctl is-active --quiet haproxy"
    interval 2
}
vrrp_instance VI_1 {
    interface eth1
    state MASTER
    priority 200
    virtual_router_id 33
    unicast_src_ip 10.114.0.2
    unicast_peer {
        10.114.0.3
    }
    authentication {
        auth_type PASS
        auth_pass 1j3n4e8k
    }
    track_script {
        chk_haproxy
    }
    notify_master "/usr/local/bin/assign-ip 203.0.113.10 101"
}
`

// checkScript is a check in a file of its own, as in kubeadm's guide.
const (
	checkScriptPath = "/etc/keepalived/check.sh"
	checkScript     = "#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/80\n"
)

// assignIP asks once and looks at nothing, as such programs do.
const assignIP = `#!/bin/bash
body='{"type":"assign","droplet_id":'$2'}'
exec 3<>/dev/tcp/` + router + `/80
printf 'POST /v2/floating_ips/%s/actions HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s' \
	"$1" "$(cat /root/do-token)" "${#body}" "$body" >&3
cat <&3
`

// prepareMigration boots two balancers that keepalived looks after, and a third machine without HAProxy. conf is the
// keepalived.conf of lb1, which has the address.
func prepareMigration(t *testing.T, conf string) (*guide, *dotest.Server) {
	t.Helper()
	root := requireImage(t)
	sweepGroups(t)
	cloud := newCloud(t)
	certificate := serveAPI(t, router, cloud.API())
	g := readGuide(t)
	for i := range 3 {
		g.machines = append(g.machines, bootMachine(t, root, i+1))
	}
	lb1, lb2, lb3 := g.machines[0], g.machines[1], g.machines[2]
	for _, m := range g.machines {
		m.configureNetwork()
		m.awaitBoot()
		m.hasPackage()
		m.findsAPI(certificate)
		m.writeFile(checkScriptPath, checkScript)
		m.run("chmod 755 " + checkScriptPath)
	}
	lb3.run("apt purge --yes haproxy") // it only votes
	lb1.elects(conf)
	awaitCloudHolder(t, cloud, 1)
	lb2.elects(strings.NewReplacer("MASTER", "BACKUP", "200", "100", "ip 10.114.0.2", "ip 10.114.0.3",
		"        10.114.0.3", "        10.114.0.2", "101", "102").Replace(conf))
	return g, cloud
}

// setUp follows the first step of the guide, and waits until buoy watches the address.
func (g *guide) setUp() {
	g.t.Helper()
	answers := []answer{apiToken, answerYes}
	g.walk("1. ", func(m *machine, script string) {
		shown := m.runInTerminal(script, answers...)
		answers = []answer{{question: codeQuestion, text: codePattern.FindString(shown), secret: true}, answerYes}
	})
	g.machines[2].awaitOutput("all are members", "buoy status", "survives 1 failure")
	g.machines[2].awaitOutput("buoy looks on", "buoy status", "-> lb1 (instance 101), paused, verified")
}

// TestMigration types what docs/from-keepalived.md has you type, on machines that keepalived looks
// after, takes the way back, and goes on. A client must not notice.
func TestMigration(t *testing.T) {
	g, cloud := prepareMigration(t, keepalivedConf)
	lb1, lb2 := g.machines[0], g.machines[1]
	c := startPollingClient(t, toDroplet(cloud))
	g.setUp()
	g.walk("2. ", (*machine).runs)
	lb1.awaitOutput("buoy has taken over", "buoy status", "-> lb1 (instance 101), claimed")

	// And back.
	lb1.run(g.back("buoy pause"))
	for _, m := range []*machine{lb1, lb2} {
		m.run(g.back("systemctl enable --now keepalived"))
		lb1.awaitOutput("it is master again", "journalctl --no-pager --unit keepalived --since=-1min | grep STATE | tail -n 1", "Entering MASTER STATE")
	}
	for _, m := range g.machines {
		m.run(g.back("systemctl disable --now buoy"))
	}

	// The cluster has kept that it is paused.
	for _, m := range g.machines {
		m.run("systemctl enable --now buoy")
	}
	lb1.awaitOutput("buoy looks on again", "buoy status", "-> lb1 (instance 101), paused, verified")
	lb1.awaitOutput("lb1 leads", "buoy status", "leader lb1")
	g.walk("2. ", (*machine).runs)
	lb1.awaitOutput("buoy has taken over again", "buoy status", "-> lb1 (instance 101), claimed")
	if moves := c.stop(); moves != 0 {
		t.Errorf("the address has moved %d times", moves)
	}
	c = startPollingClient(t, toDroplet(cloud))
	g.walk("3. ", (*machine).runs)
	g.walk("4. ", (*machine).runs)
	if moves := c.stop(); moves != 2 {
		t.Errorf("the address has moved %d times by two transfers", moves)
	}
}

// runs is run without its output.
func (m *machine) runs(script string) {
	m.t.Helper()
	m.t.Logf("%s: %s\n%s", m.name, script, m.run(script))
}

// hasPackage gives m HAProxy with a site, and buoy's package in root's home. keepalived's program has a token of its own.
func (m *machine) hasPackage() {
	m.t.Helper()
	m.copyToHome(findBuiltPackage(m.t, ".deb"))
	m.writeFile("/root/do-token", token+"\n")
	m.balances()
}

// elects has keepalived look after the machine.
func (m *machine) elects(conf string) {
	m.t.Helper()
	m.writeFile("/etc/keepalived/keepalived.conf", conf)
	m.writeFile("/usr/local/bin/assign-ip", assignIP)
	m.run("chmod 755 /usr/local/bin/assign-ip; systemctl enable --now keepalived")
}

// guide is docs/from-keepalived.md.
type guide struct {
	t        *testing.T
	text     string
	machines []*machine
}

var guideBlock = regexp.MustCompile("(?ms)^```(yaml|sh)\n(.*?)^```$")

func readGuide(t *testing.T) *guide {
	t.Helper()
	text, err := os.ReadFile("docs/from-keepalived.md")
	if err != nil {
		t.Fatal(err)
	}
	return &guide{t: t, text: string(text)}
}

// walk types the commands of a section, block by block: each says on which machines.
func (g *guide) walk(section string, run func(m *machine, script string)) {
	g.t.Helper()
	_, text, _ := strings.Cut(g.text, "\n### "+section)
	text, _, _ = strings.Cut(text, "\n##")
	typed := 0
	for _, block := range guideBlock.FindAllStringSubmatch(text, -1) {
		where, script, _ := strings.Cut(block[2], "\n")
		for _, m := range g.machines {
			if block[1] == "sh" && slices.Contains(strings.Fields(where), m.name) {
				run(m, strings.TrimSpace(script))
				typed++
			}
		}
	}
	if typed == 0 {
		g.t.Fatalf("nothing to type in section %s", section)
	}
}

// back is a command that the guide has for the way back.
func (g *guide) back(command string) string {
	g.t.Helper()
	if !strings.Contains(strings.ReplaceAll(g.text, "\n", " "), "`"+command+"`") {
		g.t.Fatalf("the guide does not say `%s`", command)
	}
	return command
}
