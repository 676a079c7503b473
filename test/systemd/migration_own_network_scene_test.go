//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// ownNetwork is two balancers that keepalived looks after, and their application's server in another subnet.
type ownNetwork struct {
	*guide
	ips   []string // the floating IPs
	card  string   // the interface that carries them
	keeps bool     // the operator's answer to the question about keep_without_majority
}

// ownNetworkConf is a keepalived.conf with the state, the priority and the blocks of addresses left open.
const ownNetworkConf = `global_defs {
    script_user root
}
vrrp_script chk_haproxy {
    script "/usr/bin/pgrep haproxy"
    interval 2
    weight 2
}
vrrp_instance VI_1 {
    interface eth1
    state %s
    priority %d
    virtual_router_id 51
%s    track_script {
        chk_haproxy
    }
}
`

// application answers each request on port 8080. A minimal Debian has Perl.
const application = `use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 512, ReuseAddr => 1) or die $!;
while (my $client = $server->accept) {
	while (<$client>) { last if /^\r?$/ }
	print $client "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n";
}
`

// prepareOwnNetwork boots the machines. addresses are as in keepalived.conf, which only root can read. HAProxy is bound to them.
func prepareOwnNetwork(t *testing.T, addresses ...string) *ownNetwork {
	t.Helper()
	root := requireImage(t)
	sweepGroups(t)
	newNetwork(t)
	runOnHost(t, "sh", "-ec", `ip address add 10.115.0.1/24 dev vpc; ip address add fd00::1/64 dev vpc nodad
		cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/all/send_redirects >conf/vpc/send_redirects`)
	n := &ownNetwork{guide: readGuide(t), card: "eth1"}
	var binds, blocks string
	for i, address := range addresses {
		ip, _, _ := strings.Cut(address, "/")
		n.ips = append(n.ips, ip)
		binds += "\tbind " + net.JoinHostPort(ip, "80") + " transparent\n"
		block := []string{"virtual_ipaddress", "virtual_ipaddress_excluded"}[i] // The first takes only one family.
		blocks += fmt.Sprintf("    %s {\n        %s\n    }\n", block, address)
	}
	for i := range 3 {
		n.machines = append(n.machines, bootMachine(t, root, i+1))
	}
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	lb3.address = "10.115.0.4"
	for _, m := range n.machines {
		n.configureNetwork(m)
		m.awaitBoot()
		m.copyToHome(findBuiltPackage(t, ".deb"))
	}
	lb3.writeFile("/root/app.pl", application)
	lb3.run("apt purge --yes haproxy keepalived; systemd-run perl /root/app.pl")
	for i, m := range []*machine{lb1, lb2} {
		m.writeFile("/root/site", "\nfrontend www\n"+binds+"\tdefault_backend app\n\nbackend app\n\tserver app "+lb3.address+":8080 check\n")
		m.writeFile("/etc/keepalived/keepalived.conf", fmt.Sprintf(ownNetworkConf, []string{"MASTER", "BACKUP"}[i], 101-i, blocks))
		m.run("sed -i '/log \\/dev\\/log/d' /etc/haproxy/haproxy.cfg") // The requests would fill the journal.
		m.run("cat site >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy; systemctl enable --now keepalived")
		n.awaitCarriedOnlyBy(lb1)
	}
	t.Log(lb1.run("keepalived --version 2>&1 | head -n 1"))
	return n
}

// configureNetwork gives a balancer an address of each family, and the application's server one in its own subnet.
func (n *ownNetwork) configureNetwork(m *machine) {
	if m.name == "lb3" {
		m.runIP("link set eth1 up")
		m.runIP("address add " + m.address + "/24 dev eth1")
		m.runIP("route add default via 10.115.0.1")
		return
	}
	m.configureNetwork()
	m.runIP("address add fd00::1" + strings.TrimPrefix(m.name, "lb") + "/64 dev eth1 nodad")
}

