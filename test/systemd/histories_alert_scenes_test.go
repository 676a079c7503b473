//go:build machines

package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file count the mails that an event causes, and those among them that wake somebody. This command
// shows the mails of a test as their recipients see them:
//
//	sed -n '/BEGIN MAIL/,/END MAIL/p' bin/systemd-TestHistoryAlertSceneOfATransfer.log

const (
	// operator gets all alerts, and pager only the critical ones.
	operator = "ops@example.com"
	pager    = "pager@example.com"

	// lateMailTime is longer than the mail about the end of a problem may take after the repair.
	lateMailTime = 45 * time.Second
)

// alertScene is a site whose members all mail to operator and to pager.
type alertScene struct {
	*outageScene
	began time.Time
}

// beginAlertScene gives all machines the two targets, and returns when the cluster is at rest and the inbox is empty.
// cloud is nil on an own network.
func beginAlertScene(base *scene, cloud *dotest.Server) *alertScene {
	t := base.t
	t.Helper()
	in := startMailServer(t)
	base.installAlerts(mailURL + "\ncritical " + strings.Replace(mailURL, operator, pager, 1) + "\n")
	base.machines[0].run("buoy alert test")
	if mails := in.listWhole(); len(selectMailsTo(operator, mails)) != 1 || len(selectMailsTo(pager, mails)) != 1 {
		t.Fatalf("want a test mail for each recipient, got %+v", mails)
	}
	in.clear()
	s := &alertScene{outageScene: watchOutages(base, cloud, in)}
	s.awaitClient(true)
	s.began = time.Now()
	t.Cleanup(s.logMails)
	return s
}

func beginAlertSceneInACloud(t *testing.T) *alertScene {
	t.Helper()
	base, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	base.setUp()
	return beginAlertScene(base, cloud)
}

func selectMailsTo(recipient string, mails []wholeMail) []wholeMail {
	return slices.DeleteFunc(slices.Clone(mails), func(mail wholeMail) bool {
		return strings.Trim(mail.to, "<>") != recipient
	})
}

func listSubjects(mails []wholeMail) (subjects []string) {
	for _, mail := range mails {
		subjects = append(subjects, mail.subject)
	}
	return subjects
}

// formatTime returns how long after the beginning of the scene something has happened.
func (s *alertScene) formatTime(at time.Time) string {
	return fmt.Sprintf("%+.1fs", at.Sub(s.began).Seconds())
}

// logStep logs what happens now, so that the times of the mails can be compared with it.
func (s *alertScene) logStep(what string) {
	s.t.Helper()
	s.t.Logf("STEP %s: %s", s.formatTime(time.Now()), what)
}

func (s *alertScene) logMails() {
	for _, mail := range s.inbox.listWhole() {
		s.t.Logf("\n----- BEGIN MAIL -----\nTime: %s\nTo: %s\nSubject: %s\n\n%s\n----- END MAIL -----",
			s.formatTime(mail.at), mail.to, mail.subject, strings.TrimSpace(strings.ReplaceAll(mail.body, "\r", "")))
	}
}

// awaitLastMail waits until the cluster is at rest, and then until no mail has come for lateMailTime.
func (s *alertScene) awaitLastMail() {
	s.t.Helper()
	s.awaitRest()
	s.logStep("the cluster is at rest")
	rested := time.Now()
	testutil.Eventually(s.t, "no more mails come", func() bool {
		isRecent := func(mail wholeMail) bool { return time.Since(mail.at) < lateMailTime }
		return time.Since(rested) >= lateMailTime && !slices.ContainsFunc(s.inbox.listWhole(), isRecent)
	})
}

// wantMailsWithin wants operator to have between one and limit mails, of which exactly criticalCount are critical.
// pager must have those and no others. It returns the critical mails.
func (s *alertScene) wantMailsWithin(limit, criticalCount int) (critical []wholeMail) {
	s.t.Helper()
	all := s.inbox.listWhole()
	for _, mail := range all {
		if strings.Contains(strings.Join(strings.Fields(mail.subject+" "+mail.body), " "), "buoy remove") {
			s.t.Errorf("the mail %q advises buoy remove", mail.subject)
		}
	}
	mails := selectMailsTo(operator, all)
	if len(mails) == 0 || len(mails) > limit {
		s.t.Errorf("%d mails, want 1 to %d: %q", len(mails), limit, listSubjects(mails))
	}
	for _, mail := range mails {
		switch severity, _ := splitSubject(mail.subject); severity {
		case "":
			s.t.Errorf("the subject %q has no severity", mail.subject)
		case view.SeverityCritical:
			critical = append(critical, mail)
		case view.SeverityInfo, view.SeverityWarning:
		}
	}
	if len(critical) != criticalCount {
		s.t.Errorf("%d critical mails, want %d: %q", len(critical), criticalCount, listSubjects(critical))
	}
	got, want := listSubjects(selectMailsTo(pager, all)), listSubjects(critical)
	if !slices.Equal(got, want) {
		s.t.Errorf("the pager has got %q, want %q", got, want)
	}
	return critical
}

// countMoves returns how many moves the history has since the scene began.
func (s *alertScene) countMoves() int {
	s.t.Helper()
	var history []view.Transition
	s.holder.must(json.Unmarshal([]byte(s.holder.run("buoy history --json")), &history))
	return len(slices.DeleteFunc(history, func(move view.Transition) bool { return move.At.Before(s.began) }))
}

