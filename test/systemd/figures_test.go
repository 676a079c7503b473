//go:build full

package systemd

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/lab/report"
	"github.com/buoy-lb/buoy/test/testutil"
)

// reactions is how often each reaction is measured: after more faults in ten minutes, all balancers are damped.
const reactions = 4

// TestFiguresOfAMonth writes into docs/benchmarks.md what clients notice of an ordinary month, and how long after the end
// of HAProxy the cloud is asked.
func TestFiguresOfAMonth(t *testing.T) {
	version := os.Getenv("BUOY_MONTH")
	if version == "" {
		t.Skip("run it with: make month")
	}
	load, _, _ := strings.Cut(string(read(t, "/proc/loadavg")), " ")
	s, cloud := onDigitalOcean(t, 5*time.Second)
	s.setUp()
	var b bytes.Buffer
	b.WriteString("| Operation | Failed requests | Longest gap | Moves | Downloads cut |\n| --- | --: | --: | --: | --: |\n")
	for _, r := range s.month() {
		cut := 0
		if r.cut {
			cut = 1
		}
		fmt.Fprintf(&b, "| %s | %d | %v | %d | %d |\n", r.operation, r.failed, r.gap.Round(time.Millisecond), r.moves, cut)
	}
	cloud.SetLatency(dotest.Fixed(100 * time.Millisecond))
	killed, stopped := reactionTimes(t, cloud, s.machines)
	fmt.Fprintf(&b, "\nFrom the death of HAProxy until the cloud is asked, without the bridge, in %d samples each: %s after `systemctl stop haproxy`, and %s if "+
		"systemd does not manage it.\n\n", reactions, stopped, killed)
	fmt.Fprintf(&b, "Measured on %s with buoy %s on %d cores, load %s, by `make month`.\n",
		time.Now().UTC().Format(time.DateOnly), version, runtime.NumCPU(), load)
	publish(t, "docs/benchmarks.md", "month", b.Bytes())
}

// publish writes figures into a block of a page.
func publish(t *testing.T, page, block string, figures []byte) {
	t.Helper()
	text, err := report.Update(read(t, page), block, figures)
	if err == nil {
		err = os.WriteFile(page, text, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// reactionTimes measures the reaction to the death of a HAProxy that systemd does not manage, and of one that it is stopping.
func reactionTimes(t *testing.T, cloud *dotest.Server, all []*machine) (killed, stopped string) {
	t.Helper()
	each(all, "systemctl stop haproxy buoy-bridge") // with the bridge, the cloud has time
	killed = measureReactions(t, cloud, all, "haproxy -W -D -f /etc/haproxy/haproxy.cfg", func(*machine) {})
	each(all, `pkill haproxy; mkdir /etc/systemd/system/haproxy.service.d
		printf '[Service]\nExecStop=/bin/sleep 1h\n' >/etc/systemd/system/haproxy.service.d/slow.conf; systemctl daemon-reload`)
	stopped = measureReactions(t, cloud, all, "systemctl start haproxy", func(m *machine) {
		m.run("systemctl stop --no-block haproxy")
		m.until("systemd is stopping HAProxy", "systemctl is-active haproxy || true", "deactivating")
	})
	return killed, stopped
}

// measureReactions kills the HAProxy of whichever machine has the address, and returns how long after that the cloud is
// asked to move it. start is the command that starts HAProxy, and before runs before it is killed.
func measureReactions(t *testing.T, cloud *dotest.Server, all []*machine, start string, before func(m *machine)) string {
	t.Helper()
	each(all, start)
	startAnew(t, cloud, all)
	var took []time.Duration
	for range reactions {
		m := all[cloud.Holder(floatingIP)-firstDroplet-1]
		m.until("it leads, as at rest", "buoy status", "leader "+m.name)
		time.Sleep(2 * time.Second) // a new leader waits until the last one can no longer write
		before(m)
		asked, worker := len(cloud.Writes(time.Time{})), m.haproxy("--newest")
		died := time.Now()
		m.must(unix.Kill(worker, unix.SIGKILL))
		testutil.Eventually(t, "the cloud is asked after HAProxy has died on "+m.name, func() bool { return len(cloud.Writes(time.Time{})) > asked })
		took = append(took, cloud.Writes(time.Time{})[asked].Arrived.Sub(died))
		m.run("systemctl kill --signal=KILL haproxy || true; while pkill -KILL haproxy; do sleep 0.02; done; " + start)
		m.until("all are well", "buoy status | grep -c 'haproxy ok'", "3")
	}
	slices.Sort(took)
	return fmt.Sprintf("%.0f to %.0f ms", took[0].Seconds()*1e3, took[len(took)-1].Seconds()*1e3)
}

// startAnew forms a new cluster, which knows of no faults, and in which nobody takes the address back.
func startAnew(t *testing.T, cloud *dotest.Server, all []*machine) {
	t.Helper()
	each(all, "systemctl stop buoy")
	each(all, "grep ^preempt: /etc/buoy/buoy.yaml || echo preempt: false >>/etc/buoy/buoy.yaml")
	each(all, "rm -r /var/lib/buoy/*; systemctl start buoy")
	all[0].run("buoy init --take-over")
	for _, m := range all[1:] {
		m.run("buoy join " + all[0].address)
	}
	holds(t, cloud, 1)
	all[0].until("all are members", "buoy status", "survives the loss of 1")
}

// haproxy returns the process ID, as this host sees it, of m's oldest or newest HAProxy process.
func (m *machine) haproxy(which string) int {
	m.t.Helper()
	out, err := exec.Command("pgrep", which, "--ns", strconv.Itoa(m.systemd.PID()), "--nslist", "pid", "haproxy").Output()
	m.must(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
	m.must(err)
	return pid
}
