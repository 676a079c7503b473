//go:build machines

package systemd

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file cause outages that buoy cannot end, or not soon, and read the operator's mail.

// lostMail is the rule of nft(8) with which a machine cannot reach the mail server.
const lostMail = "output tcp dport 2525 drop"

// apiIsDown makes the cloud refuse all requests.
var apiIsDown = dotest.Fault{Effect: dotest.Refuse, Status: http.StatusServiceUnavailable}

// loseAllBut plays an outage in which only survivor, a standby, keeps its power.
func (s *outageScene) loseAllBut(survivor *machine) {
	s.t.Helper()
	standbys := s.listStandbys()
	other := standbys[1-slices.Index(standbys, survivor)]
	lost := []*machine{other, s.holder} // The holder goes last, or the standbys might fail over between the two cuts.
	s.playOutage(func() {
		for _, m := range lost {
			m.cutPower()
		}
	}, func() { switchOnTogether(lost) })
}

// stopHAProxyOn plays an outage in which HAProxy is stopped on these machines.
func (s *outageScene) stopHAProxyOn(machines ...*machine) {
	s.t.Helper()
	s.playOutage(
		func() { runOnAll(machines, "systemctl stop haproxy") },
		func() { runOnAll(machines, "systemctl start haproxy") })
}

// TestHistoryOutageAfterAHarmlessFault: the survivor has just used up the limit on repeats of its FAULT.
func TestHistoryOutageAfterAHarmlessFault(t *testing.T) {
	s := newOutageScene(t)
	survivor, began := s.listStandbys()[0], time.Now()
	survivor.run("systemctl stop haproxy; sleep 14")
	s.awaitMail("the fault", began, matching(survivor.name+" is in FAULT"))
	survivor.run("systemctl start haproxy")
	s.awaitRest()
	s.loseAllBut(survivor)
	s.wantOneMail("an outage", began, isBeginning)
}

func TestHistoryOutageWithoutAMajorityTwice(t *testing.T) {
	s := newOutageScene(t)
	survivor := s.listStandbys()[1]
	s.loseAllBut(survivor)
	s.awaitRest()
	if s.holder == survivor {
		survivor.run("buoy transfer " + s.listStandbys()[0].name)
		s.awaitRest()
	}
	s.loseAllBut(survivor)
}

func TestHistoryOutageOfTheAPIAndHAProxyTwice(t *testing.T) {
	s := newOutageScene(t)
	s.cloud.Inject(apiIsDown)
	for range 2 {
		s.stopHAProxyOn(s.holder)
	}
}

func TestHistoryOutageOfTheAPIAndTheHolder(t *testing.T) {
	s := newOutageScene(t)
	s.cloud.Inject(dotest.Fault{Effect: dotest.Hang})
	s.playOutage(s.holder.cutPower, s.cloud.ClearFaults)
}

func TestHistoryOutageWithARevokedToken(t *testing.T) {
	s := newOutageScene(t)
	s.cloud.RevokeToken("web")
	s.playOutage(s.holder.cutPower, func() { s.cloud.AddToken("web", token, dotest.AssignScopes()...) })
}

func TestHistoryOutageOfAllHAProxies(t *testing.T) {
	s := newOutageScene(t)
	awaitWebhook := s.addWebhook()
	s.stopHAProxyOn(s.machines...)
	awaitWebhook(webhook{Kind: "finding", Code: "outage"})
	awaitWebhook(webhook{Kind: "finding", Code: "outage", Over: true})
}

func TestHistoryOutageDuringASlowFailover(t *testing.T) {
	s := newOutageScene(t)
	s.cloud.SetLatency(dotest.Fixed(15 * time.Second))
	first := s.holder
	s.playOutage(func() { first.run("systemctl stop haproxy") }, func() { first.run("systemctl start haproxy") })
	s.awaitRest()
	s.playOutage(s.holder.cutPower, func() {})
}

// TestHistoryOutageOfAllBackends has a cause with an alert of its own, which must stay the only one.
func TestHistoryOutageOfAllBackends(t *testing.T) {
	s := newOutageScene(t)
	s.playOutage(func() {
		for _, m := range s.machines {
			m.addFirewallRules(lostServers)
		}
	}, func() {
		for _, m := range s.machines {
			m.removeFirewallRules()
		}
	})
}

