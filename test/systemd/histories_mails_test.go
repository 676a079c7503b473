//go:build machines

package systemd

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file have two balancers and a witness on an own network, and an operator who has nothing but mail.

// rebootFor reboots m, and keeps it off for the time d.
func (n *ownNetwork) rebootFor(m *machine, d time.Duration) {
	m.endWith("systemctl reboot")
	time.Sleep(d)
	n.switchOn(m)
}

func (n *ownNetwork) switchOn(m *machine) {
	m.boot()
	n.configureNetwork(m)
	m.awaitBoot()
}

// killBuoyForGood kills the daemon, and keeps systemd from restarting it. Unlike a clean stop, that is mailed within
// seconds.
func (m *machine) killBuoyForGood() {
	m.t.Helper()
	m.run("systemctl kill --signal KILL buoy; systemctl stop buoy")
}

// wantLastMail fails the test unless the last of the subjects that match about also matches want.
func (in *inbox) wantLastMail(about, want string) {
	in.t.Helper()
	all := in.listMatching(about)
	if len(all) == 0 || !regexp.MustCompile(want).MatchString(all[len(all)-1]) {
		in.t.Errorf("the mails about %s are %q, want the last to say %q", about, all, want)
	}
}

func TestHistoryAfterKeepalivedEachOutageIsMailed(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	in := n.sendMail()
	lb3.killBuoyForGood()
	in.wantMails("lb3 does not answer")

	n.rebootFor(lb2, 20*time.Second)
	in.wantMails("no machine has 10.114.0.100", `lb1 has 10.114.0.100, after an outage of \d\ds`, "lb1 has taken 10.114.0.100 back")

	n.cutFromMembers(lb3) // Now lb1 cannot tell whether the others have a leader.
	n.rebootFor(lb2, 20*time.Second)
	testutil.Eventually(t, "the second outage has its mails", func() bool {
		return len(in.listMatching(`^lb1 has given up 10.114.0.100$|^lb1 has 10.114.0.100 again, after \d\ds without it$`)) == 2
	})

	// The witness returns while nobody leads, and the address then leaves lb1, which has held back a mail about it.
	lb2.run("systemctl stop buoy")
	lb1.awaitStatusText("has no leader")
	lb3.removeFirewallRules()
	runOnAll([]*machine{lb2, lb3}, "systemctl start buoy")
	n.awaitOnlyHolder(lb1)
	lb1.run("buoy drain")
	time.Sleep(15 * time.Minute)
	t.Logf("mails: %q", in.listMatching(""))
	in.wantLastMail("10.114.0.100", "^lb2 has taken 10.114.0.100 from lb1$")
	in.wantLastMail("lb3", "^lb3 answers again$")
	if got := in.listMatching("lb2 does not answer|in FAULT"); len(got) > 0 {
		t.Errorf("mails: %q", got)
	}
}

func TestHistoryAfterKeepalivedPowerCutIsMailed(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	in := n.sendMail()
	lb3.run("systemctl kill --signal STOP buoy") // The machine has to keep running the application.
	lb2.cutPower()
	lb1.cutPower()
	lb3.killBuoyForGood()
	time.Sleep(time.Minute)
	lb3.run("systemctl start buoy")
	n.switchOn(lb1)
	testutil.Eventually(t, "a mail has the outage and its length", func() bool {
		return len(in.listMatching(`^lb1 has taken 10.114.0.100 back, after an outage of at least (5\d|1m\d+)s$`)) == 1
	})
}

// TestHistoryAfterKeepalivedMaintenanceIsMailedTruly has a closed mailbox among the recipients.
func TestHistoryAfterKeepalivedMaintenanceIsMailedTruly(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2 := n.machines[0], n.machines[1]
	in := n.sendMail()
	lb1.run("sed -i 's/to=/to=" + closedMailbox + ",/' /etc/buoy/alerts; buoy reload")
	if text := lb1.runAndLog("buoy alert test"); !strings.Contains(text, "1 of 2 targets") {
		t.Error("want one failure")
	}
	lb2.awaitStatusText("lb1 cannot send an alert to " + closedMailbox)
	in.wantMails("a test: nothing has happened")

	lb2.run("cp /etc/buoy/buoy.yaml good.yaml; echo 'priorty: 7' >>/etc/buoy/buoy.yaml")
	in.wantMails("lb2 is not ready for its next start")
	lb2.run("! buoy reload; buoy drain; systemctl stop haproxy")
	time.Sleep(findingTime)
	lb1.runAndLog("buoy status")
	in.wantMails("no other member can take over the address", "lb1 cannot send an alert to "+closedMailbox)

	lb2.run("cat good.yaml >/etc/buoy/buoy.yaml; buoy reload")
	if text := lb2.runAndLog("buoy status"); strings.Contains(text, "would not start") {
		t.Error("the warning outlasts the reload")
	}
	n.rebootFor(lb2, 30*time.Second)
	in.wantMails("lb2 is ready for its next start again") // A clean stop of this length is not mailed.
	lb2.run("buoy undrain")
	lb1.awaitStatus("there is a spare", func(v view.Status) bool { return v.Next != nil })
	in.wantMails("resolved: no other member can take over the address")
}

// TestHistoryAfterKeepalivedStandbyMailsAnOutage: the holder loses power while the witness is away, and the mail server greylists.
func TestHistoryAfterKeepalivedStandbyMailsAnOutage(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb3 := n.machines[0], n.machines[2]
	in := n.sendMail()
	lb3.killBuoyForGood()
	in.wantMails("lb3 does not answer")
	in.isGreylisting.Store(true)
	lb1.cutPower()
	in.wantMails("no machine has 10.114.0.100")
	lb3.run("systemctl start buoy")
	in.wantMails(`lb2 has 10.114.0.100, after an outage of \d+s`, "lb2 has taken 10.114.0.100 from lb1", "lb1 does not answer")
}

// TestHistoryAfterKeepalivedMailsThroughTheFloatingIP: the mail about an outage can arrive only after its end.
func TestHistoryAfterKeepalivedMailsThroughTheFloatingIP(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	in := n.sendMail()
	runOnAll(n.machines[:2], `printf 'listen mail\n mode tcp\n bind :2525\n server relay `+router+`:2525\n' >>/etc/haproxy/haproxy.cfg
		systemctl reload haproxy; sed -i 's/`+router+`/10.114.0.100/' /etc/buoy/alerts; buoy reload`)
	lb3.killBuoyForGood()
	in.wantMails("lb3 does not answer")
	n.rebootFor(lb2, 20*time.Second)
	testutil.Eventually(t, "all three mails have arrived", func() bool { return len(in.list()) >= 3 })
	in.wantLastMail("no machine has|after an outage", "after an outage")
	in.wantMails(`no machine has 10.114.0.100 \(outdated, from .*\)`, `lb1 has 10.114.0.100, after an outage of \d+s`, "lb1 has taken 10.114.0.100 back")
	lb1.awaitStatus("no warning about alerts is left", func(v view.Status) bool {
		return !slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return f.Code == view.CannotAlert })
	})
}
