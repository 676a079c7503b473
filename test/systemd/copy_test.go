//go:build machines

package systemd

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// TestHistoryOfASnapshot makes a fourth balancer from the files of lb2, and follows setup's advice.
func TestHistoryOfASnapshot(t *testing.T) {
	s, cloud := onDigitalOcean(t, 100*time.Millisecond)
	s.setUp()
	lb1, lb2 := s.machines[0], s.machines[1]
	cloud.AddDroplet(dotest.Droplet{ID: firstDroplet + 4, Name: "lb4", Region: "nyc3", AnchorIPv4: anchor, PrivateIPv4: netip.MustParseAddr("10.114.0.5")})
	lb4 := bootMachine(t, s.root, 4)
	lb4.configureNetwork()
	s.installSite(lb4)
	lb4.runIP("address add " + anchor.String() + "/16 dev lo")
	lb4.writeFile("/root/snapshot", lb2.run("tar -C / -cz etc/buoy var/lib/buoy etc/haproxy/haproxy.cfg | base64"))
	lb4.run("apt install -y ./buoy_*.deb; base64 -d snapshot | tar -C / -xz; systemctl reload haproxy; systemctl enable --now --no-block buoy")

	const fact = "looks like a copy of lb2"
	if out := lb4.wantFailure("buoy doctor", fact); strings.Contains(out, "node.listen") || !strings.Contains(out, "1 problem") {
		t.Errorf("doctor has more advice than that:\n%s", out)
	}
	out := lb4.wantFailure("buoy setup --yes 2>&1", fact, "where lb2 is running")
	lb4.run("test -s /etc/buoy/buoy.yaml; test -s /var/lib/buoy/raft.db")
	lb4.run(regexp.MustCompile(`"(sudo systemctl stop [^"]+)"`).FindStringSubmatch(out)[1])
	lb4.writeFile("/root/code", codePattern.FindString(lb1.runInTerminal("sudo buoy invite")))
	t.Log(lb4.run("buoy setup --yes --code-file code"))
	lb1.awaitOutput("it is a new member", "buoy status", "4 of 4 up")
	s.machines = append(s.machines, lb4)
	s.awaitGreen()
}
