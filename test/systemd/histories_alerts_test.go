//go:build machines

package systemd

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// findingTime is longer than a finding must last to be sent.
const findingTime = 5*time.Minute + 20*time.Second

// wantMails waits until the inbox has exactly one mail for each pattern, which is a regular expression for the whole subject, and then
// empties it.
func (in *inbox) wantMails(patterns ...string) {
	in.t.Helper()
	testutil.Eventually(in.t, "the mails "+strings.Join(patterns, "; "), func() bool { return len(in.list()) >= len(patterns) })
	rest := in.list()
	for _, pattern := range patterns {
		if i := slices.IndexFunc(rest, regexp.MustCompile("^"+pattern+"$").MatchString); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	if len(rest) > 0 {
		in.t.Errorf("mails %q, want %q", in.list(), patterns)
	}
	in.clear()
}

// TestHistoryAlertsOnSomeMembers follows setup's advice on one machine after the other, with Debian's and with Ubuntu's tools.
func TestHistoryAlertsOnSomeMembers(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	lb2.installUbuntusTools()
	s.setUp()
	s.awaitGreen()
	in := startMailServer(t)
	if !strings.Contains(s.advice, "No alert is configured on lb1, lb2, lb3.") {
		t.Errorf("setup does not name all members:\n%s", s.advice)
	}
	const note = "No alert is configured on lb1, lb2."
	for range 2 { // An operator who has mistyped the URL pastes the commands again.
		if shown := s.pasteAlertAdvice(lb3); !strings.Contains(shown, note) {
			t.Errorf("the test does not name the others:\n%s", shown)
		}
	}
	lb1.awaitOutput("the doctor names the members", "buoy doctor && echo passed", note)
	lb1.run("buoy doctor; buoy status --check")
	s.pasteAlertAdvice(lb1)
	s.pasteAlertAdvice(lb2)
	const test = "a test: nothing has happened"
	in.wantMails(test, test, test, test)
	testutil.Eventually(t, "no member is named", func() bool { return !strings.Contains(lb3.run("buoy doctor; buoy alert test"), "No alert") })
}

// TestHistoryLastingWarningsAreMailed has four faults at a time, because each takes five minutes.
func TestHistoryLastingWarningsAreMailed(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second)
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	routeReservedIP(t, cloud)
	s.setUp()
	s.awaitGreen()
	in := s.sendAlertsByMail()

	cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
	lb2.run("cp /etc/buoy/do-token good-token; echo " + nextToken + " >/etc/buoy/do-token")
	cloud.RevokeToken("next")
	lb2.run("systemctl restart buoy") // The next test of the token would be up to five minutes away.
	lb1.awaitFindingCode(view.HealthWarning, view.CannotWrite, lb2)
	lb3.addFirewallRules(closedFirewall)
	lb3.run("chmod 644 /etc/buoy/alerts; ! buoy reload; chmod 600 /etc/buoy/alerts")
	lb1.run("buoy pause")
	lb1.awaitFindingCode(view.HealthWarning, view.PubliclyUnreachable, lb3)
	time.Sleep(findingTime)
	facts := []string{
		"lb2 cannot write to the cloud: the token .*", "lb3 is unreachable from outside.*", "the configuration on disk is not in use on lb3, .*",
		"failover has been paused .*",
	}
	in.wantMails(facts...)

	lb2.run("cat good-token >/etc/buoy/do-token")
	lb3.removeFirewallRules()
	lb3.run("buoy reload")
	lb1.run("buoy resume")
	s.awaitGreen()
	for i := range facts {
		facts[i] = "resolved: " + facts[i]
	}
	in.wantMails(facts...)
}

func TestHistoryLostMemberIsMailedOnce(t *testing.T) { newLossScene(t, false).mailLostStandby() }

func TestHistoryLostMemberOfAPairIsMailedOnce(t *testing.T) { newLossScene(t, true).mailLostStandby() }

// mailLostStandby wants no mail for a pause of a minute, and one for a lost standby, however long it stays away.
func (s *lossScene) mailLostStandby() {
	s.t.Helper()
	in := s.sendAlertsByMail()
	s.holder.run("buoy pause; sleep 60; buoy resume")
	lost, _ := s.pick(false)
	lost.cutPower()
	time.Sleep(findingTime)
	in.wantMails(lost.name + " does not answer")
}

// TestHistoryMailsOfAMonth includes a rolling upgrade from the previous release.
func TestHistoryMailsOfAMonth(t *testing.T) {
	s, _ := onDigitalOcean(t, 5*time.Second)
	s.setUp()
	in := s.sendAlertsByMail()
	s.month()
	t.Logf("mails: %q", in.list())
	if moves := in.listMatching(" has taken "); len(moves) != len(in.list()) {
		t.Error("want only mails about moves")
	}
}

func TestHistorySlowMailServer(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	in := s.sendAlertsByMail()
	in.scanTime.Store(int64(50 * time.Second))
	s.machines[0].runs("buoy transfer lb2; buoy alert test")
	time.Sleep(time.Minute) // A copy would have arrived by now.
	in.wantMails("a test: nothing has happened", "lb2 has taken .* from lb1")
}
