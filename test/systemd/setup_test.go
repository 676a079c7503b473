//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/haproxyfile"
	"github.com/buoy-lb/buoy/test/testutil"
)

// site is what somebody has added to Debian's haproxy.cfg. The header tells which balancer has answered.
var site = haproxyfile.Site{
	Binds:   []string{":80"},
	Rules:   []string{"http-response set-header balancer %H"},
	Backend: []string{"server app1 " + backend1 + ":8080 check", "server app2 " + backend2 + ":8080 check"},
}.String()

var (
	answerYes = answer{question: regexp.MustCompile(`\[Y/n.*\]$`), text: "y"}
	apiToken  = answer{question: regexp.MustCompile(`(?i)^(code or )?api token.*:$`), text: token, secret: true}

	codeQuestion = regexp.MustCompile(`(?i)^code.*: ?$`)
	codePattern  = regexp.MustCompile(`\b(?:[0-9A-Z]{4}-){6}[0-9A-Z]{4}@\S+`)
)

// TestSetupOnDigitalOcean sets up two balancers and a witness. The first token can read, and not move the address.
func TestSetupOnDigitalOcean(t *testing.T) {
	s, cloud := onDigitalOcean(t, 100*time.Millisecond)
	cloud.AddToken("weak", weakToken, dotest.AssignScopes()[1:]...)
	s.first = answer{question: regexp.MustCompile(`^Code or API token: ?$`), text: weakToken, secret: true}
	s.machines[2].run("apt purge --yes haproxy")
	s.setUp()
	s.checkFailover()
}

// weakToken lacks the scope reserved_ip:update.
const weakToken = "dop_v1_00000000000000000000000000000000000000000000000000000000000000ff"

// TestAnotherToken: where nobody can answer, setup ends with the reason, and the next run asks for another token.
func TestAnotherToken(t *testing.T) {
	s, cloud := onDigitalOcean(t, 100*time.Millisecond)
	cloud.AddToken("weak", weakToken, dotest.AssignScopes()[1:]...)
	m := s.machines[0]
	m.writeFile("/root/weak", weakToken+"\n")
	m.run("apt install ./buoy_*.deb")
	m.needsASite()
	if out := m.runIgnoringStatus("buoy setup --yes --token-file weak 2>&1"); !strings.Contains(out, "the token lacks the scope reserved_ip:update; install another token with") {
		t.Errorf("setup does not say what the token lacks:\n%s", out)
	}
	if out := m.runInTerminal("sudo buoy setup", apiToken); !strings.Contains(out, "Remaining issues:") || !strings.Contains(out, "sudo buoy invite") {
		t.Error("with the other token, setup does not go on to say that the cluster is too small")
	}
	s.awaitServedBy("lb1")
}

// needsASite wants setup to say what HAProxy lacks before it asks for anything.
func (m *machine) needsASite() {
	m.t.Helper()
	for _, tc := range []struct{ change, want string }{
		{"systemctl stop haproxy", "\n    sudo systemctl start haproxy\n"},
		{"cp /etc/haproxy/haproxy.cfg site.cfg; sed -i '/^frontend/,$d' /etc/haproxy/haproxy.cfg; systemctl start haproxy", "HAProxy serves no clients yet"},
	} {
		m.run(tc.change)
		if out := m.runIgnoringStatus("buoy setup 2>&1 || echo refused"); !strings.Contains(out, tc.want) || !strings.HasSuffix(out, "refused\n") || strings.Contains(out, "API token") {
			m.t.Errorf("after %s: want %q and no question:\n%s", tc.change, tc.want, out)
		}
	}
	m.run("cp site.cfg /etc/haproxy/haproxy.cfg; systemctl restart haproxy")
}

// scene is the setting of one test: three machines, or two for a pair, each with HAProxy serving a site and with buoy's package
// ready to install. setUp turns them into a cluster.
type scene struct {
	t           *testing.T
	root        string // what the machines boot from
	pair        bool
	machines    []*machine
	first       answer   // to what setup asks first on the first machine
	certificate string   // of the cloud's API; "": no cloud
	advice      string   // of setup on the last machine
	holder      *machine // of the address, when all was last at rest
	prometheus  prometheus
	deliver     delivery
	renewToken  func() // replaces the token on all machines, and revokes the old one; nil: no cloud

	beforeJoin func(m *machine, code string) // may be nil

	apiRequests atomic.Int64 // how many the API has received; only Hetzner's counts them
}

