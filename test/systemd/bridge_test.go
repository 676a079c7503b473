//go:build machines

package systemd

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// TestBridge enables the bridge as docs/bridge.md says, and stops HAProxy on lb1, to which clients still connect.
func TestBridge(t *testing.T) {
	root := requireImage(t)
	sweepGroups(t)
	r := readReadme(t)
	cloud := newCloud(t)
	secret, err := exec.Command("bin/buoy", "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}
	var all []*machine
	for i := range 2 {
		m := bootMachine(t, root, i+1)
		m.configureNetwork()
		m.awaitBoot()
		m.prepare(r, string(secret))
		m.run(r.install(m))
		all = append(all, m)
	}
	lb1 := all[0]
	lb1.awaitOutput("both are members", "buoy status", "2 of 2 up")
	for _, m := range all {
		if out := m.run("buoy setup --yes --bridge"); !strings.Contains(out, "It resets their other connections") {
			t.Errorf("it does not say what the lines change for the others:\n%s", out)
		}
		m.run("systemctl disable buoy-bridge; buoy setup --print --bridge; if systemctl is-enabled buoy-bridge; then exit 1; fi")
		m.awaitOutput("nothing is left to add", "buoy setup --yes --bridge", "is already set up for the bridge.\n  the bridge is enabled\n")
	}
	awaitCloudHolder(t, cloud, 1)
	lb1.awaitOutput("the bridge knows its address", "journalctl --no-pager --unit buoy-bridge", "bridge ready: clients=[10.17.0.5:80]")
	lb1.awaitOutput("it has no capabilities", "grep CapEff /proc/$(systemctl show --property MainPID --value buoy-bridge)/status", "\t0000000000000000\n")
	t.Log(lb1.run("systemd-analyze security --no-pager --threshold=20 buoy-bridge.service | tail -1"))

	lb1.awaitOutput("the daemon knows the bridge", "journalctl --no-pager --unit buoy", "the bridge is ready")
	cloud.SetLatency(dotest.Fixed(5 * time.Second))
	c := startPollingClient(t, toDroplet(cloud))
	writes := len(cloud.Writes(time.Time{}))
	lb1.run("systemctl stop haproxy")
	lb1.awaitOutput("people can see it", "buoy status", "The bridge relays its clients to lb2")
	lb1.run("systemctl start haproxy")
	lb1.awaitOutput("HAProxy serves again", "journalctl --no-pager --unit buoy-bridge", "bridge off")
	if now := len(cloud.Writes(time.Time{})); now != writes {
		t.Errorf("%d orders although HAProxy came back", now-writes)
	}
	lb1.run("systemctl stop haproxy")
	awaitCloudHolder(t, cloud, 2)
	c.report()
	lb1.awaitOutput("the history says so", "buoy history --json", `"bridge": 5`)
	lb1.run("systemctl start haproxy")
	out := lb1.run("apt remove --yes buoy; if pidof buoy; then exit 1; fi")
	t.Log(lb1.run("journalctl --no-pager --unit buoy-bridge"))

	const ask = "bash -c 'exec 3<>/dev/tcp/10.114.0.2/80; printf \"GET / HTTP/1.0\\r\\n\\r\\n\" >&3; head -1 <&3' 2>&1"
	if answer := all[1].runIgnoringStatus(ask); strings.Contains(answer, "200 OK") {
		t.Errorf("HAProxy takes connections from lb2 before the lines for the bridge are gone: %s", answer)
	}
	commands := regexp.MustCompile(`(?m)^ {4}sudo [^\r\n]+`).FindAllString(out, -1)
	t.Log(lb1.run(strings.Join(commands, "\n")))
	all[1].awaitOutput("lb1 serves it again", ask, "200 OK")
}