// TestHistoryOutageOfAHolderThatKeepsTheAddress: the holder has just mailed that it serves without a majority.
func TestHistoryOutageOfAHolderThatKeepsTheAddress(t *testing.T) {
	base := setUpLayer2(newScene(t))
	for _, m := range base.machines {
		m.run(`sed -i 's/^  layer2:$/&\n    keep_without_majority: true/' /etc/buoy/buoy.yaml`)
		m.runAndAwaitRestart("buoy", "systemctl restart buoy")
		base.awaitGreen()
	}
	s, began := watchOutages(base, nil, base.sendAlertsByMail()), time.Now()
	s.holder.awaitStatus("all would keep the address", func(v view.Status) bool {
		return !slices.ContainsFunc(v.Members, func(m view.Member) bool { return !m.KeepsAddresses })
	})
	for _, m := range s.listStandbys() {
		m.cutPower()
	}
	s.awaitMail("the lost majority", began, matching("."))
	s.stopHAProxyOn(s.holder)
	s.wantOneMail("an outage", began, isBeginning)
}

// TestHistoryOutageWithTheAddressOnNoMachine has a cause with an alert of its own, which must stay the only one.
func TestHistoryOutageWithTheAddressOnNoMachine(t *testing.T) {
	base := setUpLayer2(newScene(t))
	s := watchOutages(base, nil, base.sendAlertsByMail())
	awaitWebhook := s.addWebhook()
	s.playOutage(
		func() { runOnAll(s.listStandbys(), "systemctl stop buoy") },
		func() { runOnAll(s.listStandbys(), "systemctl start buoy") })
	awaitWebhook(webhook{Kind: "role", Code: "no_leader"})
	awaitWebhook(webhook{Kind: "role", Code: "no_leader", Over: true})
}

// TestHistoryOutageOfALeaderWithoutMail: first the holder and leader cannot mail, and then it has no public link.
func TestHistoryOutageOfALeaderWithoutMail(t *testing.T) {
	s := newOutageScene(t)
	s.holder.awaitStatus("it leads", func(v view.Status) bool { return v.Raft.Leader == s.holder.name })
	s.holder.awaitOutput("the probes have worked",
		"buoy status --json | tr -d '\n ' | grep -o 'working_probes[^]]*'", string(fsm.ProbePublicAddress))
	s.cloud.Inject(apiIsDown)
	s.holder.addFirewallRules(lostMail)
	s.stopHAProxyOn(s.holder)
	s.tolerance = 15 * time.Second // Only the probes show this fault, after about 10 s.
	s.playOutage(func() { s.holder.addFirewallRules(closedFirewall, lostAPI) }, s.holder.removeFirewallRules)
}

// TestHistoryOutageThatOnlyOneMemberCanMail gives each standby in turn the only link to the mail server.
func TestHistoryOutageThatOnlyOneMemberCanMail(t *testing.T) {
	s := newOutageScene(t)
	for _, sender := range s.listStandbys() {
		for _, m := range s.listAllBut(sender) {
			m.addFirewallRules(lostMail)
		}
		s.stopHAProxyOn(s.machines...)
		for _, m := range s.listAllBut(sender) {
			m.runAndAwaitRestart("buoy", "systemctl restart buoy") // That drops the mails that it could not send.
			m.awaitOwnReturn()
			m.removeFirewallRules()
		}
		s.awaitRest()
	}
}

// TestHistoryOutageOutlastsItsSender allows a second mail about the beginning, which is better than none about the end.
func TestHistoryOutageOutlastsItsSender(t *testing.T) {
	s := newOutageScene(t)
	began, first := s.beginOutage(func() { runOnAll(s.machines, "systemctl stop haproxy") })
	sender := s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == first.sender })]
	time.Sleep(copyTime)
	sender.cutPower()
	time.Sleep(copyTime)
	s.endOutage(began, func() { runOnAll(s.listAllBut(sender), "systemctl start haproxy") })
	if mails := s.listMails(began, isBeginning); len(mails) > 2 {
		t.Errorf("too many mails about the beginning:\n%s", formatMails(mails))
	}
}

func TestHistoryOutageOfHAProxyDuringADoubt(t *testing.T) {
	s := beginLastingDoubt(t)
	s.cloud.Inject(apiIsDown)
	s.playNewCause(
		func() { s.holder.run("systemctl stop haproxy") },
		func() { s.holder.run("systemctl start haproxy") })
}

// TestHistoryOutageOfTheHolderDuringADoubt has a new cause that is only another doubt.
func TestHistoryOutageOfTheHolderDuringADoubt(t *testing.T) {
	s := beginLastingDoubt(t)
	s.cloud.Inject(apiIsDown)
	s.playNewCause(s.holder.cutPower, s.cloud.ClearFaults)

	renewed := time.Now()
	for _, m := range s.listStandbys() {
		m.installCertificate("www", time.Now().Add(60*day))
	}
	s.awaitMail("the end of the doubt", renewed, matching("(is|are) served( again)?, after"))
}

// playNewCause is playOutage for a site with a lasting doubt, which is mailed again when the outage is over.
func (s *outageScene) playNewCause(cause, repair func()) {
	s.t.Helper()
	began, _ := s.beginOutage(cause)
	time.Sleep(copyTime)
	s.wantOneMail("the new cause", began, isBeginning)
	s.endOutage(began, repair)
}

