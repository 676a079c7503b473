//go:build machines

package systemd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file migrate sites that bind each service to its own floating IP, and then take binds away.

const (
	siteIP     = "10.114.0.100"
	databaseIP = "10.114.0.101"
	gatewayIP  = "10.114.0.102" // HAProxy does not use it
	// remoteServer is the machine of the servers that do not run on a balancer.
	remoteServer = "10.114.0.4"
	// maxGapOfLostBind is how long clients may be refused after the holder has lost a bind.
	maxGapOfLostBind = 10 * time.Second
)

// namedServer answers each request at an address and port with a name, so that a client can tell the services apart.
const namedServer = `use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
my ($address, $name) = @ARGV;
my $server = IO::Socket::INET->new(LocalAddr => $address, Listen => 512, ReuseAddr => 1) or die $!;
while (my $client = $server->accept) {
	while (<$client>) { last if /^\r?$/ }
	print $client "HTTP/1.0 200 OK\r\n\r\n$name";
}
`

// boundSite is an ownNetwork with three floating IPs, on which lb3 is the witness and runs the servers.
type boundSite struct {
	*ownNetwork
	lb1, lb2, lb3 *machine
	services      []string // the addresses and ports that clients use
}

// formatService returns a section of haproxy.cfg. ADDRESS in bind or server stands for the balancer's own address.
func formatService(name, mode, bind, server string) string {
	return fmt.Sprintf("\nlisten %s\n\tmode %s\n\tbind %s transparent\n\tserver one %s check\n", name, mode, bind, server)
}

// prepareBoundSite boots the machines, and starts keepalived beside a HAProxy with these sections. Each balancer also
// runs a database at port 3306 of its own address.
func prepareBoundSite(t *testing.T, sections string, services ...string) *boundSite {
	t.Helper()
	root := requireImage(t)
	sweepGroups(t)
	newNetwork(t)
	s := &boundSite{services: services}
	s.ownNetwork = &ownNetwork{guide: readGuide(t), card: "eth1", ips: []string{siteIP, databaseIP, gatewayIP}}
	for i := range 3 {
		m := bootMachine(t, root, i+1)
		m.configureNetwork()
		s.machines = append(s.machines, m)
	}
	s.lb1, s.lb2, s.lb3 = s.machines[0], s.machines[1], s.machines[2]
	for _, m := range s.machines {
		m.awaitBoot()
		m.copyToHome(findBuiltPackage(t, ".deb"))
		m.writeFile("/root/server.pl", namedServer)
	}
	s.lb3.run("apt purge --yes haproxy keepalived")
	for name, port := range map[string]string{"site": "8001", "shop": "8002", "database": "8003"} {
		s.lb3.run("systemd-run perl /root/server.pl " + remoteServer + ":" + port + " " + name)
	}
	addresses := "    virtual_ipaddress {\n        " + strings.Join(s.ips, "\n        ") + "\n    }\n"
	for i, m := range s.machines[:2] {
		if strings.Contains(sections, "ADDRESS:3306") {
			m.startDatabase()
		}
		m.writeFile("/root/site", strings.ReplaceAll(sections, "ADDRESS", m.address))
		conf := fmt.Sprintf(ownNetworkConf, []string{"MASTER", "BACKUP"}[i], 101-i, addresses)
		m.writeFile("/etc/keepalived/keepalived.conf", conf)
		m.run(`sed -i '/log \/dev\/log/d' /etc/haproxy/haproxy.cfg; cat site >>/etc/haproxy/haproxy.cfg
			systemctl restart haproxy; systemctl enable --now keepalived`)
		s.awaitCarriedOnlyBy(s.lb1)
	}
	return s
}

// startDatabase starts a server at port 3306 of the machine's own address, and waits until it has that port.
func (m *machine) startDatabase() {
	m.t.Helper()
	m.run("systemd-run --unit database perl /root/server.pl " + m.address + ":3306 database")
	m.awaitOutput("the database listens", "ss -ltnp 'src "+m.address+":3306'", "perl")
}

// surveyServices returns which service answers at each address and port of the site, and of the balancers themselves.
func (s *boundSite) surveyServices() map[string]string {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	found := map[string]string{}
	for _, ip := range append(slices.Clone(s.ips), s.lb1.address, s.lb2.address) {
		for _, port := range []string{"80", "3306", "8404"} {
			address := net.JoinHostPort(ip, port)
			if resp, err := client.Get("http://" + address); err == nil {
				name, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				found[address] = string(name)
			}
		}
	}
	return found
}

