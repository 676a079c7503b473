//go:build machines

package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestLetsEncrypt follows docs/https.md on three balancers with the bridge, with Pebble in the place of Let's Encrypt.
func TestLetsEncrypt(t *testing.T) {
	root := requireImage(t)
	s, _ := onDigitalOcean(t, time.Second)
	ca := startPebble(t, root)
	for _, m := range s.machines {
		ca.introduceTo(m)
	}
	s.setUp()
	s.applySetupAdvice()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	page := readHTTPSPage(t)

	s.followRecipe(page)
	s.awaitGreen()
	client := newVerifyingClient(t, s.deliver, ca.rootFile)
	client.checkPort80()
	s.renewEverywhere(client, "lb1")
	lb2.refusesMismatchedKey()

	// The bridge serves HTTPS until the address has moved.
	client.mayFail(func() {
		lb1.run("systemctl stop haproxy")
		s.awaitAddressAt("lb2", "lb3")
	})
	lb1.awaitOutput("the bridge has served until the move", "buoy history --json", `"bridge": 5`)
	lb1.run("certbot renew --force-renewal --no-random-sleep-on-renew")
	lb1.run("if systemctl is-active haproxy; then exit 1; fi; systemctl start haproxy")
	s.awaitGreen()
	s.renewEverywhere(client, s.awaitAddressAt("lb2", "lb3"))

	// lb3 is replaced with a machine that has neither a certificate nor the account.
	client.mayFail(func() { lb2.run("buoy transfer lb2") })
	lb3.run(`buoy leave; apt purge --yes buoy; rm -r /etc/letsencrypt/*/ /etc/haproxy/certs /usr/local/sbin/deploy-to-haproxy
		sed -i '/^frontend/,$d' /etc/haproxy/haproxy.cfg; systemctl restart haproxy; apt install ./buoy_*.deb`)
	lb3.run(page.install)
	s.runOnWorkstation(strings.Replace(page.copyAccount, "ssh lb2", "ssh lb3", 1))
	lb3.run(page.obtain)
	lb3.writeFile("/etc/haproxy/haproxy.cfg", lb1.run("cat /etc/haproxy/haproxy.cfg"))
	lb3.run("systemctl reload haproxy")
	lb3.runInTerminal("sudo buoy setup", answer{question: codeQuestion, text: codePattern.FindString(lb1.runInTerminal("sudo buoy invite"))}, answerYes)
	s.awaitGreen()
	for _, m := range s.machines {
		client.mayFail(func() { m.run("buoy transfer " + m.name) })
	}

	s.checkSecondSite(page, client)
	client.stop()
}

// httpsPage holds the blocks of docs/https.md.
type httpsPage struct {
	install, register, copyAccount, challengeLines, obtain, httpsLines, addPort, weightedCheck string
}