// beginLastingDoubt returns a site whose certificates have expired, which clients behind a CDN do not notice. The
// operator has got one mail that says so.
func beginLastingDoubt(t *testing.T) *outageScene {
	t.Helper()
	base, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	base.setUpHTTPS()
	s, began := watchOutages(base, cloud, base.sendAlertsByMail()), time.Now()
	for _, m := range append(s.listStandbys(), s.holder) {
		m.installCertificate("www", time.Now().Add(-day))
	}
	if first := s.awaitMail("the doubt", began, isBeginning); !matching("may not.*certificate")(first.subject) {
		t.Errorf("want a doubt and its cause, got %q", first.subject)
	}
	time.Sleep(copyTime)
	s.wantOneMail("the doubt", began, isBeginning)
	return s
}

// TestHistoryOutageBesideThePreviousRelease: only the holder has been upgraded.
func TestHistoryOutageBesideThePreviousRelease(t *testing.T) {
	s := newOutageScene(t)
	s.goBackOn(s.listStandbys())
	s.stopHAProxyOn(s.machines...)
}

// goBackOn installs the previous release on these machines, one at a time.
func (s *outageScene) goBackOn(machines []*machine) {
	s.t.Helper()
	const install = "apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./released.deb"
	deb := packPreviousRelease(s.t, "released.deb")
	for _, m := range machines {
		m.copyToHome(deb)
		m.runAndAwaitRestart("buoy", install)
		s.awaitRest()
	}
}

// TestHistoryAlertsOfAMemberWithoutAlerts: lb2 has no alerts, and becomes the holder and the leader.
func TestHistoryAlertsOfAMemberWithoutAlerts(t *testing.T) {
	base, cloud := onDigitalOcean(t, time.Second)
	routeReservedIP(t, cloud)
	base.setUp()
	lb1, lb2, lb3 := base.machines[0], base.machines[1], base.machines[2]
	for i, m := range base.machines {
		m.run(fmt.Sprintf("echo priority: %d >>/etc/buoy/buoy.yaml; buoy reload", 110-5*i))
	}
	in := startMailServer(t)
	base.pasteAlertAdvice(lb1)
	base.pasteAlertAdvice(lb3)
	in.clear()
	s, began := watchOutages(base, cloud, in), time.Now()
	wantMail := func(subject string) {
		t.Helper()
		s.awaitMail(subject, began, matching("^"+subject+"$"))
		time.Sleep(copyTime)
		s.wantOneMail(subject, began, matching("^"+subject+"$"))
	}

	lb1.cutPower()
	wantMail("lb2 has taken .* from lb[13]") // lb3 has it first if lb2 is slow to report.
	lb2.awaitStatus("it leads", func(v view.Status) bool { return v.Raft.Leader == lb2.name })
	wantMail("lb1 does not answer")
	lb2.run("systemctl stop haproxy")
	wantMail("lb2 is in FAULT")
	lb2.run("systemctl start haproxy")
	wantMail("lb2 is no longer in FAULT")
}

// TestHistoryOutageIsNotMailedForRoutine plays events that clients notice for a few seconds at most.
func TestHistoryOutageIsNotMailedForRoutine(t *testing.T) {
	s := newOutageScene(t)
	s.cloud.SetLatency(dotest.Fixed(3 * time.Second))
	play := func(what string, do func()) {
		t.Helper()
		began := time.Now()
		do()
		s.awaitRest()
		time.Sleep(mailedIn)
		mails := s.listMails(began, matching(""))
		t.Logf("%s: %d mails:\n%s", what, len(mails), formatMails(mails))
		isOther := func(subject string) bool {
			return !matching(`^lb\d (has taken \S+ from lb\d|does not answer|answers again)$`)(subject)
		}
		if others := s.listMails(began, isOther); len(others) > 0 {
			t.Errorf("%s: want only mails about moves and absent members, got:\n%s", what, formatMails(others))
		}
		for _, mail := range mails {
			s.wantOneMail(what, began, func(subject string) bool { return subject == mail.subject })
		}
	}
	play("a failover", func() {
		s.holder.cutPower()
		began := s.awaitClient(false)
		t.Logf("the failover has taken %v", s.awaitClient(true).Sub(began))
		s.holder.switchOn()
	})
	s.goBackOn(s.machines)
	play("a rolling upgrade", func() {
		for _, m := range s.machines {
			m.upgrade(m.name)
			s.awaitRest()
		}
	})
	play("a rolling reboot", func() {
		for _, m := range s.machines {
			m.reboot()
			s.awaitRest()
		}
	})
}
