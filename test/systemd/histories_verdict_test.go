//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// These histories have a red status while clients are served. The verdict must then not be certain.

const (
	mayNotBeServed = "Clients may not be served"
	notServed      = "Clients are not served"
)

// TestHistoryVerdictWithoutMonitorLines deploys a haproxy.cfg without setup's monitor-uri and bind.
func TestHistoryVerdictWithoutMonitorLines(t *testing.T) {
	lb1 := deployFormerConfiguration(t, "true")
	lb1.run("systemctl start haproxy")
	lb1.awaitVerdict(mayNotBeServed)
	lb1.editHAProxy("s/:80$/:8000/") // The check fails as before, but now the clients' port is closed too.
	lb1.awaitVerdict(notServed)
}

// TestHistoryVerdictWithoutStatsSocket deploys a haproxy.cfg that also lacks the stats socket.
func TestHistoryVerdictWithoutStatsSocket(t *testing.T) {
	deployFormerConfiguration(t, deleteStatsSocket)
}

// TestHistoryVerdictWithoutSocketOrControlGroup also puts another program into HAProxy's control group. As with control
// groups of version 1, buoy then cannot tell which sockets are HAProxy's.
func TestHistoryVerdictWithoutSocketOrControlGroup(t *testing.T) {
	deployFormerConfiguration(t, deleteStatsSocket+"; "+shareControlGroup)
}

