//go:build machines

package systemd

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// waitLimit is how long a test waits for something that normally takes a moment. It is generous because the host may be busy, and
// a handover that fails for that reason is retried only after a minute.
const waitLimit = testutil.Patience

func contextWithWaitLimit(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), waitLimit)
}

// groupPrefix begins the name of a machine's control group; the test's process ID follows.
const groupPrefix = "buoy-test-"

// machine is a Debian system that a real systemd has booted, in its own namespaces on the test host.
type machine struct {
	t       *testing.T
	name    string
	address string // in the VPC, once it is plugged in
	image   string
	disk    string // the folder of what it writes; it outlives a reboot
	systemd *sandbox.Process
	console *os.File

	visitors atomic.Pointer[visitors] // since its last boot
	goes     sync.WaitGroup           // the goroutines of the visitors, and watchStalls
}

// bootMachine starts the machine with this number from the image in root. Its interface is connected to the private network, but
// has no address until configureNetwork is called.
func bootMachine(t *testing.T, root string, number int) *machine {
	t.Helper()
	m := &machine{t: t, name: fmt.Sprintf("lb%d", number), address: fmt.Sprintf("10.114.0.%d", number+1), image: root, disk: t.TempDir()}
	var err error
	m.console, err = os.CreateTemp("", "console-")
	m.must(err)
	m.must(os.Remove(m.console.Name()))                                    // it lives as long as it is open
	runOnHost(t, "mount", "-t", "tmpfs", "-o", "mode=755", m.name, m.disk) // in the test's own mount namespace
	t.Cleanup(func() { m.must(exec.CommandContext(context.Background(), "umount", "--lazy", m.disk).Run()) })
	t.Cleanup(m.end)
	m.watchStalls()
	m.boot()
	return m
}

func (m *machine) boot() {
	m.t.Helper()
	cmd := exec.CommandContext(context.Background(), "test/systemd/boot", m.image, m.name, fmt.Sprintf("%s%d-%s", groupPrefix, os.Getpid(), m.name), m.disk)
	cmd.Stdout, cmd.Stderr = m.console, m.console
	var err error
	m.systemd, err = sandbox.StartProcess(cmd, func() error {
		return unix.Unshare(unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC)
	})
	m.must(err)
	runOnHost(m.t, "ip", "link", "add", m.name, "type", "veth", "peer", "name", "eth1", "netns", strconv.Itoa(m.systemd.PID()))
	runOnHost(m.t, "ip", "link", "set", m.name, "master", "vpc", "up")
}

// reboot shuts the machine down as `systemctl reboot` does, and starts it again.
func (m *machine) reboot() {
	m.t.Helper()
	m.endWith("systemctl reboot")
	m.switchOn()
}

func (m *machine) shutDown() { m.endWith("systemctl poweroff") }

// endWith runs a command that ends the machine, and waits for that.
func (m *machine) endWith(command string) {
	m.t.Helper()
	ctx, cancel := contextWithWaitLimit(m.t)
	defer cancel()
	m.runIgnoringStatus(command)
	m.must(m.systemd.Wait(ctx))
	_ = exec.CommandContext(ctx, "ip", "link", "delete", m.name).Run() // unless it has gone with the machine
}

// switchOn boots a machine that was shut down or lost power, configures its network, and waits until it is up.
func (m *machine) switchOn() {
	m.t.Helper()
	m.boot()
	m.configureNetwork()
	m.runIP("address add " + anchor.String() + "/16 dev lo")
	m.awaitBoot()
}

// sweepGroups removes the control groups of machines that are gone, now and when t has ended: they
// are all that a machine leaves behind.
func sweepGroups(t *testing.T) {
	t.Helper()
	const hierarchy = "/mnt" // in the test's own mount namespace
	runOnHost(t, "mount", "-t", "cgroup2", "cgroup2", hierarchy)
	sweep := func() {
		left, _ := filepath.Glob(filepath.Join(hierarchy, groupPrefix+"*"))
		for _, group := range left {
			pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(group), groupPrefix), "-")
			if _, err := os.Stat("/proc/" + pid); err == nil && pid != strconv.Itoa(os.Getpid()) {
				continue // another test is at work
			}
			// From the leaves; what is still in use stays.
			_ = exec.Command("find", group, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";").Run()
		}
	}
	sweep()
	t.Cleanup(sweep)
}