// setUp follows the first step of the guide, and returns what each terminal has shown.
func (n *ownNetwork) setUp() (shown []string) {
	n.t.Helper()
	keepAnswer := answer{question: regexp.MustCompile(`without a majority\? \[y/N\]$`)}
	if n.keeps {
		keepAnswer.text = "y"
	}
	answers := []answer{{question: codeQuestion}, keepAnswer, answerYes}
	n.walk("1. ", func(m *machine, script string) {
		text := m.runInTerminal(script, answers...)
		m.fits(text)
		shown = append(shown, text)
		answers = []answer{{question: codeQuestion, text: codePattern.FindString(text), secret: true}, answerYes}
	})
	for i, texts := range [][]string{
		1: {"the witness, even one in another", "has no quorum"},
		2: {"stops HAProxy", "sudo buoy resume && sudo systemctl disable --now keepalived"},
	} {
		for _, text := range texts {
			if !strings.Contains(shown[i], text) {
				n.t.Errorf("setup on %s does not say %q", n.machines[i].name, text)
			}
		}
	}
	for _, m := range n.machines[:2] {
		if config := m.run("cat /etc/buoy/buoy.yaml"); strings.Contains(config, "keep_without_majority: true") != n.keeps {
			n.t.Errorf("want keep_without_majority on %s: %v\n%s", m.name, n.keeps, config)
		}
	}
	n.awaitWatched(n.machines[0])
	text := n.machines[0].runIgnoringStatus("buoy doctor; buoy status")
	advisesHandOver := strings.Contains(text, "sudo buoy resume && sudo systemctl disable --now keepalived")
	if strings.Contains(text, "ip address del") || strings.Contains(text, "no machine") || !advisesHandOver {
		n.t.Errorf("on keepalived's master:\n%s", text)
	}
	return shown
}

// awaitWatched waits until buoy is paused, has found all addresses on holder, and has nothing else to say.
func (n *ownNetwork) awaitWatched(holder *machine) {
	n.t.Helper()
	n.machines[2].awaitStatus("buoy sees the addresses on "+holder.name, func(v view.Status) bool {
		isElsewhere := func(a view.Address) bool { return a.Holder != holder.name || a.VerifiedAt == nil }
		isOtherFinding := func(f view.Finding) bool { return f.Code != view.Paused && !isDueToStalls(f.Code, true) }
		return v.Paused != nil && v.Raft.Tolerates == 1 && v.Raft.Leader == "lb1" &&
			!slices.ContainsFunc(v.Addresses, isElsewhere) && !slices.ContainsFunc(v.Problems, isOtherFinding)
	})
}

func (n *ownNetwork) handOver() {
	n.walk("Hand over without a gap", (*machine).runs)
	n.awaitOnlyHolder(n.machines[0])
}

func (n *ownNetwork) goBack() {
	n.walk("Go back", func(m *machine, script string) {
		if script == "systemctl restart buoy" && len(n.ips) > 1 {
			script = n.back("systemctl stop buoy && ip address replace 2001:db8::10/64 dev eth0 nodad && systemctl start buoy")
			script = strings.NewReplacer("2001:db8::10", n.ips[1], "eth0", "eth1").Replace(script)
		}
		m.runs(script)
		if strings.HasPrefix(script, "buoy pause") {
			m.awaitOutput("it is the master", "systemctl status keepalived", "Entering MASTER STATE")
		}
	})
	n.awaitWatched(n.machines[0])
	n.awaitCarriedOnlyBy(n.machines[0])
}

// awaitOnlyHolder waits until the status is green, and only holder has the addresses.
func (n *ownNetwork) awaitOnlyHolder(holder *machine) {
	n.t.Helper()
	n.awaitCarriedOnlyBy(holder)
	holder.awaitStatus("all is well", func(v view.Status) bool { return hasNoFinding(v) && v.IsSettled() && v.Raft.Tolerates == 1 })
}

// awaitCarriedOnlyBy waits until holder has each address on its card, and there is no other entry on any balancer.
func (n *ownNetwork) awaitCarriedOnlyBy(holder *machine) {
	n.t.Helper()
	for _, ip := range n.ips {
		testutil.Eventually(n.t, "only "+holder.name+" has "+ip, func(context.Context) error {
			var entries string
			for _, m := range n.machines[:2] {
				entries += m.run("ip -oneline address show to " + ip + " | while read index name rest; do echo " + m.name + " $name; done")
			}
			if entries != holder.name+" "+n.card+"\n" {
				return fmt.Errorf("it is on: %q", entries)
			}
			return nil
		})
	}
}

// wantNoFailure calls do, and fails the test if a request fails meanwhile, or the clients wait for longer than maxGapForward.
func (n *ownNetwork) wantNoFailure(what string, do func()) {
	n.t.Helper()
	if failed := n.wantGapBelow(maxGapForward, what, do); failed > 0 {
		n.t.Errorf("%s: %d requests have failed", what, failed)
	}
}

// wantGapBelow calls do while a client asks each address, and returns how many requests have failed.
func (n *ownNetwork) wantGapBelow(limit time.Duration, what string, do func()) (failed int) {
	n.t.Helper()
	for i, result := range measureGaps(n.t, n.ips, do) {
		n.t.Logf("%s: %s: no answer for %v; %d requests have failed", what, n.ips[i], result.gap.Round(time.Millisecond), result.failed)
		if result.gap > limit && !hostHasStalled.Load() {
			n.t.Errorf("%s: want at most %v", what, limit)
		}
		failed += result.failed
	}
	return failed
}
