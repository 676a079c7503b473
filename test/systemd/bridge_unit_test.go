//go:build machines

package systemd

import (
	"strings"
	"testing"
)

// inactive is what systemd says about a unit that has ended without a failure and is not started again.
const inactive = "Result=success\nNRestarts=0\nActiveState=inactive\nSubState=dead\n"

const bridgeState = "systemctl show --property Result,NRestarts,ActiveState,SubState buoy-bridge"

// TestBridgeUnit is the life of buoy-bridge.service on one machine.
func TestBridgeUnit(t *testing.T) {
	root := requireImage(t)
	sweepGroups(t)
	r := readReadme(t)
	newCloud(t)
	m := bootMachine(t, root, 1)
	m.configureNetwork()
	m.awaitBoot()
	m.prepare(r, newSecret(t))
	m.run(r.install(m))
	m.run("systemctl enable --now buoy-bridge")

	// Go's runtime ends a process that gets this signal as it does after a panic.
	m.runAndAwaitRestart("buoy-bridge", "systemctl kill --kill-whom=main --signal=ABRT buoy-bridge")

	const process = "systemctl show --property MainPID buoy-bridge"
	before := m.run(process)
	m.upgrade("lb1 *   MASTER")
	m.run(needrestart)
	if after := m.run(process); after != before {
		t.Errorf("an upgrade has replaced the bridge: %s, then %s", before, after)
	}

	m.changesUser()
	m.hasNoBridge()
}

// needrestart reads the package's file as needrestart does, and succeeds if that keeps it from restarting the bridge alone.
const needrestart = `perl -we '
	our %nrconf = (override_rc => {});
	defined(do "/etc/needrestart/conf.d/buoy.conf") or die $@ || $!;
	for my $unit ("buoy-bridge.service", "buoy.service") {
		my @rules = map { $nrconf{override_rc}->{$_} } grep { $unit =~ /$_/ } keys %{$nrconf{override_rc}};
		"@rules" eq ($unit eq "buoy.service" ? "" : "0") or die "$unit: @rules";
	}'`

// changesUser has the daemon run as a user that the machine has already. The bridge must still reach it: only then the daemon has
// metrics about it.
func (m *machine) changesUser() {
	m.t.Helper()
	m.run(`mkdir -p /etc/systemd/system/buoy.service.d; useradd --system balancer
		chown balancer /etc/buoy/secret /etc/buoy/do-token`)
	m.copyToHome("examples/buoy.service.d/user.conf")
	const restart = "user.conf >/etc/systemd/system/buoy.service.d/user.conf; systemctl daemon-reload; systemctl restart buoy"
	m.run("chmod o+r /etc/buoy/buoy.yaml") // Otherwise the daemon would not start without the group.
	m.run("grep -v ^Group= " + restart)
	m.awaitOutput("without the group, the bridge says what is missing", "journalctl --no-pager --unit buoy-bridge", "buoy.service needs Group=buoy")
	m.run("chmod o-r /etc/buoy/buoy.yaml; cat " + restart)
	m.awaitOutput("the daemon has another user", "stat -c %U /run/buoy/buoy.sock", "balancer\n")
	m.awaitOutput("the bridge reaches it", `bash -c 'exec 3<>/dev/tcp/127.0.0.1/7401; printf "GET /metrics HTTP/1.0\r\n\r\n" >&3; cat <&3'`,
		"buoy_bridge_switched_on_total{")
}

// hasNoBridge makes a bridge impossible in each way, and possible again.
func (m *machine) hasNoBridge() {
	m.t.Helper()
	m.run("cp /etc/buoy/buoy.yaml good.yaml; cp /etc/haproxy/haproxy.cfg good.cfg")
	for _, tc := range []struct{ name, change, reason string }{
		{"a witness", `printf 'cluster: web\nnode: {id: lb1, listen: ` + m.address + `, role: witness}\n' >/etc/buoy/buoy.yaml`, "this node is a witness"},
		{"layer2", `sed -i 's/^  digitalocean: .*/  layer2: {interface: eth1}/' /etc/buoy/buoy.yaml`, "with provider layer2"},
		{"a container", unitWith("buoy-bridge", "SystemCallFilter=~bpf"), "operation not permitted"},
		{"an old kernel", unitWith("buoy-bridge", "SystemCallFilter=~bpf:EINVAL"), "the bridge needs Linux 5.9 or newer"},
		{"HAProxy in a namespace of its own", unitWith("haproxy", "PrivateNetwork=yes") + "; sed -i '/bind 10[.]/d' /etc/haproxy/haproxy.cfg; systemctl restart haproxy", "another network namespace"},
	} {
		m.run(tc.change + "; date +%s.%N >changed; systemctl restart buoy-bridge")
		m.awaitOutput(tc.name+": it is inactive", bridgeState, inactive)
		m.awaitOutput(tc.name+": it says why", `journalctl --no-pager --unit buoy-bridge --since "@$(cat changed)"`, tc.reason)
		if out := m.runIgnoringStatus("runuser --user buoy buoy bridge || echo status $?"); !strings.Contains(out, "status 2\n") {
			m.t.Errorf("%s, typed by hand: %s", tc.name, out)
		}
		m.run(`cp good.yaml /etc/buoy/buoy.yaml; cp good.cfg /etc/haproxy/haproxy.cfg; rm -f /etc/systemd/system/*.service.d/test.conf
			systemctl daemon-reload; systemctl reset-failed haproxy; systemctl restart haproxy buoy-bridge`)
		m.awaitOutput(tc.name+" no more: it runs", bridgeState, "ActiveState=active\nSubState=running\n")
	}
	m.run("echo 'mistake: 1' >>/etc/buoy/buoy.yaml; if systemctl restart buoy-bridge; then exit 1; fi")
	m.awaitOutput("a mistake is a failure, and another start would not help", bridgeState, "NRestarts=0\nActiveState=failed\n")
}

// unitWith returns the commands that add a setting to a service.
func unitWith(unit, setting string) string {
	folder := "/etc/systemd/system/" + unit + ".service.d"
	return "mkdir -p " + folder + "; printf '[Service]\\n" + setting + "\\n' >" + folder + "/test.conf; systemctl daemon-reload"
}
