//go:build machines

package systemd

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
)

const token = "dop_v1_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// TestService is the life of three balancers whose daemons systemd runs.
func TestService(t *testing.T) {
	root := requireImage(t)
	sweepGroups(t)
	r := readReadme(t)
	cloud := newCloud(t)
	secret, err := exec.Command("bin/buoy", "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}
	var all []*machine
	for i := range 3 {
		all = append(all, bootMachine(t, root, i+1))
	}
	lb1, lb2, lb3 := all[0], all[1], all[2]
	lb1.configureNetwork()
	lb2.configureNetwork()
	for _, m := range all {
		m.awaitBoot()
		m.prepare(r, string(secret))
	}
	t.Log(lb1.run(r.install(lb1)))
	t.Log(lb2.run(r.install(lb2)))
	lb3.startsNothingUnasked()
	lb3.installsBeforeTheNetwork(r)
	awaitCloudHolder(t, cloud, 1)

	lb1.hasWhatThePageLists()
	lb1.isUnprivileged()
	lb1.isForItsGroupAlone()
	lb1.isWell()
	t.Log(lb1.run("systemd-analyze security --no-pager --threshold=15 buoy.service | tail -1"))

	writes := len(cloud.Writes(time.Time{}))
	lb2.upgrade("lb2     BACKUP")
	if now := len(cloud.Writes(time.Time{})); now != writes {
		t.Errorf("%d writes to the cloud while lb2, which holds nothing, was upgraded", now-writes)
	}
	lb3.remove()

	lb2.run("sed -i 's/priority: 105/priority: 104/' /etc/buoy/buoy.yaml; systemctl reload buoy")
	lb2.awaitOutput("it has read its configuration again", "buoy status", "lb2     BACKUP  104 ")
	lb2.run(`sed -i 's/^priority: 104/priority: 300/' /etc/buoy/buoy.yaml
		if systemctl reload buoy; then echo "a mistake was taken"; exit 1; fi
		journalctl --unit buoy | grep 'not reloaded: .*found the number 300'
		sed -i 's/^priority: 300/priority: 104/' /etc/buoy/buoy.yaml; systemctl reload buoy`)

	lb2.followsAdviceOnAccess()
	lb2.outlivesTheJournal()

	began := time.Now()
	lb1.run("systemctl stop buoy")
	t.Logf("systemctl stop on the holder took %v", time.Since(began))
	lb1.awaitOutput("it has ended by itself", "systemctl show --property Result buoy", "Result=success")
	awaitCloudHolder(t, cloud, 2)
	lb1.run("systemctl start buoy")
	awaitCloudHolder(t, cloud, 1)

	lb1.run("systemctl kill --kill-whom=main --signal=STOP buoy")
	// Either standby may get the address: lb3 has just been restarted, so it may not have probed lb2 yet.
	awaitCloudHolder(t, cloud, 2, 3)
	lb1.awaitOutput("the watchdog has restarted it", "journalctl --no-pager --unit buoy", "Watchdog timeout")
	awaitCloudHolder(t, cloud, 1)

	lb1.losesItsStatsSocket(cloud)

	for _, m := range all {
		m.logsWell()
		m.keepsItsSecrets("/etc/buoy/secret", "/etc/buoy/do-token")
	}
	lb3.purge()
	lb3.installWithoutPackage(r, string(secret))
}

// installsBeforeTheNetwork installs buoy on a machine whose network comes up only afterwards.
func (m *machine) installsBeforeTheNetwork(r readme) {
	m.t.Helper()
	ctx, cancel := contextWithWaitLimit(m.t)
	defer cancel()
	install := m.command(ctx, r.install(m))
	var out bytes.Buffer
	install.Stdout, install.Stderr = &out, &out
	m.must(install.Start())
	m.awaitOutput("it says what it waits for", "systemctl status buoy", "waiting for the network: cannot identify this machine:")
	m.awaitOutput("and is not ready", "systemctl is-active buoy", "activating")
	m.configureNetwork()
	if err := install.Wait(); err != nil {
		m.t.Fatalf("install on %s: %v\n%s", m.name, err, &out)
	}
}

// outlivesTheJournal wants the same daemon to go on when journald, which reads its standard error, has
// been stopped and started, and its lines to arrive there.
func (m *machine) outlivesTheJournal() {
	m.t.Helper()
	const daemon = "systemctl show --property MainPID --value buoy"
	before := m.run(daemon)
	m.run("systemctl stop 'systemd-journald*.socket' systemd-journald; systemctl start systemd-journald.socket systemd-journald; date +%s.%N >/root/restarted")
	m.run("systemctl reload buoy")
	m.awaitOutput("its log goes on", `journalctl --no-pager --unit buoy --since "@$(cat /root/restarted)"`, "configuration reloaded")
	if after := m.run(daemon); after != before {
		m.t.Errorf("%s: the daemon was process %s before journald was restarted, and is %s", m.name, before, after)
	}
}

// losesItsStatsSocket wants the address to stay while HAProxy serves without its stats socket, whatever is reloaded or
// restarted, and to move when HAProxy ends. The daemon has no monitor URL, and may not see which files HAProxy has open.
func (m *machine) losesItsStatsSocket(cloud *dotest.Server) {
	m.t.Helper()
	writes := len(cloud.Writes(time.Time{}))
	m.run(`sed -i '/^ *monitor:/d' /etc/buoy/buoy.yaml; echo 'ports: [80]' >>/etc/buoy/buoy.yaml; systemctl reload buoy
		rm /run/haproxy/admin.sock`)
	const status, warning = "buoy status", "cannot use HAProxy's stats socket"
	m.awaitOutput("a warning", status, warning)
	m.run("systemctl reload haproxy; systemctl restart buoy")
	m.awaitOutput("the same warning", status, warning)
	if now := len(cloud.Writes(time.Time{})); now != writes {
		m.t.Errorf("%d writes to the cloud while HAProxy served without its stats socket", now-writes)
	}
	m.run("systemctl stop haproxy")
	awaitCloudHolder(m.t, cloud, 2)
}

// isUnprivileged wants a user of its own without capabilities, and files that nobody else reads.
func (m *machine) isUnprivileged() {
	m.t.Helper()
	const look = `cd /proc/$(systemctl show --property MainPID --value buoy)
		ps() { sed -n "s/^$1:[[:space:]]*//p" status; }
		stat -c %U .; id -nG buoy; ps CapEff; ps CapBnd; ps NoNewPrivs; sed -n 's/Max core file size *//p' limits
		stat -c '%n %A %U %G' /etc/buoy/buoy.yaml
		stat -c '%n %A %U %G' /etc/buoy/secret /etc/buoy/do-token /var/lib/buoy /run/buoy /run/buoy/buoy.sock`
	const want = `buoy
buoy haproxy
0000000000000000
0000000000000000
1
0                    0                    bytes     
/etc/buoy/buoy.yaml -rw-r----- root buoy
/etc/buoy/secret -rw------- buoy root
/etc/buoy/do-token -rw------- buoy root
/var/lib/buoy drwx------ buoy buoy
/run/buoy drwxr-x--- buoy buoy
/run/buoy/buoy.sock srw-rw---- buoy buoy
`
	if got := m.run(look); got != want {
		m.t.Errorf("%s: got\n%s, want\n%s", m.name, got, want)
	}
}

// isForItsGroupAlone wants that who is in the group buoy administers the node, and nobody else.
func (m *machine) isForItsGroupAlone() {
	m.t.Helper()
	m.run("useradd --groups buoy alice; useradd bob")
	m.run("runuser --user alice -- buoy status")
	if out := m.runIgnoringStatus("runuser --user bob -- buoy status || echo $?"); !strings.Contains(out, "permission denied") || !strings.HasSuffix(out, "\n1\n") {
		m.t.Errorf("%s: a stranger asks for the status: %s", m.name, out)
	}
	m.run("runuser --user alice -- buoy check")
	m.wantFailure("runuser --user bob -- buoy check", "sudo, or add the user to the group buoy")
}

// hasClosedConfig wants that only root and the group buoy can read buoy.yaml.
func (m *machine) hasClosedConfig() {
	m.t.Helper()
	m.wantConfigAccess("640 root buoy")
}

// wantConfigAccess wants the mode, the owner and the group of buoy.yaml.
func (m *machine) wantConfigAccess(want string) {
	m.t.Helper()
	if got := m.run("stat -c '%a %U %G' /etc/buoy/buoy.yaml"); got != want+"\n" {
		m.t.Errorf("%s: buoy.yaml has %q, want %q", m.name, got, want)
	}
}

// followsAdviceOnAccess makes buoy.yaml unreadable for the daemon, and types the remedy of the doctor and of a reload.
func (m *machine) followsAdviceOnAccess() {
	m.t.Helper()
	for _, command := range []string{"buoy doctor --json", "buoy reload"} {
		m.run("chown root:root /etc/buoy/buoy.yaml; chmod 600 /etc/buoy/buoy.yaml")
		said := strings.ReplaceAll(m.runIgnoringStatus(command+" 2>&1"), `\u0026`, "&")
		advice := regexp.MustCompile(`chown root:.*? chmod 640 /etc/buoy/buoy.yaml`).FindString(said)
		if advice == "" {
			m.t.Fatalf("%s: %s gives no remedy:\n%s", m.name, command, said)
		}
		m.run(advice + "; buoy reload")
		m.hasClosedConfig()
	}
}

// isWell wants the doctor to find, as the daemon's user, nothing but that this test's API is plain http.
func (m *machine) isWell() {
	m.t.Helper()
	m.awaitOutput("the doctor looks as buoy", "buoy doctor", "cluster web, run by buoy\n")
	m.awaitOutput("the probes from outside have worked", "buoy status --json", "working_probes") // The doctor uses up the API's limit.
	// The warning is about the fake cloud's plain HTTP, and the bridge is skipped.
	m.awaitOutput("the doctor finds nothing", "buoy doctor", "\n\n1 warning, 1 skipped, 16 ok\n")
	m.awaitOutput("only root can become buoy", "runuser --user alice -- buoy doctor", "the daemon runs as buoy: run sudo buoy doctor")
}

// logsWell wants entries in the journal with their own priorities and without a second time.
func (m *machine) logsWell() {
	m.t.Helper()
	for priority, text := range map[string]string{"info": "[INFO]  running: ", "warning": "[WARN]  configuration: "} {
		out := m.run("journalctl --no-pager --output cat --unit buoy --priority " + priority + ".." + priority)
		if !strings.Contains("\n"+out, "\n"+text) {
			m.t.Errorf("%s: no entry of priority %s begins with %q:\n%s", m.name, priority, text, out)
		}
	}
}

// keepsItsSecrets wants no line of these files in the journal, with the stacks that the watchdog had printed,
// in the arguments and environment of any process, or in a file that the service may write.
func (m *machine) keepsItsSecrets(files ...string) {
	m.t.Helper()
	look := `{ journalctl --no-pager; cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ; find /run /tmp /var -xdev -type f -exec cat {} +; } 2>/dev/null |
		grep --text --fixed-strings --count --file=` + strings.Join(files, " --file=") + ` || true`
	if found := m.run(look); found != "0\n" {
		m.t.Errorf("%s: its secrets are in %s lines of what it has let out", m.name, found)
	}
}

// prepare gives m an HAProxy that serves, and the files that the README has you copy.
func (m *machine) prepare(r readme, secret string) {
	m.t.Helper()
	m.copyToHome(findBuiltPackage(m.t, ".deb"))
	m.hasSecrets(secret)
	m.writeFile("/root/"+m.name+".yaml", r.configuration(m))
	m.balances()
}

// hasSecrets writes the files that each machine gets, and which the commands remove again.
func (m *machine) hasSecrets(secret string) {
	m.t.Helper()
	m.writeFile("/root/secret", secret)
	m.writeFile("/root/do-token", token+"\n")
}

// readme holds what docs/by-hand.md tells operators to write and to run: the configuration file, the commands for the first node,
// and the commands for each further node.
type readme struct{ yaml, first, further string }

func readReadme(t *testing.T) readme {
	t.Helper()
	text, err := os.ReadFile("docs/by-hand.md")
	if err != nil {
		t.Fatal(err)
	}
	find := func(pattern string) string {
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if found == nil {
			t.Fatalf("no page says how to install buoy: %s", pattern)
		}
		return string(found[1])
	}
	install := find(`(?s)ssh root@\$n "(.*?)"`)
	return readme{
		yaml:    find("(?ms)^```yaml\n(.*?)^```$"),
		first:   install + "\nbuoy init\n",
		further: install + "\n" + find(`(?m)^lb2\$ (buoy join .*)$`) + "\n",
	}
}

// configuration is m's, as lb1's is shown. Only the API is elsewhere.
func (r readme) configuration(m *machine) string {
	priority := map[string]string{"lb1": "110", "lb2": "105", "lb3": "100"}[m.name]
	return strings.NewReplacer(
		"id: lb1", "id: "+m.name, "listen: 10.114.0.2", "listen: "+m.address, "priority: 110", "priority: "+priority,
		"digitalocean: {}", "digitalocean: {api_url: http://"+router+"/}",
	).Replace(r.yaml)
}

// install returns the manual's commands that install buoy on the machine, and that create the cluster (on lb1) or join it.
func (r readme) install(m *machine) string {
	commands := r.further
	if m.name == "lb1" {
		commands = r.first
	}
	return strings.ReplaceAll(commands, "$n", m.name)
}

// awaitCloudHolder waits until the fake cloud routes the floating IP to a machine with one of these numbers.
func awaitCloudHolder(t *testing.T, cloud *dotest.Server, numbers ...int) {
	t.Helper()
	ctx, cancel := contextWithWaitLimit(t)
	defer cancel()
	err := sandbox.Poll(ctx, fmt.Sprint("the address is on a machine of ", numbers), func(context.Context) error {
		if holder := cloud.Holder(floatingIP); !slices.Contains(numbers, holder-firstDroplet) {
			return fmt.Errorf("it is on droplet %d", holder)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