func readHTTPSPage(t *testing.T) (page httpsPage) {
	t.Helper()
	text, err := os.ReadFile("docs/https.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(text), -1)
	fields := []*string{
		&page.install, &page.register, &page.copyAccount, &page.challengeLines, &page.obtain, &page.httpsLines, &page.addPort, &page.weightedCheck,
	}
	if len(blocks) != len(fields) {
		t.Fatalf("docs/https.md has %d blocks, and this test follows %d", len(blocks), len(fields))
	}
	for i, field := range fields {
		*field = blocks[i][1]
	}
	example, err := os.ReadFile("examples/letsencrypt/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(page.challengeLines + page.httpsLines) {
		if !strings.Contains(string(example), line) {
			t.Errorf("examples/letsencrypt/haproxy.cfg lacks the line %s", line)
		}
	}
	return page
}

// followRecipe takes the seven steps of the page.
func (s *scene) followRecipe(page httpsPage) {
	s.t.Helper()
	runOnAll(s.machines, page.install)
	printed := strings.Fields(s.machines[0].run(page.register))
	thumbprint := printed[len(printed)-1]
	for _, m := range s.machines[1:] {
		s.runOnWorkstation(strings.Replace(page.copyAccount, "ssh lb2", "ssh "+m.name, 1))
	}
	const lastLine = "\tdefault_backend app\n"
	for _, m := range s.machines {
		m.replace("/etc/haproxy/haproxy.cfg", lastLine, strings.Replace(page.challengeLines, "THUMBPRINT", thumbprint, 1)+lastLine)
		m.reloadsHAProxy()
	}
	for _, m := range s.machines {
		s.t.Log(m.run(page.obtain))
		m.run(`test "$(stat --format '%a %U' /etc/haproxy/certs/*)" = '600 root'`)
	}
	for _, m := range s.machines {
		m.replace("/etc/haproxy/haproxy.cfg", lastLine, page.httpsLines+lastLine)
		m.typeBlock(page.addPort, answerYes)
		m.run(`grep -F 'ports: [80, 443]' /etc/buoy/buoy.yaml`)
	}
	for _, m := range slices.Backward(s.machines) {
		m.addCheck(page.weightedCheck)
	}
}

// addCheck adds a block of the page to the checks in buoy.yaml, and reloads buoy.
func (m *machine) addCheck(block string) {
	m.t.Helper()
	m.replace("/etc/buoy/buoy.yaml", "\nchecks:\n", "\n"+block)
	m.run("sudo buoy reload")
}

// refusesMismatchedKey runs the hook for a certificate next to another key, as certbot does after two simultaneous orders.
func (m *machine) refusesMismatchedKey() {
	m.t.Helper()
	m.run(`mkdir www.example.com; cp /etc/letsencrypt/live/www.example.com/fullchain.pem www.example.com/
		openssl ecparam -genkey -name prime256v1 -noout >www.example.com/privkey.pem; cp /etc/haproxy/certs/www.example.com.pem before.pem`)
	m.wantFailure("RENEWED_LINEAGE=$PWD/www.example.com /usr/local/sbin/deploy-to-haproxy", "does not match its key", "--cert-name www.example.com")
	m.run(`cmp before.pem /etc/haproxy/certs/www.example.com.pem; test "$(ls -d /etc/haproxy/certs*)" = /etc/haproxy/certs
		haproxy -c -f /etc/haproxy/haproxy.cfg`)
}

// runOnWorkstation runs a script outside of the machines, with an ssh that reaches them by their names.
func (s *scene) runOnWorkstation(script string) {
	s.t.Helper()
	ssh := "ssh() { case $1 in "
	for _, m := range s.machines {
		ssh += fmt.Sprintf("%s) pid=%d ;; ", m.name, m.systemd.PID())
	}
	runOnHost(s.t, "bash", "-o", "pipefail", "-ec", ssh+`esac; shift; nsenter --all --target $pid "$@"; }; `+script)
}

// renewEverywhere renews the certificate on each balancer in turn. The address must stay at holder.
func (s *scene) renewEverywhere(client *verifyingClient, holder string) {
	s.t.Helper()
	before := s.machines[0].readMoves()
	for _, m := range s.machines {
		m.renewCertificate()
		m.awaitOutput("HAProxy serves the new certificate", `served=$(openssl s_client -connect 127.0.0.1:443 </dev/null | openssl x509)
			test "$served" = "$(openssl x509 -in /etc/letsencrypt/live/www.example.com/cert.pem)" && echo renewed`, "renewed\n")
		client.awaitAnswer()
	}
	s.wantHolderAndMoves(holder, len(before))
	s.awaitGreen()
}

// renewCertificate runs the service of certbot's timer, with a certificate that is due for renewal.
func (m *machine) renewCertificate() {
	m.t.Helper()
	m.run(`systemctl is-enabled certbot.timer; cp /etc/haproxy/certs/www.example.com.pem old.pem
		conf=/etc/letsencrypt/renewal/www.example.com.conf; cp $conf plain.conf; sed -i '1i renew_before_expiry = 10 years' $conf
		systemctl start certbot.service; cp plain.conf $conf
		if cmp --quiet old.pem /etc/haproxy/certs/www.example.com.pem; then journalctl --unit certbot; exit 1; fi`)
}

// checkSecondSite adds the page's check for a second site. The holder lb3 lacks that certificate, and has a much higher priority than
// lb1, which alone has it.
func (s *scene) checkSecondSite(page httpsPage, client *verifyingClient) {
	s.t.Helper()
	lb1 := s.machines[0]
	// certbot on lb1 already has a certificate for that site, without the hook.
	obtain := strings.Replace(strings.TrimSpace(page.obtain), "www.example.com", "shop.example.com", 1)
	lb1.run(regexp.MustCompile(`--deploy-hook \S+`).ReplaceAllString(obtain, "") + "; test ! -e /etc/haproxy/certs/shop.example.com.pem")
	lb1.run(obtain + " --force-renewal; grep deploy-to-haproxy /etc/letsencrypt/renewal/shop.example.com.conf")
	client.mayFail(func() {
		s.machines[2].run("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo 'priority: 200' >>/etc/buoy/buoy.yaml")
		for _, m := range s.machines {
			m.addCheck(strings.ReplaceAll(page.weightedCheck, "www", "shop"))
		}
		s.awaitAddressAt("lb1")
	})
	lb1.awaitFindingCode(view.HealthWarning, view.FailedCheck, s.machines[1])
}

// pebble is a certificate authority that speaks the protocol of Let's Encrypt.
type pebble struct {
	// rootFile has the root of the certificates that it issues, and apiFile the certificate of its API.
	rootFile, apiFile string
}

// startPebble runs Pebble and its nameserver from the machines' image. Every name leads to where the floating IP arrives.
func startPebble(t *testing.T, image string) pebble {
	t.Helper()
	dir := t.TempDir()
	ca := pebble{rootFile: filepath.Join(dir, "root.pem"), apiFile: filepath.Join(dir, "api.pem")}
	runOnHost(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=pebble", "-addext", "subjectAltName=IP:"+router,
		"-keyout", filepath.Join(dir, "api.key"), "-out", ca.apiFile)
	config := `{"pebble": {"listenAddress": "` + router + `:14000", "managementListenAddress": "` + router + `:15000",
		"certificate": "/mnt/api.pem", "privateKey": "/mnt/api.key", "httpPort": 80, "tlsPort": 443}}`
	if err := os.WriteFile(filepath.Join(dir, "pebble.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"pebble-challtestsrv -defaultIPv4 " + anchor.String() + " -defaultIPv6= -http01= -https01= -tlsalpn01= -doh=",
		// Each order must pass a challenge of its own, although the account has already proved the name.
		"env PEBBLE_AUTHZREUSE=0 PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config /mnt/pebble.json -dnsserver 127.0.0.1:8053",
	} {
		var log testutil.Buffer
		cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-ec", `mount --bind "$1" "$2/mnt"; exec chroot "$2" `+command, "sh", dir, image)
		cmd.Stdout, cmd.Stderr = &log, &log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Wait() // The end of the test's context has killed it.
			if t.Failed() {
				t.Log(&log)
			}
		})
	}
	testutil.Eventually(t, "Pebble has started", func(ctx context.Context) error {
		return exec.CommandContext(ctx, "curl", "--fail", "--noproxy", "*", "--cacert", ca.apiFile, "--output", ca.rootFile, "https://"+router+":15000/roots/0").Run()
	})
	return ca
}

// introduceTo makes certbot on m use Pebble by default, and lets m trust it.
func (ca pebble) introduceTo(m *machine) {
	m.t.Helper()
	m.copyToHome(ca.apiFile, ca.rootFile)
	m.run("cat api.pem root.pem >>/etc/ssl/certs/ca-certificates.crt; echo 'server = https://" + router + ":14000/dir' >>/etc/letsencrypt/cli.ini")
}