func TestHistoryAlertSceneOfATransfer(t *testing.T) {
	s := beginAlertSceneInACloud(t)
	next := s.listStandbys()[0]
	s.holder.run("buoy transfer " + next.name)
	s.awaitMail("the move", s.began, matching("^"+next.name+" has taken "))
	s.awaitLastMail()
	s.wantMailsWithin(1, 0)
	for _, mail := range s.inbox.listWhole() {
		if severity, _ := splitSubject(mail.subject); severity != view.SeverityInfo {
			s.t.Errorf("the subject is %q, want the severity info", mail.subject)
		}
	}
}

// TestHistoryAlertSceneOfPatching keeps each machine off for longer than a lost member takes to be mailed.
func TestHistoryAlertSceneOfPatching(t *testing.T) {
	const offTime = 25 * time.Second
	site := setUpLargeScene(t, 1)
	s, witness := beginAlertScene(site.scene, nil), site.machines[2]
	for _, m := range s.machines {
		s.logStep(m.name + " shuts down")
		m.shutDown()
		time.Sleep(offTime)
		s.logStep(m.name + " boots")
		if m == witness { // switchOn would wait for HAProxy.
			m.boot()
			m.configureNetwork()
			m.awaitOutput("it has booted", "cat /etc/hostname; systemctl is-active buoy", m.name+"\nactive\n")
		} else {
			m.switchOn()
		}
		s.awaitRest()
	}
	s.awaitLastMail()
	moves := s.countMoves()
	t.Logf("the history has %d moves", moves)
	s.wantMailsWithin(moves, 0)
}

func TestHistoryAlertSceneOfAFailover(t *testing.T) { playFailoverAndFailback(t, 1) }

func TestHistoryAlertSceneOfAFailoverOf100Addresses(t *testing.T) { playFailoverAndFailback(t, 100) }

// playFailoverAndFailback cuts the power of the preferred balancer, and switches it on when its loss has been mailed.
func playFailoverAndFailback(t *testing.T, addressCount int) {
	t.Helper()
	site := setUpLargeScene(t, addressCount)
	lb1, lb2 := site.lb1, site.lb2
	lb1.run("sed -i '/^priority:/d' /etc/buoy/buoy.yaml; echo priority: 110 >>/etc/buoy/buoy.yaml; buoy reload")
	s := beginAlertScene(site.scene, nil)

	lb1.cutPower()
	site.awaitAllServedBy(lb2)
	s.logStep("lb2 serves all addresses")
	if took := time.Since(s.began); took >= 10*time.Second {
		s.t.Errorf("the failover has taken %v, and the limits are for one of under 10 s", took)
	}
	s.awaitMail("the failover", s.began, matching("^lb2 has taken "))
	s.awaitMail("the lost member", s.began, matching("^lb1 does not answer"))

	s.logStep("lb1 boots")
	lb1.switchOn()
	site.awaitAllServedBy(lb1)
	s.logStep("lb1 serves all addresses")
	s.awaitMail("the failback", s.began, matching("^lb1 has taken "))
	s.awaitLastMail()
	s.wantMailsWithin(4, 0)
}

func TestHistoryAlertSceneOfARevokedToken(t *testing.T) {
	const installToken = "echo " + nextToken + " >/etc/buoy/do-token"
	s := beginAlertSceneInACloud(t)
	lost := s.holder
	s.cloud.RevokeToken("web")
	lost.cutPower()
	time.Sleep(90 * time.Second)

	s.awaitClient(false)
	repaired := time.Now()
	s.logStep("the standbys get a new token")
	s.cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
	runOnAll(s.listStandbys(), installToken)
	s.awaitClient(true)
	s.logStep("clients are served, and " + lost.name + " boots")
	lost.switchOn()
	lost.run(installToken)
	s.awaitLastMail()

	critical := s.wantMailsWithin(8, 2)
	if len(critical) != 2 {
		return
	}
	beginning, end := critical[0], critical[1]
	if _, title := splitSubject(beginning.subject); !isBeginning(title) || beginning.at.After(repaired) {
		s.t.Errorf("the first critical mail is %q, want one about the outage while it lasts", beginning.subject)
	}
	for _, word := range []string{"token", "console"} {
		if !strings.Contains(beginning.body, word) {
			s.t.Errorf("the mail about the outage does not name the %s:\n%s", word, beginning.body)
		}
	}
	if _, title := splitSubject(end.subject); !isEnd(title) || end.at.Before(repaired) {
		s.t.Errorf("the second critical mail is %q, want one about the end after the repair", end.subject)
	}
}

// TestHistoryAlertSceneOfACutOffWitness leaves the witness its way to the floating IP and to the mail server.
func TestHistoryAlertSceneOfACutOffWitness(t *testing.T) {
	site := setUpLargeScene(t, 1)
	s, witness := beginAlertScene(site.scene, nil), site.machines[2]
	witness.cutPrivateLink()
	witness.run("timeout 10 bash -c ': </dev/tcp/" + site.ips[0] + "/80'")
	time.Sleep(time.Until(s.began.Add(40 * time.Second)))
	s.logStep("the witness reaches the members again")
	witness.removeFirewallRules()
	s.awaitLastMail()
	if moves := s.countMoves(); moves > 0 {
		s.t.Errorf("the address has moved %d times", moves)
	}
	s.wantMailsWithin(4, 0)
}
