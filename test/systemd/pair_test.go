//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// hookLog has a line for each run of the hooks, such as BACKUP>MASTER. The first line after a stop has no former state.
const hookLog = "/var/lib/buoy/hooks.log"

// TestMonthOfAPair is the month on two machines that `buoy setup --pair` has set up. Then one of them leaves the pair, goes back
// to the previous release and returns, and at last the holder is lost.
func TestMonthOfAPair(t *testing.T) {
	s := newScene(t)
	s.pair = true
	older := buildPreviousRelease(t)
	routeReservedIP(t, s.bootOnDigitalOcean(time.Second))
	s.setUp()
	if strings.Contains(s.advice, "third") || !advice.MatchString(s.advice) {
		t.Errorf("setup must advise the bridge, and no third machine:\n%s", s.advice)
	}
	for _, m := range s.machines {
		m.logHooks()
	}
	s.month()

	s.holder.copyToHome(older)
	s.measure(operation{name: "downgraded and upgraded", do: (*machine).downgradeAndReturn, ends: true, unpairs: true}, s.holder)
	s.loseHolder()
}

// logHooks makes the daemon write hookLog.
func (m *machine) logHooks() {
	m.t.Helper()
	m.writeFile("/usr/local/bin/log-hook", "#!/bin/sh\necho \"$BUOY_PREVIOUS>$BUOY_STATE\" >>"+hookLog+"\n")
	m.run(`chmod 755 /usr/local/bin/log-hook
		echo 'hooks: {notify: /usr/local/bin/log-hook}' >>/etc/buoy/buoy.yaml
		systemctl restart buoy`)
	m.awaitOutput("its first hook has run", "cat "+hookLog, ">")
}

// stateOf returns the state of m at rest, as hooks get it.
func (s *scene) stateOf(m *machine) string {
	if m == s.holder {
		return "MASTER"
	}
	return "BACKUP"
}

// readHooks waits until the hooks of m have run for its state at rest, and returns all lines of hookLog.
func (s *scene) readHooks(m *machine) []string {
	s.t.Helper()
	m.awaitOutput("its hooks know its state", "tail -n 1 "+hookLog, ">"+s.stateOf(m)+"\n")
	return strings.Fields(m.run("cat " + hookLog))
}

// watchHooks begins to watch the hooks of a pair while o is done to target. The function that it returns wants no hook to have
// run, unless o is a fault, a move or a stop, or ends the pair.
func (s *scene) watchHooks(o operation, target *machine) (check func()) {
	s.t.Helper()
	if !s.pair {
		return func() {}
	}
	before := map[*machine]int{}
	for _, m := range s.machines {
		before[m] = len(s.readHooks(m))
	}
	movesAddress := o.moves && target == s.holder
	return func() {
		s.t.Helper()
		for _, m := range s.machines {
			ran, state := s.readHooks(m)[before[m]:], s.stateOf(m)
			s.t.Logf("%s on %s: the hooks of %s: %q", o.name, target.name, m.name, ran)
			if o.down || o.unpairs || movesAddress || (o.moves && m == target) {
				continue
			}
			if slices.ContainsFunc(ran, func(line string) bool { return !o.stops || (line != ">"+state && line != state+">STOP") }) {
				s.t.Errorf("%s on %s: %s stays %s, but has run hooks for %q:\n%s", o.name, target.name, m.name, state, ran,
					m.runIgnoringStatus("journalctl --no-pager --unit buoy --lines 30 --output short-precise"))
			}
		}
	}
}

// awaitBridgesOff waits until no bridge of a pair relays. A bridge that has started before HAProxy may relay for a second after
// the boot, and its only target may be the machine that the next operation shuts down.
func (s *scene) awaitBridgesOff() {
	s.t.Helper()
	if !s.pair {
		return
	}
	const lastMode = `{ echo bridge off:; journalctl --no-pager --unit buoy-bridge; } | grep -oE 'bridge (on|off|impossible):' | tail -n 1`
	for _, m := range s.machines {
		m.awaitOutput("its bridge is off", lastMode, "off")
	}
}

// downgradeAndReturn ends the pair as docs/pair.md says, replaces the program by the file older and back, and then makes the
// machines a pair again.
func (m *machine) downgradeAndReturn() {
	m.t.Helper()
	const allVote = "voters  2 of 2 up; one failure loses the quorum"
	m.run("sed -i '/^pair:/d' /etc/buoy/buoy.yaml; buoy reload; cp /usr/bin/buoy newer.bin")
	m.awaitOutput("both vote", "buoy status", allVote)
	for _, program := range []string{"older", "newer.bin"} {
		m.runAndAwaitRestart("buoy", "install -m 755 "+program+" /usr/bin/buoy; systemctl restart buoy")
		m.awaitOutput("both vote with "+program, "buoy status", allVote)
		m.awaitOutput("its hooks have run", "journalctl --no-pager _PID=$(systemctl show --property MainPID --value buoy)", "hook done")
	}
	if shown := m.runInTerminal("sudo buoy setup --pair", answerYes); !strings.Contains(shown, "+ pair: true") {
		m.t.Error("setup does not show its change")
	}
}

// loseHolder pulls the holder's cable, and wants the standby to take over. The two are a pair again when the cable is back.
func (s *scene) loseHolder() {
	s.t.Helper()
	lost := s.holder
	standby := s.machines[1-slices.Index(s.machines, lost)]
	began := time.Now()
	runOnHost(s.t, "ip", "link", "set", lost.name, "down")
	standby.awaitOutput("it has taken over", "tail -n 1 "+hookLog, "BACKUP>MASTER")
	s.awaitServedBy(standby.name)
	s.t.Logf("%s is MASTER after %v", standby.name, time.Since(began))
	runOnHost(s.t, "ip", "link", "set", lost.name, "up")
	s.rest("the holder was lost")
	if s.holder != standby {
		s.t.Error("the address has moved back")
	}
	s.readHooks(lost)
}
