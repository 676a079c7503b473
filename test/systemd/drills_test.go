//go:build machines

package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file are the drills of a user's first hour. Each compares the status and the history with what a client gets.

// drill is a fault of the holder, and its repair.
type drill struct {
	begin, end func(*machine)
	topic      view.Topic
}

func TestDrillStopHAProxy(t *testing.T) {
	runDrill(t, drill{func(m *machine) { m.run("systemctl stop haproxy") }, func(m *machine) { m.run("systemctl start haproxy") }, view.TopicBalancer})
}

func TestDrillHangHAProxy(t *testing.T) {
	runDrill(t, drill{signalWorker(unix.SIGSTOP), signalWorker(unix.SIGCONT), view.TopicBalancer})
}

func TestDrillStopBackend(t *testing.T) {
	runDrill(t, drill{func(m *machine) { m.addFirewallRules(lostServers) }, (*machine).removeFirewallRules, view.TopicServers})
}

func TestDrillCloseFirewall(t *testing.T) {
	runDrill(t, drill{func(m *machine) { m.addFirewallRules(closedFirewall) }, (*machine).removeFirewallRules, view.TopicOutside})
}

func TestDrillPullPublicLink(t *testing.T) {
	runDrill(t, drill{func(m *machine) { m.addFirewallRules(closedFirewall, lostAPI, lostMetadata) }, (*machine).removeFirewallRules, view.TopicOutside})
}

func TestDrillPullPrivateLink(t *testing.T) {
	runDrill(t, drill{func(m *machine) { m.cutPrivateLink(); m.addFirewallRules(lostServers) }, (*machine).removeFirewallRules, view.TopicContact})
}

func TestDrillPowerOff(t *testing.T) {
	runDrill(t, drill{(*machine).cutPower, (*machine).switchOn, view.TopicContact})
}

func TestDrillPowerOffTwo(t *testing.T) {
	s := newLossScene(t, false)
	for round := range 2 {
		time.Sleep(2 * view.SameFaultGap) // The history counts a fault that returns sooner as the same incident.
		began := time.Now()
		survivor, lost, _ := s.loseMajority()
		s.watchStatus(round, func() bool {
			return slices.ContainsFunc(survivor.readFaults(began), func(f view.Fault) bool {
				return f.Member == s.holder.name && f.Health == view.HealthDegraded
			})
		})
		switchOnTogether(lost)
		s.awaitRest()
	}
	t.Log(s.holder.run("buoy status; buoy history --faults"))
}

// runDrill lets two holders in turn suffer d. Each incident must be one entry of the history, whose outage the client has noticed.
func runDrill(t *testing.T, d drill) {
	t.Helper()
	s := newLossScene(t, false)
	for round := range 2 {
		c := startPollingClient(t, s.deliver)
		time.Sleep(restTime)
		faulty, others := s.pick(true)
		began := time.Now()
		d.begin(faulty)
		s.watchStatus(round, func() bool {
			v, err := others[0].readStatus()
			return err == nil && v.IsSettled() && v.Addresses[0].Holder != faulty.name
		})
		s.awaitServedBy(others[0].name, others[1].name)
		d.end(faulty)
		s.awaitRest()
		c.end()
		c.done.Wait()
		t.Logf("%d requests have failed, and the client's longest gap was %v\n%s", len(c.errors), c.gap, faulty.run("buoy status; buoy history --faults"))
		faults := faulty.readFaults(began)
		if len(faults) != 1 || faults[0].Member != faulty.name || faults[0].Topic != d.topic {
			t.Fatalf("want one fault of %s: %+v", faulty.name, faults)
		}
		if len(faults[0].Outages) > 0 && len(c.errors) == 0 && c.gap < faults[0].Outages[0].Until.Sub(faults[0].Outages[0].At)/2 {
			t.Errorf("the history has an outage that the client has not had: %+v", faults[0])
		}
	}
}

const (
	// restTime is the pause before a drill, in which buoy gets to know the site's traffic, and the last drill becomes history.
	restTime = time.Minute
	// drillTime is how long a fault lasts at least, so that its late effects show too.
	drillTime = 35 * time.Second
)

// watchStatus logs each new verdict and finding on the running machines, until isDone returns true.
func (s *lossScene) watchStatus(round int, isDone func() bool) {
	s.t.Helper()
	began, shown := time.Now(), map[string]bool{}
	running := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return !m.systemd.Running() })
	running[0].awaitStatus("the drill has had its effect", func(view.Status) bool {
		for _, m := range running {
			text, _, _ := strings.Cut(m.runIgnoringStatus("buoy status"), "\ncluster ")
			if first, _, _ := strings.Cut(text, "\n"); len(first) > 80 || !strings.HasPrefix(first, "Clients ") {
				s.t.Errorf("%s: the first line is no verdict: %s", m.name, first)
			}
			if strings.Contains(text, "dial tcp") {
				s.t.Errorf("%s shows a raw error:\n%s", m.name, text)
			}
			if !shown[text] {
				s.t.Logf("after %.1f s on %s:\n%s", time.Since(began).Seconds(), m.name, text)
			}
			shown[text] = true
		}
		return time.Since(began) > drillTime && isDone()
	})
	for _, m := range running {
		m.keepPage(fmt.Sprint("round ", round))
	}
}

// readFaults returns the incidents in the history that have begun after since. A silent member counts from its last
// answer, which may have come a second earlier.
func (m *machine) readFaults(since time.Time) (faults []view.Fault) {
	m.t.Helper()
	var all []view.Event
	m.must(json.Unmarshal([]byte(m.run("buoy history --faults --json")), &all))
	for _, e := range all {
		if e.Fault != nil && e.Fault.PartOf == nil && e.At.After(since.Add(-2*time.Second)) {
			faults = append(faults, *e.Fault)
		}
	}
	return faults
}