// requireImage returns the folder that the machines boot from. It skips the test unless the script run or test/measure has named
// that folder in BUOY_SYSTEMD.
func requireImage(t *testing.T) string {
	t.Helper()
	root := os.Getenv("BUOY_SYSTEMD")
	if root == "" {
		t.Skip("run it with: make -C test machines ONLY=" + t.Name())
	}
	return root
}

// newScene returns a scene without machines.
func newScene(t *testing.T) *scene {
	t.Helper()
	root := requireImage(t)
	sweepGroups(t)
	return &scene{t: t, root: root}
}

// boot starts the machines with Debian's haproxy.cfg, a site, and the package in root's home.
func (s *scene) boot() {
	s.t.Helper()
	size := 3
	if s.pair {
		size = 2
	}
	for i := range size {
		m := bootMachine(s.t, s.root, i+1)
		m.configureNetwork()
		s.machines = append(s.machines, m)
	}
	for _, m := range s.machines {
		s.installSite(m)
	}
}

// installSite gives a machine that is booting the site, the package and the way to the cloud's API.
func (s *scene) installSite(m *machine) {
	s.t.Helper()
	m.awaitBoot()
	m.copyToHome(findBuiltPackage(s.t, ".deb"))
	m.writeFile("/root/site", site)
	m.run("cat site >>/etc/haproxy/haproxy.cfg; rm site; systemctl restart haproxy; echo 127.0.1.1 " + m.name + ` >>/etc/hosts
		systemctl list-unit-files --no-legend --state enabled >enabled`)
	if s.certificate != "" {
		m.findsAPI(s.certificate)
	}
}

// setUp installs the package and runs `buoy setup` on each machine, as the README describes. Each machine after the first joins
// with the code that the previous machine printed. setUp returns when all are members and lb1 serves clients.
func (s *scene) setUp() {
	s.t.Helper()
	answers := []answer{s.first, apiToken, {question: codeQuestion}, answerYes}
	command, status, formed := "sudo buoy setup", "buoy status", "voters  3 of 3 up"
	if s.pair {
		command, status, formed = command+" --pair", status+" --json", `"pair": true`
	}
	var codes []string
	for i, m := range s.machines {
		hidden := m.watchProcesses(answers)
		shown := m.runInTerminal("apt install ./buoy_*.deb && "+command, answers...)
		hidden()
		m.fits(shown)
		if i == len(s.machines)-1 {
			s.advice = shown
			break
		}
		printed := codePattern.FindAllString(shown, -1) // after the one that was typed
		if len(printed) == 0 {
			s.t.Fatalf("%s prints no code for the next machine", m.name)
		}
		code, address, _ := strings.Cut(printed[len(printed)-1], "@")
		if address != m.address+":7400" || !strings.Contains(shown, "\n    sudo buoy setup\n") {
			s.t.Fatalf("%s does not say how the next machine joins it", m.name)
		}
		codes = append(codes, code)
		if s.beforeJoin != nil {
			s.beforeJoin(s.machines[i+1], code+"@"+address)
		}
		answers = []answer{{question: codeQuestion, text: code + "@" + address, secret: true, shown: s.certificate == ""}, answerYes}
	}
	for _, m := range s.machines {
		m.awaitOutput("all are members", status, formed)
		m.hidesSecrets(codes)
		m.isSetUp()
		m.hasClosedConfig()
	}
	s.awaitServedBy("lb1")
}

// ofOthers matches the notes of apt, in the words of Debian 12 and 13, and lines that quote the cloud.
var ofOthers = regexp.MustCompile(`^N(otice)?: |the API answers`)

// fits wants no line of buoy that is wider than the terminal, and no token.
func (m *machine) fits(shown string) {
	m.t.Helper()
	_, own, _ := strings.Cut(shown, "\nSetting up buoy ")
	for line := range strings.Lines(own) {
		columns := utf8.RuneCountInString(strings.TrimRight(line, "\n"))
		if columns > 80 && !ofOthers.MatchString(line) {
			m.t.Errorf("%s: a line of %d columns: %s", m.name, columns, line)
		}
	}
	if strings.Contains(shown, token) {
		m.t.Errorf("%s: the terminal shows the token", m.name)
	}
}

