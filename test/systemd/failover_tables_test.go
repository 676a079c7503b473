//go:build machines

package systemd

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/lab"
	"github.com/buoy-lb/buoy/test/releases"
)

// Each test of this file measures one table of docs/benchmarks.md.

// The systems of several tables.
var (
	buoyFromSetup      = failoverSystem{"buoy", func(s *failoverScene) { s.startBuoy("plain") }}
	defaultKeepalived  = newKeepalivedSystem("keepalived, default timers", "1")
	tolerantKeepalived = newKeepalivedSystem("keepalived, tuned for the same freeze", lab.Tuned.Advert)
)

func newKeepalivedSystem(name, advert string) failoverSystem {
	return failoverSystem{name, func(s *failoverScene) { s.startKeepalived("plain", advert) }}
}

// The faults of several tables.
var (
	haproxyHangs  = failoverFault{name: "HAProxy hangs", begin: signalWorker(unix.SIGSTOP), end: signalWorker(unix.SIGCONT)}
	machineIsLost = failoverFault{
		name:  "the machine is lost",
		begin: func(m *machine) { runOnHost(m.t, "ip", "link", "set", m.name, "nomaster") },
		end:   func(m *machine) { runOnHost(m.t, "ip", "link", "set", m.name, "master", "vpc") },
	}
)

// TestFiguresOfFailovers writes into the README and the benchmarks how long clients get no answer when the holder fails.
func TestFiguresOfFailovers(t *testing.T) {
	figures := beginFailoverFigures(t)
	s := installFailoverSystems(newScene(t))
	s.applySetupAdvice()
	s.keepFiles("bridged")
	s.measureTable(&figures, failoverTable{
		command: "make -C test measure TABLE=failovers", cloud: 3 * time.Second, samples: 5,
		systems: []failoverSystem{
			{"buoy with the bridge", func(s *failoverScene) { s.startBuoy("bridged") }},
			buoyFromSetup, defaultKeepalived, tolerantKeepalived,
		},
		faults: []failoverFault{
			{name: "HAProxy crashes, and systemd restarts it", begin: signalWorker(unix.SIGKILL)},
			haproxyHangs,
			{name: "HAProxy hangs at 2,000 requests a second", begin: haproxyHangs.begin, end: haproxyHangs.end, isBusy: true},
			machineIsLost,
		},
	})
	publish(t, "README.md", "failovers", figures.Headline())
	publish(t, "docs/benchmarks.md", "failovers", figures.Markdown())
}

// TestFiguresOfOwnNetwork measures failovers with the provider layer2, where no cloud hides the systems' own delays.
func TestFiguresOfOwnNetwork(t *testing.T) {
	figures := beginFailoverFigures(t)
	s := installOnOwnNetwork(t)
	runOnAll(s.balancers, unitWith("haproxy", "Restart=no")) // Otherwise buoy waits for the restart, as in TestFiguresOfFailovers.
	s.measureTable(&figures, failoverTable{
		command: "make -C test measure TABLE=own-network", samples: 5,
		systems: []failoverSystem{buoyFromSetup, defaultKeepalived, tolerantKeepalived},
		faults: []failoverFault{
			{
				name: "HAProxy is killed, and not restarted", begin: signalWorker(unix.SIGKILL),
				end:    func(m *machine) { m.run("systemctl start haproxy") },
				limits: []time.Duration{500 * time.Millisecond},
			},
			haproxyHangs.withLimits(1500 * time.Millisecond),
			machineIsLost.withLimits(2500 * time.Millisecond), // enough for a second election
			{name: "the daemon restarts", begin: restartDaemon, limits: []time.Duration{600 * time.Millisecond}},
		},
	})
	publish(t, "docs/benchmarks.md", "own-network", figures.Markdown())
}

// restartDaemon restarts buoy or keepalived, whichever runs.
func restartDaemon(m *machine) {
	m.run("systemctl try-restart buoy keepalived")
	time.Sleep(4 * time.Second) // The sample must include keepalived's failback, which takes over three adverts.
}

// TestFiguresOfTimers measures what short timers gain when a machine is lost, and what they cost when it pauses or packets get lost.
func TestFiguresOfTimers(t *testing.T) {
	figures := beginFailoverFigures(t)
	s := installFailoverSystems(newScene(t))
	s.measureTable(&figures, failoverTable{
		command: "make -C test measure TABLE=timers", cloud: time.Second, samples: 5,
		systems: []failoverSystem{
			buoyFromSetup,
			{"buoy with `lan`", func(s *failoverScene) { s.startBuoy("lan") }},
			tolerantKeepalived,
			newKeepalivedSystem("keepalived, an advert every 100 ms", "0.1"),
		},
		faults: []failoverFault{machineIsLost, {name: "five freezes of 0.5 s", begin: pauseFiveTimes}, s.newPowerCutWithPacketLoss()},
	})
	publish(t, "docs/benchmarks.md", "timers", figures.Markdown())
}

func pauseFiveTimes(m *machine) {
	for range 5 {
		m.pause(500 * time.Millisecond)
		time.Sleep(time.Second + rand.N(time.Second))
	}
}

