//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/releases"
	"github.com/buoy-lb/buoy/test/testutil"
)

// returnsIn is how soon HAProxy must serve again to keep the address for certain: buoy waits for 2 s, and its checks must
// have passed by then.
const returnsIn = 1500 * time.Millisecond

// toleratedPause is how long HAProxy may leave requests unanswered before that counts as a hang.
const toleratedPause = 450 * time.Millisecond

// endsIn is how soon a daemon has to end when it is restarted, whatever is connected to it. One of them does, unless
// this host stalls.
const endsIn = 300 * time.Millisecond

// The months on machines that `buoy setup` has set up. Only drains and reboots of the holder may move the address, and
// requests may fail only while HAProxy is down. On an own network, docs/layer2.md names further moves.
//
// The gate runs this month, because it has the README's installation and an upgrade.
func TestGateMonthOnDigitalOcean(t *testing.T) {
	s, _ := onDigitalOcean(t, 5*time.Second)
	s.setUp()
	s.month()
	s.checkFailover()
}

func TestMonthOnHetzner(t *testing.T) {
	s := onHetzner(t, time.Second)
	s.setUp()
	s.month()
	s.checkFailover()
}

func TestMonthOnAWS(t *testing.T) {
	s, region := onAWS(t, 3*time.Second)
	s.setUp()
	s.month()
	s.checkFailover()
	s.hidesCredentials(region)
}

func TestMonthOnLayer2(t *testing.T) {
	s := onLayer2(t)
	s.setUp()
	s.month()
	const query = `count_over_time(buoy_findings{code="clients_missing"}[1d])`
	if warnings, err := s.prometheus.query(t.Context(), query); err != nil || len(warnings) > 0 {
		t.Errorf("clients have seemed to be missing: %v, %v", warnings, err)
	}
	s.checkFailover()
}

// month does to the machines what operators do in an ordinary month, and returns what the clients have noticed of it.
func (s *scene) month() (rows []row) {
	s.t.Helper()
	s.applySetupAdvice()
	for _, m := range s.machines {
		m.visit()
	}
	s.prometheus = startPrometheus(s.t, s.machines)
	s.rest("setup")
	installed := s.installed()
	for _, o := range s.operations() {
		rows = append(rows, s.measure(o, s.holder))
	}
	s.installNewestRelease()
	for _, o := range []operation{
		{name: "buoy upgraded", do: func(m *machine) { m.upgrade(m.name) }, ends: true},
		{name: "rebooted", do: func(m *machine) { m.reboot(); m.visit() }, moves: true},
	} {
		for _, m := range s.machines {
			rows = append(rows, s.measure(o, m))
		}
	}
	if now := s.installed(); now != installed {
		s.t.Errorf("this is not what `buoy setup` has installed:\n%s\nbut\n%s", installed, now)
	}
	s.prometheus.wokeNobody(s.t)
	quickest := waitLimit
	for _, r := range rows {
		s.t.Logf("%+v", r)
		if r.ended > 0 {
			quickest = min(quickest, r.ended)
		}
	}
	if quickest > endsIn && !hostHasStalled.Load() {
		s.t.Errorf("no daemon ended in less than %v", quickest)
	}
	return rows
}

// installNewestRelease takes each machine back to the package that users run, as docs/upgrading.md says. So the month's upgrade
// is the one that users will make.
func (s *scene) installNewestRelease() {
	s.t.Helper()
	deb := packPreviousRelease(s.t, "released.deb")
	const install = "apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb"
	goBack := operation{name: "back to " + releases.Newest, do: replacesDaemon(install), ends: true}
	for _, m := range s.machines {
		m.copyToHome(deb)
		s.t.Logf("%+v", s.measure(goBack, m))
	}
}

// row is what clients have noticed of an operation.
type row struct {
	operation string
	failed    int           // requests
	gap       time.Duration // the longest time between two answers
	moves     int
	cut       bool          // the download
	ended     time.Duration // how long the daemon took to end
	took      time.Duration // the operation itself
}

// measure carries out o on m.
func (s *scene) measure(o operation, m *machine) row {
	s.t.Helper()
	name, allowed := o.name+" ("+m.name+", a standby)", 0
	at, via := s.deliver()
	holder := s.holder
	if m == holder {
		name = o.name
		if o.moves || (o.ends && via == "") {
			allowed = 1
		}
	}
	s.awaitBridgesOff()
	checkHooks := s.watchHooks(o, m)
	c, d := startPollingClient(s.t, s.deliver), newDownload(s.t, at)
	began := time.Now()
	o.do(m)
	ended := time.Now()
	s.rest(name)
	c.end()
	c.done.Wait()
	seen := row{name, len(c.failed), c.gap, c.moves, d.stop(), 0, ended.Sub(began)}
	checkHooks()
	if o.ends {
		seen.ended = m.stopTook()
	}
	if o.down && seen.gap >= returnsIn {
		s.t.Logf("%s: on this busy machine that took %v, so the address may have moved", name, seen.gap)
		return seen
	}
	if hostHasStalled.Load() && seen.gap >= toleratedPause && holder.hasHungSince(began) {
		s.t.Logf("%s: on this busy machine HAProxy did not answer for %v, which is a reason to move the address", name, seen.gap)
		return seen
	}
	mayFail := o.down || (via == "" && allowed > 0)
	for _, f := range c.failed {
		if !mayFail || f.ended.Before(began) || f.began.After(ended) {
			s.t.Errorf("%s: it took %v, and a request failed after %v: %q", name, ended.Sub(began), f.began.Sub(began), c.errors)
			break
		}
	}
	if seen.moves > allowed {
		s.t.Errorf("%s: %d moves, want %d at most; clients waited for up to %v; this host has stalled: %v\n%s",
			name, seen.moves, allowed, seen.gap, hostHasStalled.Load(), m.run("buoy history -n 3"))
		for _, member := range s.machines {
			s.t.Errorf("%s: the log of %s:\n%s", name, member.name, member.readLogSince(began))
		}
	}
	if seen.cut && !o.down && allowed == 0 {
		s.t.Errorf("%s: it cut the download", name)
	}
	return seen
}