// hidesSecrets wants neither the codes nor the files' secrets in what the machine lets out.
func (m *machine) hidesSecrets(codes []string) {
	m.t.Helper()
	m.writeFile("/root/secrets", strings.Join(codes, "\n")+"\n")
	m.run("cat /etc/buoy/secret >>secrets; cat /etc/buoy/*-token >>secrets || true")
	m.keepsItsSecrets("/root/secrets")
	m.run("rm secrets")
}

// isSetUp wants a second run to say that nothing is missing, and to change nothing.
func (m *machine) isSetUp() {
	m.t.Helper()
	const state = `find /etc -type f -exec sha256sum {} + | sort; systemctl show --property MainPID,ActiveEnterTimestamp buoy haproxy`
	before := m.run(state)
	if shown := m.runInTerminal("sudo buoy setup"); !strings.Contains(shown, "nothing is missing") {
		m.t.Errorf("%s: a second run does not say that nothing is missing", m.name)
	}
	if after := m.run(state); after != before {
		m.t.Errorf("%s: a second run has changed something:\n%s\nwas\n%s", m.name, after, before)
	}
}

// checkFailover stops HAProxy on lb1, which must be the holder, and waits until lb2 or lb3 serves clients.
func (s *scene) checkFailover() {
	s.t.Helper()
	s.machines[0].run("systemctl stop haproxy")
	s.awaitServedBy("lb2", "lb3")
}

// awaitServedBy waits until an HTTP request to the floating IP gets a 200 from one of the named balancers.
func (s *scene) awaitServedBy(balancers ...string) {
	s.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: waitLimit / 10}
	testutil.Eventually(s.t, "service by "+strings.Join(balancers, " or "), func(context.Context) error {
		at, via := s.deliver()
		if via != "" {
			runOnHost(s.t, "ip", "route", "replace", at, "via", via)
		}
		resp, err := client.Get("http://" + at)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		got := resp.Header.Get("balancer")
		for _, name := range balancers {
			if resp.StatusCode == http.StatusOK && got == name {
				return nil
			}
		}
		return fmt.Errorf("%s from %q", resp.Status, got)
	})
}

// TestSetupGoesOn kills setup later and later, until it gets to its end. Nothing may be there twice or half.
func TestSetupGoesOn(t *testing.T) {
	s := newScene(t)
	newNetwork(t)
	s.boot()
	m := s.machines[0]
	m.run("apt install ./buoy_*.deb")
	if out := m.run("buoy setup --yes --print --ip 10.114.0.100,10.114.0.101"); !strings.Contains(out, "floating_ips: [10.114.0.100, 10.114.0.101]") {
		t.Errorf("it ignores the second address:\n%s", out)
	}
	before, kills := m.run("cat /etc/haproxy/haproxy.cfg"), 0
	for delay := 10 * time.Millisecond; ; delay += delay/10 + 5*time.Millisecond {
		out := m.runIgnoringStatus(fmt.Sprintf("timeout --signal KILL %.3f buoy setup --yes --ip 10.114.0.100 && echo done", delay.Seconds()))
		if strings.HasSuffix(out, "done\n") {
			t.Logf("killed %d times, the last time after %v:\n%s", kills, delay, out)
			break
		}
		kills++
		if delay > waitLimit {
			t.Fatal(out)
		}
	}
	m.awaitOutput("it is a member", "buoy status", "10.114.0.100 -> lb1")
	after := m.run("cat /etc/haproxy/haproxy.cfg")
	if strings.Replace(after, "\tmonitor-uri /buoy-health\n", "", 1) != before || m.run("cat /etc/haproxy/haproxy.cfg.before-buoy") != before {
		t.Errorf("haproxy.cfg is now\n%s", after)
	}
	if left := m.run("ls -A /etc/buoy /etc/haproxy"); strings.Contains(left, "\n.") {
		t.Errorf("files are left:\n%s", left)
	}
}
