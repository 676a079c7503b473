package walk

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// This file plays whole events, and compares all their mails with those that a person should get.

// alertScene is an event, and a pattern for the title of each of its mails, in any order. In a pattern, IPS stands for
// all addresses of the site.
type alertScene struct {
	name   string
	shapes []shape
	play   func(s *site)
	titles []string
}

// withTwelveAddresses returns a copy of the shape with 12 addresses at the given provider.
func (s shape) withTwelveAddresses(p provider) shape {
	s.provider, s.addresses = p, 12
	return s
}

var smallAndLarge = []shape{
	threeRanked, threeRanked.withTwelveAddresses(hetzner), threeRanked.withTwelveAddresses(layer2),
}

var alertScenes = []alertScene{
	{"a transfer", smallAndLarge, func(s *site) {
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
	}, []string{"info: lb2 has taken IPS from lb1"}},

	{"a failover and the failback", smallAndLarge, func(s *site) {
		s.lb(1).powerOff()
		s.advance(30 * time.Second)
		s.lb(1).repair()
	}, []string{
		"warning: lb2 has taken IPS from lb1", "warning: lb1 does not answer",
		"info: lb1 has taken IPS from lb2", "warning: lb1 answers again",
	}},

	{"all servers are down", smallAndLarge, func(s *site) {
		s.forEachMember((*machine).breakAllBackends)
		s.advance(40 * time.Second)
		s.repairAll()
	}, []string{"critical: clients of IPS get errors", `critical: IPS (is|are) served again, after [2-4]\ds`}},

	{"an address does not arrive", []shape{threeRanked.withTwelveAddresses(layer2)}, func(s *site) {
		s.lb(2).setFaults(func(f *faults) { f.unclaimable = s.ips[3] })
		_ = s.sendRequest(fsm.Request{Kind: fsm.RequestTransfer, Target: "lb2"}) // It fails for that address.
	}, []string{
		`info: lb2 has taken IPS from lb1 \(1 still moving\)`, "warning: 203.0.113.13 cannot be confirmed",
		"critical: clients are not served: 203.0.113.13 is held by nobody",
	}},

	{"a night of patching", []shape{rankedAndWitness.withProvider(layer2), threeRanked, rankedPair}, func(s *site) {
		s.forEachMember(func(m *machine) {
			m.stopDaemon(false)
			s.advance(time.Minute)
			m.startDaemon()
			s.advance(30 * time.Second)
		})
	}, []string{"info: lb2 has taken IPS from lb1", "info: lb1 has taken IPS from lb2"}},

	{"a stopped member stays away", []shape{threeRanked}, func(s *site) {
		s.lb(3).stopDaemon(false)
		s.advance(view.FindingAlertDelay - 5*time.Second)
		s.wantNoMail()
	}, []string{"warning: lb3 does not answer: buoy has been stopped on lb3"}},

	{"a stopped member outstays its drain", []shape{threeRanked}, func(s *site) {
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb3", For: 7 * time.Minute}))
		s.lb(3).stopDaemon(false)
		s.advance(7*time.Minute - 5*time.Second)
		s.wantNoMail()
	}, []string{"warning: lb3 does not answer: buoy has been stopped on lb3"}},

	{"a clean stop leaves no majority", []shape{threeRanked.withProvider(layer2)}, func(s *site) {
		s.lb(3).stopDaemon(false)
		s.advance(20 * time.Second)
		s.lb(2).stopDaemon(false)
	}, []string{"critical: no machine has IPS"}},

	{
		"a failure follows the address",
		withoutChecks(threeRanked, threeRanked.withProvider(layer2), rankedPair),
		func(s *site) {
			start := time.Now()
			s.forEachMember((*machine).breakAllBackends)
			s.advance(4 * time.Minute)
			if moves := s.movesSince(start, s.ips[0]); len(moves) < 3 {
				s.failf("want three trials, got %v", moves)
			}
			s.repairAll()
		},
		[]string{
			"critical: clients of IPS get errors", "warning: lb2 has taken IPS from lb1",
			`critical: IPS is served again, after (3m[45]\ds|4m\ds)`,
		},
	},

	{"the member that has adopted an alert is lost", withoutChecks(threeRanked), func(s *site) {
		s.forEachMember((*machine).breakAllBackends)
		s.advance(130 * time.Second)
		s.forEachMember((*machine).repair)
		s.leader().powerOff()
	}, []string{
		"critical: clients of IPS get errors", "warning: lb2 has taken IPS from lb1",
		"warning: lb. has taken IPS from lb3", "warning: lb3 does not answer",
		`critical: clients are served again, after 2m\d+s`,
	}},

	{"an outage ends while a move is stuck", []shape{threeRanked}, func(s *site) {
		s.changeAndPropagate(func() { s.writesFail = true })
		s.lb(1).tryToDrain()
		s.advance(20 * time.Second)
		s.forEachMember((*machine).breakAllBackends)
		s.advance(40 * time.Second)
		s.repairAll()
	}, []string{
		"warning: IPS cannot be confirmed",
		"critical: clients of IPS get errors", `critical: IPS is served again, after [2-4]\ds`,
	}},

	{"one address recovers, and another does not", []shape{insideSecond}, func(s *site) {
		s.setFaultsOnAll(firewallShuts)
		s.setInsideSwitch(false)
		s.advance(time.Minute)
		s.setFaultsOnAll(func(f *faults) { f.public = publicWorks })
	}, []string{
		"critical: clients do not reach IPS",
		`critical: clients reach 203.0.113.10 again, after ([45]\ds|1m\ds), but not 10.115.0.100`,
	}},

	{"the token is revoked, and the holder is lost", []shape{threeRanked}, func(s *site) {
		s.setAllTokens(false)
		s.lb(1).powerOff()
		s.advance(90 * time.Second)
		s.setAllTokens(true)
		s.wantServed(time.Minute)
		s.lb(1).repair()
	}, []string{
		"warning: lb1 does not answer", "warning: IPS cannot be confirmed",
		"critical: clients may not be served: lb1 does not answer", "warning: lb2 has taken IPS from lb1",
		`critical: clients are served, after 1m[2-4]\ds of doubt`, "warning: IPS is confirmed again",
		"warning: lb1 answers again", "info: lb1 has taken IPS from lb2",
	}},
}

