//go:build machines

package systemd

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
)

// TestMigrationWithAScriptFile begins with the timers of kubeadm's guide, with which the script alone needs half a minute to notice
// that HAProxy is gone.
func TestMigrationWithAScriptFile(t *testing.T) {
	script := `script "` + checkScriptPath + "\"\n    interval 3\n    weight -2\n    fall 10\n    rise 2"
	g, cloud := prepareMigration(t, regexp.MustCompile(`script ".*\n +interval 2`).ReplaceAllString(keepalivedConf, script))
	lb1, lb2 := g.machines[0], g.machines[1]
	g.setUp()
	g.walk("2. ", (*machine).runs)
	lb1.awaitOutput("buoy has taken over", "buoy status", "-> lb1 (instance 101), claimed")
	for _, m := range []*machine{lb1, lb2} {
		if text := m.run("cat /etc/buoy/buoy.yaml"); !strings.Contains(text, checkScriptPath) {
			t.Errorf("%s has lost the script:\n%s", m.name, text)
		}
	}
	wantQuickFailover(t, cloud, lb1, 2)

	lb1.run("systemctl start haproxy")
	awaitCloudHolder(t, cloud, 1)
	lb1.followNoteOnUncheckedHAProxy()
	wantQuickFailover(t, cloud, lb1, 2)
}

// wantQuickFailover kills HAProxy on the holder for good. Within 2 s, clients must be served by the machine with the number next.
func wantQuickFailover(t *testing.T, cloud *dotest.Server, holder *machine, next int) {
	t.Helper()
	holder.awaitStatus("no finding", hasNoFinding)
	client := startPollingClient(t, toDroplet(cloud))
	holder.killHAProxyForGood()
	awaitCloudHolder(t, cloud, next)
	holder.awaitOutput("the standby serves", "sleep 0.5; buoy status", "Clients are served by lb2")
	client.end()
	client.done.Wait()
	t.Logf("HAProxy is killed: no answer for %v", client.gap)
	if last := len(client.failed) - 1; client.gap >= 2*time.Second || last < 0 || client.served.Before(client.failed[last].ended) {
		t.Errorf("no answer for %v, and %d requests have failed", client.gap, len(client.failed))
	}
}

// killHAProxyForGood kills HAProxy, and keeps systemd from restarting it. It waits first, because a client needs an answer to count from.
func (m *machine) killHAProxyForGood() {
	m.t.Helper()
	m.run(`mkdir -p /run/systemd/system/haproxy.service.d
		printf '[Service]\nRestart=no\n' >/run/systemd/system/haproxy.service.d/no.conf; systemctl daemon-reload
		sleep 0.5; pkill -9 --exact haproxy`)
}

// followNoteOnUncheckedHAProxy takes the haproxy check away, as in a file that was written by hand. Doctor must only print
// a note, setup must change nothing, and the lines of the note must bring the check back.
func (m *machine) followNoteOnUncheckedHAProxy() {
	m.t.Helper()
	const path = "/etc/buoy/buoy.yaml"
	checked := m.run("cat " + path)
	unchecked := regexp.MustCompile(`(?m)^  - haproxy:\n(      .*\n)+`).ReplaceAllString(checked, "")
	m.writeFile(path, unchecked)
	m.run("buoy reload")
	m.awaitStatus("no finding", hasNoFinding)
	m.runs("buoy doctor && buoy setup --yes")
	if now := m.run("cat " + path); now != unchecked {
		m.t.Errorf("setup has changed buoy.yaml to\n%s", now)
	}

	var found []doctor.Finding
	m.must(json.Unmarshal([]byte(m.run("buoy doctor --json")), &found))
	i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Check == "checks" && f.State == doctor.Skipped })
	if i < 0 {
		m.t.Fatalf("doctor has no note for\n%s", unchecked)
	}
	_, lines, _ := strings.Cut(strings.ReplaceAll(found[i].Found, "\n  ", "\n"), "\nchecks:\n")
	check, ports, _ := strings.Cut(lines, "ports:")
	merged := regexp.MustCompile(`(?m)^ports:.*`).ReplaceAllString(unchecked, "ports:"+ports)
	m.writeFile(path, strings.Replace(merged, "checks:\n", "checks:\n"+check, 1))
	m.runs("cat " + path + "; buoy reload; systemctl restart buoy-bridge")
	m.awaitContentDoctor()
}