// migrate follows the guide until buoy has the addresses on lb1. No request may fail, and each address and port must
// reach the same service as before.
func (s *boundSite) migrate() {
	s.t.Helper()
	var before map[string]string
	results := measureGapsAt(s.t, s.services, func() {
		before = s.surveyServices()
		code := ""
		s.walk("1. ", func(m *machine, script string) {
			keepAnswer := answer{question: regexp.MustCompile(`without a majority\? \[y/N\]$`)}
			shown := m.runInTerminal(script, answer{question: codeQuestion, text: code, secret: code != ""}, keepAnswer, answerYes)
			m.fits(shown)
			code = cmp.Or(codePattern.FindString(shown), code)
		})
		s.awaitWatched(s.lb1)
		s.handOver()
	})
	for i, result := range results {
		s.t.Logf("the migration: %s: no answer for %v; %d requests have failed", s.services[i], result.gap, result.failed)
		if result.failed > 0 && !hostHasStalled.Load() {
			s.t.Error("want no failed request")
		}
	}
	for _, m := range s.machines[:2] {
		m.isSetUp()
		m.awaitOutput("doctor has no warning", "buoy doctor | grep -cE '^(warning|problem)' || true", "0")
	}
	if after := s.surveyServices(); !maps.Equal(before, after) || len(before) < len(s.services) {
		s.t.Fatalf("these services answered before the migration:\n%v\nand these afterwards:\n%v", before, after)
	}
	s.t.Logf("before and after the migration: %v", before)
}

// wantStayOn fails the test if the addresses move, or if the status turns red, within the time in which a closed port
// would have moved them.
func (s *boundSite) wantStayOn(holder *machine, what string) {
	s.t.Helper()
	for began := time.Now(); time.Since(began) < quietTime; time.Sleep(500 * time.Millisecond) {
		status := s.lb3.currentStatus()
		hasMoved := slices.ContainsFunc(status.Addresses, func(a view.Address) bool { return a.Holder != holder.name })
		if (hasMoved || status.Health == view.HealthDegraded) && !hostHasStalled.Load() {
			s.t.Fatalf("%s, after %v:\n%s", what, time.Since(began), s.lb3.runIgnoringStatus("buoy status; buoy history"))
		}
	}
}

