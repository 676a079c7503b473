//go:build machines

package systemd

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestSetupDetours sets up two machines in a cloud that buoy does not know. The second one has a firewall, and later loses
// its buoy.yaml. Each time, the way on is the one that setup names.
func TestSetupDetours(t *testing.T) {
	s := onLayer2(t)
	serveMetadata(t, func(int) http.Handler { return http.NotFoundHandler() })
	lb1, lb2 := s.machines[0], s.machines[1]
	runOnAll(s.machines[:2], "apt install ./buoy_*.deb")

	const begin = "buoy setup --yes --ip 10.114.0.100"
	lb1.wantFailure(begin, "a cloud that buoy does not know", "command.md", "--layer2")
	lb1.run(begin + " --layer2")

	lb2.writeFile("/root/code", codePattern.FindString(lb1.runInTerminal("sudo buoy invite")))
	lb2.run("mkdir -p /etc/ufw; echo ENABLED=yes >/etc/ufw/ufw.conf")
	lb2.nft("add table inet firewall; add chain inet firewall input { type filter hook input priority 0; }; add rule inet firewall input tcp dport 7400 drop")
	const join = "buoy setup --yes --code-file code"
	const closed = `the others cannot reach this machine on port 7400; open it in ufw: "sudo ufw allow 7400/tcp"`
	lb2.wantFailure(join, closed)
	lb2.wantFailure("buoy join "+lb1.address, closed)
	lb2.nft("delete table inet firewall")
	lb2.run("rm code; " + join + "; test ! -e /etc/buoy/joining")
	lb2.awaitOutput("both vote", "buoy status", "voters  2 of 2 up")

	lb2.run("rm /etc/buoy/buoy.yaml")
	lb2.wantFailure("buoy setup --yes --bridge", "its configuration is gone")
	node := regexp.MustCompile(`node: \{.*\}`).FindString(lb2.wantFailure("buoy setup --yes", "copy it from another member", `"sudo buoy reload"`))
	lb2.writeFile("/root/copy", regexp.MustCompile(`node:\n(  .*\n)+`).ReplaceAllString(lb1.run("cat /etc/buoy/buoy.yaml"), node+"\n"))
	t.Log(lb2.run(`cp copy /etc/buoy/buoy.yaml; chown root:buoy /etc/buoy/buoy.yaml && chmod 640 /etc/buoy/buoy.yaml
		buoy reload; systemctl restart buoy; buoy setup --yes`))
}

// wantFailure runs a shell command that must fail and must print each of texts. It returns the command's output.
func (m *machine) wantFailure(command string, texts ...string) string {
	m.t.Helper()
	out := m.run("if " + command + "; then exit 1; fi")
	m.t.Logf("%s# %s\n%s", m.name, command, out)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			m.t.Errorf("%s: %s does not say %q", m.name, command, text)
		}
	}
	return out
}

// nft runs this host's nft(8) on m's network.
func (m *machine) nft(commands string) {
	m.t.Helper()
	runOnHost(m.t, "nsenter", "--net=/proc/"+strconv.Itoa(m.systemd.PID())+"/ns/net", "nft", commands)
}