// newPowerCutWithPacketLoss returns a fault that cuts the holder's power while packets between the members get lost.
func (s *failoverScene) newPowerCutWithPacketLoss() failoverFault {
	return failoverFault{
		name: "the power is cut, at 8 % packet loss",
		begin: func(holder *machine) {
			for _, m := range s.machines {
				m.losePackets(8)
			}
			began := time.Now()
			time.Sleep(3 * time.Second)
			s.movedEarly = len(s.cloud.Writes(began)) > 0
			holder.cutPower()
		},
		end: func(holder *machine) {
			for _, m := range s.machines[1:] {
				m.removeFirewallRules()
			}
			holder.switchOn()
		},
		limits: []time.Duration{20 * time.Second, 20 * time.Second},
	}
}

// TestFiguresOfCostAtRest wants the daemons that `buoy setup` installs to use no more processor time than those of the previous
// release. It only logs its figures.
func TestFiguresOfCostAtRest(t *testing.T) {
	beginFailoverFigures(t)
	s := installFailoverSystems(newScene(t))
	measure := func(folder string) (used time.Duration) {
		s.reset()
		s.startBuoy(folder)
		time.Sleep(15 * time.Second)
		before := s.readProcessorTime()
		time.Sleep(time.Minute)
		return s.readProcessorTime() - before
	}
	now := measure("plain")
	deb := packPreviousRelease(t, "released.deb")
	for _, m := range s.machines {
		m.copyToHome(deb)
		m.run("systemctl stop buoy; apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb")
	}
	previous := measure("plain")
	t.Logf("in a minute, three daemons and bridges use %v; those of %s use %v", now, releases.Newest, previous)
	if now > previous+previous/10 { // Two measurements of the same build differ by some percent.
		t.Error("that is more")
	}
}

// readProcessorTime returns how long the daemons and the bridges of all machines have run.
func (s *failoverScene) readProcessorTime() (used time.Duration) {
	s.t.Helper()
	for _, m := range s.machines {
		for text := range strings.FieldsSeq(m.run("systemctl show --value --property CPUUsageNSec buoy buoy-bridge")) {
			d, err := time.ParseDuration(text + "ns")
			m.must(err)
			used += d
		}
	}
	return used
}

// TestFiguresOfSlowDisks measures failovers while each fsync is slow on all members.
func TestFiguresOfSlowDisks(t *testing.T) {
	figures := beginFailoverFigures(t)
	s := installFailoverSystems(newSceneWithSlowDisks(t))
	startBuoyWith := func(delay time.Duration) func(*failoverScene) {
		return func(s *failoverScene) {
			s.startBuoy("plain")
			s.setFsyncDelay(delay)
		}
	}
	s.measureTable(&figures, failoverTable{
		command: "make -C test measure TABLE=slow-disks", cloud: time.Second, samples: 3,
		systems: []failoverSystem{
			{"buoy, 100 ms per fsync", startBuoyWith(100 * time.Millisecond)},
			{"buoy, 250 ms per fsync", startBuoyWith(250 * time.Millisecond)},
			newKeepalivedSystem("keepalived, any disk", lab.Tuned.Advert),
		},
		faults: []failoverFault{
			{
				name: "the power is cut", begin: (*machine).cutPower, end: (*machine).switchOn,
				limits: []time.Duration{5 * time.Second, 20 * time.Second},
			},
			{
				name:   "HAProxy is stopped",
				begin:  func(m *machine) { m.run("systemctl stop haproxy") },
				end:    func(m *machine) { m.run("systemctl start haproxy") },
				limits: []time.Duration{6 * time.Second, 6 * time.Second},
			},
		},
	})
	publish(t, "docs/benchmarks.md", "slow-disks", figures.Markdown())
}

// TestFiguresOfStoppedServer gives each balancer a server of its own, with HAProxy's default checks, and stops the holder's.
func TestFiguresOfStoppedServer(t *testing.T) {
	const cloudTime = time.Second
	figures := beginFailoverFigures(t)
	s := installFailoverSystems(newScene(t))
	stopServer := map[*machine]func(){}
	for _, m := range s.machines {
		stopServer[m] = m.startOwnServer()
		m.run(fmt.Sprintf("sed -i '/server app2/d; s/%s:8080/%s/' /etc/haproxy/haproxy.cfg", backend1, m.formatOwnServer()))
	}
	s.keepFiles("plain")
	// Without this line, keepalived's script would never notice.
	runOnAll(s.machines, `sed -i 's/^\tmonitor-uri .*/&\n\tmonitor fail if { nbsrv(app) lt 1 }/' /etc/haproxy/haproxy.cfg`)
	s.keepFiles("monitored")
	s.measureTable(&figures, failoverTable{
		command: "make -C test measure TABLE=stopped-server", cloud: cloudTime, samples: 5,
		systems: []failoverSystem{
			buoyFromSetup,
			{"keepalived with `monitor fail`", func(s *failoverScene) { s.startKeepalived("monitored", lab.Tuned.Advert) }},
		},
		faults: []failoverFault{{
			name:   "its only server stops",
			begin:  func(m *machine) { stopServer[m]() },
			end:    func(m *machine) { stopServer[m] = m.startOwnServer() },
			limits: []time.Duration{9*time.Second + cloudTime},
		}},
	})
	publish(t, "docs/benchmarks.md", "stopped-server", figures.Markdown())
}

// formatOwnServer returns the address of the server that only m uses.
func (m *machine) formatOwnServer() string {
	return backend1 + ":900" + strings.TrimPrefix(m.name, "lb")
}

// startOwnServer starts the server that only m uses. After stop, its connections are closed, and new ones are refused.
func (m *machine) startOwnServer() (stop func()) {
	m.t.Helper()
	return serve(m.t, m.formatOwnServer(), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}