// playLostBind takes the bind at address from the holder lb1, restarts that machine's services, and restores the bind.
func (s *boundSite) playLostBind(address string) {
	s.t.Helper()
	s.lb1.run("cp /etc/haproxy/haproxy.cfg whole.cfg")
	gap := measureGapsAt(s.t, []string{address}, func() {
		s.lb1.editHAProxy("s/bind " + address + " .*/bind 127.0.0.9:9/")
		s.awaitCarriedOnlyBy(s.lb2)
	})[0].gap
	s.t.Logf("the holder loses the bind %s: no answer for %v", address, gap)
	if gap > maxGapOfLostBind && !hostHasStalled.Load() {
		s.t.Errorf("want at most %v", maxGapOfLostBind)
	}
	s.t.Log(s.lb3.runIgnoringStatus("buoy status; buoy history"))
	s.lb1.run("systemctl stop buoy; systemctl restart haproxy; systemctl start buoy")
	s.wantStayOn(s.lb2, "lb1 has started without the bind")
	s.lb1.run("cp whole.cfg /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	s.lb1.awaitOutput("lb1 has the addresses", "buoy transfer lb1 2>&1 || true", "holds the address")
	s.awaitOnlyHolder(s.lb1)
}

var (
	siteSection     = formatService("site", "http", siteIP+":80", remoteServer+":8001")
	databaseSection = formatService("database", "tcp", databaseIP+":3306", remoteServer+":8003")
)

func TestMigrationOfServicesWithTheirOwnAddresses(t *testing.T) {
	admin := formatService("admin", "http", "ADDRESS:8404", remoteServer+":8002")
	s := prepareBoundSite(t, siteSection+databaseSection+admin, siteIP+":80", databaseIP+":3306")
	s.migrate()
	s.playLostBind(databaseIP + ":3306")

	runOnAll(s.machines[:2], "sed -i 's/^ports: .*/ports: [80, 3306, 8404]/' /etc/buoy/buoy.yaml; buoy reload")
	s.wantStayOn(s.lb1, "`ports` has a port of the private address")
	s.lb1.editHAProxy("/^listen admin/,$d")
	s.wantStayOn(s.lb1, "the holder has closed that port")
	s.lb1.awaitStatusText("port 8404")
	runOnAll(s.machines[:2], "sed -i 's/^ports: .*/ports: [80, 3306]/' /etc/buoy/buoy.yaml; buoy reload")

	for _, m := range []*machine{s.lb2, s.lb1} {
		m.editHAProxy("s/bind " + databaseIP + ":3306/bind " + gatewayIP + ":3306/")
		s.wantStayOn(s.lb1, m.name+" has moved the database to another floating IP")
	}
	s.awaitOnlyHolder(s.lb1)
}

// TestMigrationWithABalancerThatHadNoKeepalived has a site at each balancer's own public address, which setup would
// copy to any other floating IP than keepalived's.
func TestMigrationWithABalancerThatHadNoKeepalived(t *testing.T) {
	sections := siteSection + formatService("admin", "http", "198.51.100.7:8404", remoteServer+":8002")
	s := prepareBoundSite(t, sections, siteIP+":80")
	s.migrate()
	lb4 := bootMachine(t, s.lb1.image, 4)
	lb4.configureNetwork()
	lb4.awaitBoot()
	lb4.copyToHome(findBuiltPackage(t, ".deb"))
	lb4.addSection(sections)
	code := codePattern.FindString(s.lb1.runInTerminal("buoy invite"))
	codeAnswer := answer{question: codeQuestion, text: code, secret: true, shown: true}
	lb4.runInTerminal("apt install ./buoy_*.deb && buoy setup", codeAnswer, answerYes)
	lb4.isSetUp()
	for _, m := range []*machine{s.lb1, lb4} {
		if shown := m.run("grep -h -e 'bind.*8404' -e ^ports /etc/haproxy/haproxy.cfg /etc/buoy/buoy.yaml"); strings.Count(shown, "8404") != 1 {
			t.Errorf("%s offers the site of its own address at a floating IP:\n%s", m.name, shown)
		}
	}
	s.awaitOnlyHolder(s.lb1)
}

func TestMigrationOfTwoSitesOnOnePort(t *testing.T) {
	shop := formatService("shop", "http", databaseIP+":80", remoteServer+":8002")
	s := prepareBoundSite(t, siteSection+shop, siteIP+":80", databaseIP+":80")
	s.migrate()
	s.playLostBind(databaseIP + ":80")

	for _, m := range []*machine{s.lb2, s.lb1} {
		m.addSection(formatService("blog", "http", gatewayIP+":80", remoteServer+":8002"))
		s.wantStayOn(s.lb1, m.name+" has a third site")
	}
	s.awaitOnlyHolder(s.lb1)
	s.playLostBind(gatewayIP + ":80")
}

// addSection appends a section to haproxy.cfg, and reloads HAProxy.
func (m *machine) addSection(text string) {
	m.t.Helper()
	m.writeFile("/root/section", text)
	m.run("cat section >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy")
}

// TestMigrationOfBalancersThatAreServers stops the database on lb2 for the time of the migration.
func TestMigrationOfBalancersThatAreServers(t *testing.T) {
	galera := formatService("database", "tcp", databaseIP+":3306", "ADDRESS:3306") +
		"\tserver two " + remoteServer + ":8003 check\n"
	s := prepareBoundSite(t, galera, databaseIP+":3306")
	s.lb2.run("systemctl stop database")
	s.migrate()
	s.lb2.startDatabase()
	s.playLostBind(databaseIP + ":3306")
}

// TestHistoryServerOnADroplet runs setup and the bridge where each balancer also runs a database, which is stopped on
// lb2.
func TestHistoryServerOnADroplet(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	lb1, lb2 := s.machines[0], s.machines[1]
	for _, m := range s.machines {
		m.writeFile("/root/server.pl", namedServer)
		m.addSection(formatService("database", "tcp", anchor.String()+":3306", m.address+":3306") +
			"\tserver two " + lb1.address + ":3306 check\n")
		if m != lb2 {
			m.startDatabase()
		}
	}
	s.setUp()
	for _, m := range s.machines {
		shown := m.runInTerminal("sudo buoy setup --bridge", answerYes)
		m.fits(shown)
		if !strings.Contains(strings.Join(strings.Fields(shown), " "), "the bridge cannot relay port 3306") {
			t.Errorf("setup on %s does not say that the bridge cannot relay the port", m.name)
		}
	}
	time.Sleep(quietTime) // A bridge reports a port that it cannot use only after some seconds.
	s.awaitGreen()
	for _, m := range s.machines {
		m.awaitContentDoctor()
	}
	lb2.startDatabase()

	began := time.Now()
	lb1.editHAProxy("s/bind " + anchor.String() + ":3306 .*/bind 127.0.0.9:9/")
	lb2.awaitStatus("the address has moved", func(view.Status) bool { return cloud.Holder(floatingIP) != firstDroplet+1 })
	t.Logf("the holder loses the bind: the address has moved after %v", time.Since(began))
	if time.Since(began) > maxGapOfLostBind && !hostHasStalled.Load() {
		t.Errorf("want at most %v", maxGapOfLostBind)
	}
}