func TestOneEventIsOneAlert(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, scene := range alertScenes {
		for _, layout := range scene.shapes {
			t.Run(scene.name+"/"+layout.String(), func(t *testing.T) {
				t.Parallel()
				withSite(t, layout.withAlerts(), func(s *site) {
					s.wantTitles(s.collectMails(scene.play), scene.titles)
				})
			})
		}
	}
}

// TestCommandsDoNotRestartTheLengthOfAnOutage gives each command in the middle of an outage of 90 s.
func TestCommandsDoNotRestartTheLengthOfAnOutage(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, kind := range []fsm.RequestKind{fsm.RequestRemove, fsm.RequestDrain, fsm.RequestPause} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			withSite(t, threeRanked.withAlerts(), func(s *site) {
				mails := s.collectMails(func(s *site) {
					s.setAllTokens(false)
					s.lb(1).powerOff()
					s.advance(30 * time.Second)
					if kind == fsm.RequestRemove {
						s.must(s.sendRequest(fsm.Request{Kind: kind, Member: s.lb(1).member.ID, Force: true}))
					} else {
						s.mustRequest(kind, s.lb(1))
					}
					s.advance(60 * time.Second)
					s.setAllTokens(true)
					if kind == fsm.RequestPause {
						s.mustRequest(fsm.RequestResume, nil)
					}
				})
				critical := slices.DeleteFunc(mails, func(m mail) bool { return !m.hasSeverity(view.SeverityCritical) })
				s.wantTitles(critical, []string{
					"critical: clients may not be served: lb1 does not answer",
					`critical: clients are served, after 1m[2-4]\ds of doubt`,
				})
			})
		})
	}
}

// forEachMember calls do for each founder, in the order of their names.
func (s *site) forEachMember(do func(*machine)) {
	for _, m := range s.machines[:len(s.priorities)] {
		do(m)
	}
}

// setAllTokens revokes the tokens of all members, or gives them valid ones.
func (s *site) setAllTokens(areValid bool) {
	s.forEachMember(func(m *machine) { m.setFaults(func(f *faults) { f.badToken = !areValid }) })
}

// collectMails returns the mails that play causes, including the late ones.
func (s *site) collectMails(play func(*site)) (mails []mail) {
	s.advance(20 * time.Second)
	s.locked(func() { s.mails = nil })
	play(s)
	s.advance(time.Minute)
	s.locked(func() { mails = slices.Clone(s.mails) })
	return mails
}

// wantNoMail records a failure if a mail has arrived.
func (s *site) wantNoMail() {
	var mails []mail
	if s.locked(func() { mails = slices.Clone(s.mails) }); len(mails) > 0 {
		s.failf("want no mail yet, got %q", mails[0].title)
	}
}

// wantTitles records a failure unless each of the patterns matches one of the mails, and no mail is left. No mail may
// advise the removal of a member.
func (s *site) wantTitles(mails []mail, patterns []string) {
	left := slices.Clone(mails)
	for _, pattern := range patterns {
		pattern = strings.ReplaceAll(pattern, "IPS", view.NameAddresses(s.ips, "and"))
		matches := regexp.MustCompile("^buoy web: " + pattern + "$").MatchString
		if i := slices.IndexFunc(left, func(m mail) bool { return matches(m.title) }); i >= 0 {
			left = slices.Delete(left, i, i+1)
		} else {
			s.failf("no mail has the title %q", pattern)
		}
	}
	for _, m := range left {
		s.failf("a further mail has the title %q", m.title)
	}
	for _, m := range mails {
		if strings.Contains(m.text, "buoy remove") {
			s.failf("a mail advises a removal:\n%s", m.text)
		}
	}
}