// TestHistoryAfterKeepalivedVerdictWithHiddenSockets deploys a haproxy.cfg that binds only the floating IP, while buoy
// cannot tell which sockets are HAProxy's. The port is then closed at the member's own address, but open for clients.
func TestHistoryAfterKeepalivedVerdictWithHiddenSockets(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/24")
	lb1, lb2 := n.machines[0], n.machines[1]
	for _, m := range []*machine{lb2, lb1} {
		m.editHAProxy(`s/bind 127.0.0.2:80/&\n\tbind ` + m.address + ":80/")
		m.run(shareControlGroup)
	}
	n.awaitOnlyHolder(lb1)
	for _, m := range []*machine{lb2, lb1} {
		m.run("cp /etc/haproxy/haproxy.cfg.before* /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
		lb1.awaitStatus(m.name+" is in FAULT", func(v view.Status) bool {
			member, _ := v.Member(m.name)
			return member.State == view.StateFault
		})
	}
	lb1.awaitVerdict(mayNotBeServed)
	n.wantNoFailure("the former configuration", func() {
		for end := time.Now().Add(3 * fsm.BrokenAfter); time.Now().Before(end); time.Sleep(time.Second) {
			if text := lb1.runIgnoringStatus("buoy status"); !strings.HasPrefix(text, mayNotBeServed) {
				t.Errorf("clients are served, and lb1 says:\n%s", text)
				return
			}
		}
	})
	lb1.editHAProxy("s/:80 /:8000 /")
	lb1.awaitVerdict(notServed)
}

// shareControlGroup puts another program into HAProxy's control group.
const shareControlGroup = `cd /etc/systemd/system; mkdir -p haproxy.service.d
	printf '[Service]\nExecStartPost=setsid --fork sleep infinity\n' >haproxy.service.d/more.conf
	systemctl daemon-reload; systemctl restart haproxy`

const deleteStatsSocket = "sed -i '/stats socket/d' /etc/haproxy/haproxy.cfg"

// deployFormerConfiguration runs script and then setup on each machine, and undoes setup's changes to haproxy.cfg.
// It returns the holder, on which HAProxy is stopped at the end.
func deployFormerConfiguration(t *testing.T, script string) *machine {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	for _, m := range s.machines {
		m.run(script)
		m.editHAProxy("s/bind :80$/bind " + anchor.String() + ":80/")
		m.run("cp /etc/haproxy/haproxy.cfg former.cfg")
	}
	s.setUp()
	s.awaitGreen()
	lb1 := s.machines[0]
	lb1.runAndLog("diff former.cfg /etc/haproxy/haproxy.cfg")
	for _, m := range slices.Backward(s.machines) {
		m.run("cp former.cfg /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
		lb1.awaitStatus(m.name+" is in FAULT", func(v view.Status) bool {
			member, _ := v.Member(m.name)
			return member.State == view.StateFault
		})
	}
	s.wantDoubtWhileServed(25*time.Second, s.machines...) // The cause in haproxy.cfg is found within this time.

	lb1.run("systemctl restart haproxy")
	lb1.awaitVerdict(mayNotBeServed)
	lb1.run("systemctl restart buoy")
	lb1.awaitFindingCode(view.HealthDegraded, view.HolderDown, lb1)
	s.wantDoubtWhileServed(5*time.Second, s.machines...)

	lb1.run("pkill -STOP haproxy")
	lb1.awaitVerdict(notServed)
	lb1.run("pkill -CONT haproxy")
	lb1.awaitVerdict(mayNotBeServed)
	lb1.run("systemctl stop haproxy")
	lb1.awaitVerdict(notServed)
	return lb1
}

// TestHistoryVerdictOfSilentHolder cuts the holder off from the members while the API is down.
func TestHistoryVerdictOfSilentHolder(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	s.setUp()
	s.awaitGreen()
	lb1, lb2 := s.machines[0], s.machines[1]
	cloud.Inject(dotest.Fault{Effect: dotest.Refuse})
	lb1.addFirewallRules("input tcp dport 7400 drop", "output tcp dport 7400 drop")
	lb2.awaitFindingCode(view.HealthDegraded, view.HolderDown, lb1)
	s.wantDoubtWhileServed(10*time.Second, s.machines[1:]...)
	lb2.awaitOutput("the history has the doubt", "buoy history --faults | tr -s '\n ' ' '", "Clients may have been affected")
}

// TestHistoryVerdictOfWitness lets the witness lead, by a recovery there, while the holder serves without its daemon.
func TestHistoryVerdictOfWitness(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	lb1, lb2, witness := s.machines[0], s.machines[1], s.machines[2]
	witness.run("apt purge --yes haproxy")
	s.setUp()
	s.awaitGreen()
	for _, m := range []*machine{lb2, lb1, witness} {
		m.run("systemctl stop buoy")
	}
	witness.runAndLog("runuser -u buoy -- buoy recover 2>&1; systemctl start buoy")
	witness.awaitFindingCode(view.HealthDegraded, view.Unheld, witness)
	s.wantDoubtWhileServed(5*time.Second, witness)
}

// TestHistoryVerdictOfOldView stalls the disk of a member while the holder's HAProxy is down. The member misses
// the repair, and the next leader.
func TestHistoryVerdictOfOldView(t *testing.T) {
	s := setUpWithFsyncDelay(t, 0)
	s.awaitGreen()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	for _, m := range slices.Backward(s.machines) {
		m.run("systemctl stop haproxy")
	}
	lb3.awaitVerdict(notServed)
	lb1.run("buoy pause; buoy resume") // A follower learns of a commit only with the next entry.
	lb3.setFsyncDelay(time.Minute)
	lb2.run("systemctl start haproxy")
	s.awaitServedBy("lb2")
	lb2.awaitStatus("lb2 leads", func(v view.Status) bool { return v.Raft.Leader == "lb2" })
	s.wantDoubtWhileServed(5*time.Second, lb3)
	lb3.addFirewallRules("output ip daddr " + lb1.address + " drop")
	lb3.awaitFindingCode(view.HealthDegraded, view.OwnView, nil)
	s.wantDoubtWhileServed(5*time.Second, lb3)
}

// awaitVerdict waits until the first line of the status on m begins with verdict.
func (m *machine) awaitVerdict(verdict string) {
	m.t.Helper()
	m.awaitStatus(verdict, func(v view.Status) bool { return strings.HasPrefix(v.Verdict(), verdict) })
}

// wantDoubtWhileServed fails the test if, within d, a request fails or one of the machines has another verdict than
// mayNotBeServed.
func (s *scene) wantDoubtWhileServed(d time.Duration, machines ...*machine) {
	s.t.Helper()
	client := startPollingClient(s.t, s.deliver)
	defer client.stop()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		for _, m := range machines {
			if text := m.runIgnoringStatus("buoy status"); !strings.HasPrefix(text, mayNotBeServed) {
				s.t.Errorf("clients are served, and %s says:\n%s", m.name, text)
				m.runAndLog("buoy status --json | grep '\"output\"'")
				return
			}
		}
	}
	machines[0].runAndLog("buoy status")
}