// end turns the machine off. What a machine of a failed test has to say is shown first.
func (m *machine) end() {
	if m.t.Failed() {
		m.t.Logf("the end of the journal of %s:\n%s", m.name, m.runIgnoringStatus("journalctl --no-pager --lines 60 --output short-precise"))
		_, _ = m.console.Seek(0, io.SeekStart)
		console, _ := io.ReadAll(m.console)
		m.t.Logf("its console:\n%s", console)
	}
	m.systemd.Kill()
	m.goes.Wait()
	m.console.Close()
}

// awaitBoot waits until systemd has finished booting the machine and HAProxy is running.
func (m *machine) awaitBoot() {
	m.t.Helper()
	// The name tells it from this host, on whose files it begins.
	m.awaitOutput("it has booted", "cat /etc/hostname; systemctl is-active multi-user.target haproxy", m.name+"\nactive\nactive\n")
}

// configureNetwork brings up the machine's interface with its private address and a default route, as DHCP or cloud-init would.
func (m *machine) configureNetwork() {
	m.t.Helper()
	m.runIP("link set eth1 up")
	m.runIP("address add " + m.address + "/20 dev eth1")
	m.runIP("route add default via " + router)
}

// runIP runs the test host's ip(8) with these arguments in the machine's network namespace.
func (m *machine) runIP(args string) {
	m.t.Helper()
	runOnHost(m.t, "nsenter", append([]string{"--net=/proc/" + strconv.Itoa(m.systemd.PID()) + "/ns/net", "ip"}, strings.Fields(args)...)...)
}

// command is a shell script that runs on the machine.
func (m *machine) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.systemd.PID()),
		"--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "sh", "-ec", "cd; "+script)
	cmd.WaitDelay = time.Second // for what nsenter leaves behind when it is killed
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8"}
	return cmd
}

// run runs a shell script as root on the machine, and returns its stdout and stderr. It ends the test if the script fails.
func (m *machine) run(script string) string {
	m.t.Helper()
	ctx, cancel := contextWithWaitLimit(m.t)
	defer cancel()
	out, err := m.command(ctx, script).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %s: %v\n%s", m.name, script, err, out)
	}
	return string(out)
}

// runIgnoringStatus runs a shell script as root on the machine, and returns its stdout and stderr even if the script fails.
func (m *machine) runIgnoringStatus(script string) string {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	out, _ := m.command(ctx, script).CombinedOutput()
	return string(out)
}

// awaitOutput runs a shell script on the machine repeatedly until its output contains text. what describes the condition in the
// message of a timeout.
func (m *machine) awaitOutput(what, script, text string) {
	m.t.Helper()
	testutil.Eventually(m.t, m.name+": "+what, func(context.Context) error {
		if out := m.runIgnoringStatus(script); !strings.Contains(out, text) {
			return fmt.Errorf("%s: %s", script, out)
		}
		return nil
	})
}

// copyToHome copies files from the test host into /root on the machine.
func (m *machine) copyToHome(files ...string) {
	m.t.Helper()
	for _, file := range files {
		data, err := os.ReadFile(file)
		m.must(err)
		m.writeFile("/root/"+filepath.Base(file), string(data))
	}
}

// writeFile writes text to a file on the machine. A new file is readable only by root.
func (m *machine) writeFile(path, text string) {
	m.t.Helper()
	m.must(os.WriteFile(fmt.Sprintf("/proc/%d/root%s", m.systemd.PID(), path), []byte(text), 0o600))
}

// balances starts HAProxy as in the examples. Its addresses may come only when there is a network.
func (m *machine) balances() {
	m.t.Helper()
	m.copyToHome("examples/haproxy.cfg")
	m.runIP("address add " + anchor.String() + "/16 dev lo")
	m.run(`echo net.ipv4.ip_nonlocal_bind=1 >/etc/sysctl.d/balancer.conf; echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind
		sed -i 's/bind 10.114.0.2:/bind ` + m.address + `:/; /log \/dev\/log/d' haproxy.cfg # the journal shows the rest
		install -m 644 haproxy.cfg /etc/haproxy/; systemctl restart haproxy`)
}

// must ends the test if err is not nil.
func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// runOnHost runs a program in the test's own namespaces, which play the cloud and its router. It ends the test if the program
// fails.
func runOnHost(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}
