//go:build machines

package systemd

import (
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// operation is something that operators do, or that happens, in an ordinary month.
type operation struct {
	name    string
	do      func(m *machine)
	down    bool // HAProxy on m is down meanwhile: then requests may fail
	moves   bool // away from m
	ends    bool // the daemon on m ends: on an own network, the address leaves it then, too
	unpairs bool // the machines are no pair meanwhile
	stops   bool // the daemons are stopped, not restarted: then the hooks for STOP run
}

// operations returns what is done to the holder.
func (s *scene) operations() []operation {
	all := []operation{
		{name: "HAProxy restarted", do: does("systemctl restart haproxy"), down: true},
		{name: "HAProxy reloaded", do: (*machine).reloadsHAProxy},
		{name: "HAProxy crashes", do: (*machine).crashesHAProxy, down: true},
		{name: "HAProxy upgraded", do: (*machine).upgradesHAProxy},
		{name: "buoy restarted", do: replacesDaemon("systemctl restart buoy"), ends: true},
		{name: "buoy gets SIGTERM", do: replacesDaemon("systemctl kill --kill-whom=main buoy"), ends: true},
		{name: "buoy crashes", do: replacesDaemon("systemctl kill --kill-whom=main --signal=KILL buoy"), ends: true},
		{name: "all services restarted, as needrestart does", do: replacesDaemon("systemctl restart " + services), down: true, ends: true},
		{name: "all daemons stopped at once, and started", do: func(*machine) {
			runOnAll(s.machines, "systemctl stop buoy")
			runOnAll(s.machines, "systemctl start buoy")
		}, ends: true, stops: true},
		{name: "a new secret", do: func(*machine) { s.renewSecret() }},
		{name: "drained for a while", do: func(m *machine) {
			m.run("buoy drain")
			m.awaitOutput("it has given the address away", "buoy status | tr -d '*' | tr -s ' '", m.name+" DRAINED")
			m.run("buoy undrain")
		}, moves: true},
	}
	if s.renewToken != nil {
		all = append(all, operation{name: "a new token", do: func(*machine) { s.renewToken() }})
	}
	return all
}

// services are those that needrestart restarts after an upgrade of libc, by one command.
const services = "buoy haproxy systemd-journald"

func does(script string) func(m *machine) { return func(m *machine) { m.run(script) } }

// replacesDaemon returns what runs a script that ends the daemon, and waits until another one has taken its place.
func replacesDaemon(script string) func(m *machine) {
	return func(m *machine) { m.runAndAwaitRestart("buoy", script) }
}

func newSecret(t *testing.T) string {
	t.Helper()
	secret, err := exec.Command("bin/buoy", "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(secret)
}

// runOnAll runs a shell script on all the machines in parallel, and waits for them. The script must succeed everywhere.
func runOnAll(machines []*machine, script string) {
	var wg sync.WaitGroup
	for _, m := range machines {
		wg.Go(func() { m.run(script) })
	}
	wg.Wait()
}

// runAndAwaitRestart runs a script that ends the main process of a systemd unit, and waits until the unit is active with a new
// process.
func (m *machine) runAndAwaitRestart(unit, script string) {
	m.t.Helper()
	process := "systemctl show --property MainPID --value " + unit
	before := strings.TrimSpace(m.run(process))
	m.run(script)
	m.awaitOutput(unit+" has another process", `test "$(`+process+`)" != `+before+` && systemctl is-active `+unit, "active\n")
}

// findMaster begins a script that needs HAProxy's master process.
const findMaster = "master=$(systemctl show --property MainPID --value haproxy); "

// reloadsHAProxy reloads HAProxy, and waits for its new worker. systemctl only sends a signal, and ends too early if the master
// process is late.
func (m *machine) reloadsHAProxy() {
	m.t.Helper()
	m.run(findMaster + "pgrep --parent $master >old-workers; systemctl reload haproxy")
	m.awaitOutput("HAProxy has a new worker", findMaster+"pgrep --parent $master | grep -qvxFf old-workers && systemctl is-active haproxy", "active\n")
}

// crashesHAProxy kills the worker, as the kernel does after a fault. The master process then ends by itself. If it is in a reload,
// it starts another worker instead, and that one is killed too.
func (m *machine) crashesHAProxy() {
	m.t.Helper()
	m.runAndAwaitRestart("haproxy", findMaster+"while test -e /proc/$master; do pkill -KILL --parent $master || true; sleep 0.05; done")
}

// upgradesHAProxy packs the files of HAProxy's package again, as a newer version, and installs that.
func (m *machine) upgradesHAProxy() {
	m.t.Helper()
	m.t.Log(m.run(`rm -rf haproxy; mkdir -p haproxy/DEBIAN
		dpkg-query --listfiles haproxy | tail -n +2 |
			tar --create --dereference --no-recursion --files-from=- 2>/dev/null | tar --extract --directory haproxy
		cp /var/lib/dpkg/info/haproxy.*inst /var/lib/dpkg/info/haproxy.*rm /var/lib/dpkg/info/haproxy.conffiles haproxy/DEBIAN
		for script in haproxy/DEBIAN/haproxy.*; do mv $script haproxy/DEBIAN/${script##*.}; done
		dpkg-query --status haproxy | sed '/^Status:/d; /^Conffiles:/,/^[^ ]/{/^Conffiles:/d; /^ /d}
			s/^Version: .*/&.newer/' >haproxy/DEBIAN/control
		dpkg-deb -Znone --build haproxy haproxy.deb
		dpkg --install --force-confold haproxy.deb`))
}

// renewSecret takes the three rounds of docs/security.md.
func (s *scene) renewSecret() {
	s.t.Helper()
	next := strings.TrimSpace(newSecret(s.t))
	for _, round := range []string{"echo " + next + " >>", "sed -i '1{h;d}; $G'", "sed -i '$d'"} {
		runOnAll(s.machines, round+" /etc/buoy/secret; systemctl reload buoy")
	}
}