// hasHungSince reports whether the machine's daemon has found HAProxy hung since the time began. The history need not
// say so: if the daemon ends during the hang, the address moves because buoy is not running.
func (m *machine) hasHungSince(began time.Time) bool {
	m.t.Helper()
	return strings.Contains(m.readLogSince(began), fsm.Check{Cause: fsm.CauseHung}.Describe("this machine"))
}

// readLogSince returns what the daemon and the bridge have logged since the time began.
func (m *machine) readLogSince(began time.Time) string {
	m.t.Helper()
	return m.run(fmt.Sprintf("journalctl --no-pager --output short-precise --unit 'buoy*' --since @%d", began.Unix()))
}

// stopTook returns how long the daemon took to end when systemd last stopped it; 0 if it has not since the boot.
func (m *machine) stopTook() time.Duration {
	m.t.Helper()
	var began, ended int64
	_, err := fmt.Sscan(m.run("systemctl show --value --property ActiveExitTimestampMonotonic --property InactiveEnterTimestampMonotonic buoy"), &began, &ended)
	m.must(err)
	return time.Duration(ended-began) * time.Microsecond
}

// rest waits until every machine and Prometheus say that nothing is wrong, and the status pages are open. It finds
// out which machine has the address.
func (s *scene) rest(after string) {
	s.t.Helper()
	testutil.Eventually(s.t, "all are well after: "+after, func(ctx context.Context) error {
		s.holder = nil
		for _, m := range s.machines {
			out := m.runIgnoringStatus("buoy status --json")
			var v view.Status
			if err := json.Unmarshal([]byte(out), &v); err != nil {
				return fmt.Errorf("%s: %s", m.name, out)
			}
			a := v.Addresses[0]
			survivesLoss := v.Raft.Tolerates == 1
			if s.pair {
				survivesLoss = v.Raft.Voters == 1 && v.Raft.Leader != a.Holder
			}
			switch {
			case !hasNoFinding(v) || v.Pair != s.pair || !survivesLoss || a.State != view.AddressClaimed || a.Moving != nil:
				return fmt.Errorf("%s\nsays %s; this host has stalled: %v", m.runIgnoringStatus("buoy status"), m.name, hostHasStalled.Load())
			case !m.visitors.Load().page.Load():
				return fmt.Errorf("%s: the status page is not open", m.name)
			}
			i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == a.Holder })
			if s.holder != nil && s.holder != s.machines[i] {
				return fmt.Errorf("%s says that the address is at %s", m.name, a.Holder)
			}
			s.holder = s.machines[i]
		}
		return s.prometheus.seesRest(ctx, len(s.machines))
	})
}

// advice is what setup tells people to type on each balancer.
var advice = regexp.MustCompile(`(?m)^ {4}(sudo buoy setup --bridge)$`)

// applySetupAdvice runs `buoy setup --bridge` on every machine, if the last `buoy setup` recommended that command.
func (s *scene) applySetupAdvice() {
	s.t.Helper()
	for _, found := range advice.FindAllStringSubmatch(s.advice, -1) {
		for _, m := range s.machines {
			m.runInTerminal(found[1], answerYes)
		}
	}
}

// installed returns the configuration of all machines, and what is switched on there. All of that must be running.
func (s *scene) installed() string {
	s.t.Helper()
	var all strings.Builder
	for _, m := range s.machines {
		// On a busy machine, systemd may need longer for this list than systemctl waits.
		m.awaitOutput("it lists its units", "systemctl list-unit-files --no-legend --state enabled >units && echo listed", "listed\n")
		all.WriteString(m.run(`cat /etc/buoy/buoy.yaml /etc/haproxy/haproxy.cfg
			find /etc/systemd/system /etc/sysctl.d | sort
			for unit in $(grep -vxFf enabled units | cut -d ' ' -f 1); do
				echo $unit; systemctl is-active --quiet $unit || echo does not run
			done`))
		m.awaitContentDoctor()
	}
	if strings.Contains(all.String(), "\ndoes not run\n") {
		s.t.Errorf("`buoy setup` has enabled what does not run:\n%s", &all)
	}
	return all.String()
}
