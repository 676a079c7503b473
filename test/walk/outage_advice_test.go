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

// This file plays each reason for which an address stays at a failing holder. An operator reads only the first finding,
// and does what it says.

// stuckOutage is an outage that buoy does not end by itself, or not soon.
type stuckOutage struct {
	name  string
	shape shape
	play  func(s *site)
	// says has patterns that the first finding must match on each member, in this order.
	says []string
	// steps is what the operator does: the commands that the finding names first, or one of the steps by hand.
	steps []operatorStep
}

// operatorStep is something that an operator does on the machine with this number.
type operatorStep struct {
	on      int
	command string
}

// The commands that the findings advise. The first two stand for steps that have none.
const (
	pointInConsole = "point the address in the console"
	repairBackends = "repair the backends"
	installToken   = "sudo buoy setup --token-file FILE"
	resume         = "sudo buoy resume"
	startHAProxy   = "sudo systemctl start haproxy"
	startBuoy      = "sudo systemctl start buoy"
)

// alertDelay is how long an outage lasts before its alert is written.
const alertDelay = 10 * time.Second

// inTurn returns a play of several events, between which the site settles.
func inTurn(events ...func(*site)) func(*site) {
	return func(s *site) {
		for i, event := range events {
			if i > 0 {
				s.advance(5 * time.Second)
			}
			event(s)
		}
	}
}

// atOnce returns a play of several events without any time between them.
func atOnce(events ...func(*site)) func(*site) {
	return func(s *site) {
		for _, event := range events {
			event(s)
		}
	}
}

// onMachines returns the event that happen is applied to the machines with these numbers.
func onMachines(happen func(*machine), numbers ...int) func(*site) {
	return func(s *site) {
		for _, number := range numbers {
			happen(s.lb(number))
		}
	}
}

var stuckOutages = func() []stuckOutage {
	var (
		loseHolder   = onMachines((*machine).powerOff, 1)
		killHAProxy  = onMachines(stopHAProxy, 1)
		loseBackend  = onMachines(func(m *machine) { m.setBackends(true, "api") }, 1)
		pause        = func(s *site) { s.mustRequest(fsm.RequestPause, nil) }
		drain        = func(m *machine) { m.mustRequest(fsm.RequestDrain, m) }
		drainOthers  = onMachines(drain, 3, 2)
		revokeToken  = onMachines(setting(func(f *faults) { f.badToken = true }), 1, 2, 3)
		revokeInPair = onMachines(setting(func(f *faults) { f.badToken = true }), 1, 2)
		awaitReports = func(s *site) { s.advance(6 * time.Minute) }
		breakAPI     = func(s *site) { s.changeAndPropagate(func() { s.apiFails = true }) }
		loseAPI      = func(s *site) { s.changeAndPropagate(func() { s.apiGone = true }) }
		breakWrites  = func(s *site) { s.changeAndPropagate(func() { s.writesFail = true }) }
		stopDaemon   = func(m *machine) { m.stopDaemon(false) }

		console    = []operatorStep{{2, pointInConsole}}
		undrain    = operatorStep{2, "sudo buoy undrain lb2"}
		transfer   = operatorStep{2, "sudo buoy transfer lb2"}
		atStandby  = "point 203.0.113.10 at lb2 in the cloud's console"
		aboutToken = []string{"token is wrong", atStandby, "On lb2, save a token"}
		onLayer2   = threeRanked.withProvider(layer2)
	)
	return []stuckOutage{
		{"revoked token", threeRanked, atOnce(revokeToken, loseHolder), aboutToken, console},
		{"revoked token with a witness", rankedAndWitness, atOnce(revokeToken, loseHolder), aboutToken, console},
		{"revoked token in a pair", rankedPair, atOnce(revokeInPair, loseHolder), aboutToken, console},
		{
			"token revoked long ago, and replaced", threeRanked.withProvider(hetzner),
			atOnce(revokeToken, awaitReports, loseHolder), aboutToken,
			[]operatorStep{{2, installToken}},
		},
		{
			"revoked token and a stopped HAProxy", threeRanked, atOnce(revokeToken, killHAProxy),
			[]string{"token is wrong", "Start HAProxy on lb1", "console"},
			[]operatorStep{{1, startHAProxy}},
		},
		{
			"revoked token, many addresses",
			shape{priorities: []int{110, 100, 0}, addresses: 40},
			atOnce(revokeToken, loseHolder),
			[]string{"203.0.113.10 and 39 other addresses at lb2"},
			console,
		},
		{"API fails", threeRanked, atOnce(breakAPI, loseHolder), []string{"answers 500", atStandby}, console},
		{"API is gone", rankedAndWitness, atOnce(loseAPI, loseHolder), []string{"connection", atStandby}, console},
		{"writes fail", threeRanked, atOnce(breakWrites, loseHolder), []string{"answers 500", atStandby}, console},
		{
			"cloud refuses the standby", rankedAndWitness,
			atOnce(onMachines(setting(func(f *faults) { f.busy = true }), 2), loseHolder),
			[]string{"to lb2: the API answers 422", atStandby, "what blocks lb2"},
			console,
		},
		{
			"token may only read", rankedAndWitness,
			atOnce(onMachines(setting(func(f *faults) { f.readOnly = true }), 1, 2), loseHolder),
			[]string{"answers 403", atStandby},
			console,
		},
		{
			"slow cloud",
			shape{priorities: threeRanked.priorities, moveTime: 25 * time.Second},
			loseHolder,
			[]string{"move the address to lb2|moving the address to lb2"},
			nil,
		},
		{"pause", threeRanked, inTurn(pause, killHAProxy), []string{"paused", "on lb2"}, []operatorStep{{2, resume}}},
		{"pause with layer2", onLayer2, inTurn(pause, loseHolder), []string{"paused"}, []operatorStep{{2, resume}}},
		{"pause in a pair", rankedPair, inTurn(pause, loseHolder), []string{"paused"}, []operatorStep{{2, resume}}},
		{
			"pause and a broken backend",
			shape{priorities: []int{255, 105, 100}},
			inTurn(pause, loseBackend),
			[]string{"paused"},
			[]operatorStep{{2, resume}, transfer},
		},
		{
			"drained standbys", threeRanked, inTurn(drainOthers, killHAProxy),
			[]string{"lb2 and lb3 are drained"},
			[]operatorStep{undrain},
		},
		{
			"drained standby with layer2", rankedAndWitness.withProvider(layer2),
			inTurn(onMachines(drain, 2), loseHolder),
			[]string{"lb2 is drained"},
			[]operatorStep{undrain},
		},
		{
			"drained standby and a broken backend", rankedAndWitness, inTurn(onMachines(drain, 2), loseBackend),
			[]string{"lb2 is drained"},
			[]operatorStep{undrain},
		},
		{
			"revoked token and a standby that lacks a backend", rankedAndWitness,
			inTurn(onMachines(func(m *machine) { m.setBackends(true, "api") }, 2), atOnce(revokeToken, loseHolder)),
			aboutToken,
			[]operatorStep{{2, pointInConsole}, {2, repairBackends}},
		},
		{
			"pause and broken servers", threeRanked, inTurn(pause, onMachines((*machine).breakAllBackends, 1)),
			[]string{"paused"},
			[]operatorStep{{2, resume}},
		},
		{
			"pause and a standby that lacks a backend", rankedAndWitness,
			inTurn(pause, onMachines(func(m *machine) { m.setBackends(true, "api") }, 2), killHAProxy),
			[]string{"lb2 cannot serve", "paused", "Start HAProxy on lb1"},
			[]operatorStep{{1, startHAProxy}},
		},
		{
			"drain and pause", rankedAndWitness, inTurn(onMachines(drain, 2), pause, loseHolder),
			[]string{"lb2 is drained", "paused"},
			[]operatorStep{undrain, {2, resume}},
		},
		{
			"drain, pause and revoked token", rankedAndWitness,
			inTurn(onMachines(drain, 2), pause, revokeToken, awaitReports, loseHolder),
			[]string{"lb2 is drained", "paused", "token is wrong", "console"},
			[]operatorStep{{2, installToken}, undrain, {2, resume}},
		},
		{
			"no HAProxy on the standbys", threeRanked, inTurn(onMachines(stopHAProxy, 3, 2), loseHolder),
			[]string{"HAProxy is not running on lb2 and lb3", "start HAProxy on lb2"},
			[]operatorStep{{2, startHAProxy}},
		},
		{
			"drained standby without HAProxy", rankedAndWitness,
			inTurn(onMachines(drain, 2), onMachines(stopHAProxy, 2), loseHolder),
			[]string{"lb2 is drained", "start HAProxy on lb2"},
			[]operatorStep{{2, startHAProxy}, undrain},
		},
		{
			"stopped standby",
			shape{priorities: []int{110, 100, 0, 0, 0}},
			inTurn(onMachines(stopDaemon, 2), loseHolder),
			[]string{"stopped on lb2", "Bring back lb2"},
			[]operatorStep{{2, startBuoy}},
		},
		{
			"lost standby", rankedAndWitness, inTurn(onMachines((*machine).powerOff, 2), killHAProxy),
			[]string{"lb2 does not answer", "Start HAProxy on lb1"},
			[]operatorStep{{1, startHAProxy}},
		},
		{
			"full standby",
			shape{priorities: []int{110, 100, 0}, provider: aws, addresses: 2, spread: true},
			killHAProxy,
			[]string{"lb2 has as many addresses", "Start HAProxy on lb1"},
			[]operatorStep{{1, startHAProxy}},
		},
		{
			"higher priority",
			shape{priorities: []int{255, 105, 100}},
			loseBackend,
			[]string{"higher priority", "on lb2"},
			[]operatorStep{transfer},
		},
		{
			"no majority", threeRanked, onMachines((*machine).powerOff, 1, 3),
			[]string{"no quorum", "at lb2 in the cloud's console", "ring back lb1 or lb3"},
			console,
		},
		{
			"no majority and a stopped HAProxy", threeRanked,
			inTurn(onMachines((*machine).powerOff, 2, 3), killHAProxy),
			[]string{"no quorum without lb2 or lb3", "Start HAProxy on lb1"},
			[]operatorStep{{1, startHAProxy}},
		},
		{
			"no majority during a pause", rankedAndWitness.withProvider(layer2),
			inTurn(pause, onMachines(stopDaemon, 3), loseHolder),
			[]string{"no quorum", "paused"},
			[]operatorStep{{3, startBuoy}, {2, resume}},
		},
		{
			"isolated member", threeRanked,
			inTurn(pause, func(s *site) { s.lb(3).cutFrom(s.lb(1)) }, killHAProxy),
			[]string{"paused"},
			[]operatorStep{{2, resume}},
		},
	}
}()

func TestFirstFindingEndsTheOutage(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, each := range stuckOutages {
		t.Run(each.name, func(t *testing.T) {
			t.Parallel()
			withSite(t, each.shape, func(s *site) {
				each.play(s)
				s.advance(alertDelay)
				for _, m := range s.machines {
					if m.daemon != nil {
						m.checkFirstFinding(each)
					}
				}
				if s.allClientsServed() {
					s.failf("there is no outage: %s", s.describe())
				}
				for _, step := range each.steps {
					s.lb(step.on).takeStep(step.command)
				}
				s.wantServed(20 * time.Second)
			})
		})
	}
}

// checkFirstFinding fails the test unless the status on m begins with the reason for the outage, and the steps.
func (m *machine) checkFirstFinding(outage stuckOutage) {
	const maxLength = 900
	status := m.readStatus()
	notices := status.Notices()
	if len(notices) == 0 || status.JudgeClients().Outcome.IsGood() {
		m.failf("%v sees no outage: %s", m, status.Summarize())
		return
	}
	text := notices[0].String()
	if m.daemon.Status().Raft.State != "Follower" {
		m.logf("%v: %s", m, text)
	}
	pattern := regexp.MustCompile("(?s)(" + strings.Join(outage.says, ").*(") + ")")
	if !pattern.MatchString(text) || len(text) > maxLength {
		m.failf("%v does not say %q in few words:\n%s", m, outage.says, text)
	}
	for i, step := range outage.steps {
		commands := notices[0].Commands
		if strings.HasPrefix(step.command, "sudo ") && (i >= len(commands) || commands[i] != step.command) {
			m.failf("%v does not advise %q as command %d:\n%s", m, step.command, i+1, text)
		}
	}
	isTransfer := func(command string) bool { return strings.HasPrefix(command, "sudo buoy transfer") }
	takesTransfer := slices.ContainsFunc(outage.steps, func(step operatorStep) bool { return isTransfer(step.command) })
	if slices.ContainsFunc(notices[0].Commands, isTransfer) && !takesTransfer { // It would overrule placement.
		m.failf("%v advises a needless transfer:\n%s", m, text)
	}
	isRepeated := func(n view.Notice) bool { return n.Code == notices[0].Code && n.Statement == notices[0].Statement }
	if slices.ContainsFunc(notices[1:], isRepeated) {
		m.failf("%v shows one fault several times: %v", m, notices)
	}
	if slices.ContainsFunc(status.Problems, view.Finding.AdvisesRemoval) {
		m.failf("%v advises a removal: %v", m, notices)
	}
}

// takeStep does on m what the command does.
func (m *machine) takeStep(command string) {
	switch command {
	case pointInConsole:
		for _, ip := range m.ips {
			m.moveByHand(ip, m)
		}
	case repairBackends:
		m.setBackends(false, backends...)
	case installToken:
		m.setFaults(func(f *faults) { f.badToken = false })
		m.advance(time.Minute) // A simulated daemon does not see the new file, and waits for its next self-test.
	case resume:
		m.mustRequest(fsm.RequestResume, nil)
	case "sudo buoy undrain " + m.member.Name:
		m.mustRequest(fsm.RequestUndrain, m)
	case "sudo buoy transfer " + m.member.Name:
		m.mustRequest(fsm.RequestTransfer, m)
	case startHAProxy:
		m.setFaults(func(f *faults) { f.haproxyDead = false })
	case startBuoy:
		m.startDaemon()
		m.advance(5 * time.Second)
	default:
		m.t.Fatalf("%q is not simulated", command)
	}
}

// TestRemovalIsAdvisedOnlyWhileClientsAreServed loses a standby, and then lets the holder fail for a while.
func TestRemovalIsAdvisedOnlyWhileClientsAreServed(t *testing.T) {
	withSite(t, rankedAndWitness, func(s *site) {
		s.lb(2).powerOff()
		for _, isServed := range []bool{true, false, true} {
			s.lb(1).setFaults(func(f *faults) { f.haproxyDead = !isServed })
			s.advance(alertDelay)
			for _, m := range []*machine{s.lb(1), s.lb(3)} {
				status := m.readStatus()
				namesRemoval := func(f view.Finding) bool { return strings.Contains(f.Text, "buoy remove lb2") }
				if slices.ContainsFunc(status.Problems, namesRemoval) != isServed {
					s.failf("served: %v, and %v says: %v", isServed, m, status.Notices())
				}
			}
		}
	})
}

// TestNoMoveIsPromisedWithoutAWriter lets the bridge serve while the token is revoked.
func TestNoMoveIsPromisedWithoutAWriter(t *testing.T) {
	withSite(t, shape{priorities: threeRanked.priorities, bridge: true, moveAfter: time.Minute}, func(s *site) {
		onMachines(setting(func(f *faults) { f.badToken = true }), 1, 2, 3)(s)
		s.advance(6 * time.Minute)
		stopHAProxy(s.lb(1))
		wait := s.wantWait(fsm.ReasonBridged, alertDelay)
		status := s.lb(2).readStatus()
		text := status.DescribeWait(status.Addresses[0])
		if strings.Contains(text, wait.Until.Local().Format(time.TimeOnly)) || !strings.Contains(text, "cannot move") {
			s.failf("the status promises a move: %s", text)
		}
	})
}

// TestNoMoveIsPromisedToAPoorStandby cuts the holder off while the only standby has no server.
func TestNoMoveIsPromisedToAPoorStandby(t *testing.T) {
	withSite(t, rankedAndWitness, func(s *site) {
		s.lb(2).breakAllBackends()
		s.advance(alertDelay)
		s.lb(1).setFaults(firewallShuts)
		s.wantMoves(0, time.Minute)
		text := s.lb(3).readStatus().Summarize()
		if strings.Contains(text, "about to move") || !strings.Contains(text, "no working server") {
			s.failf("the status does not say why the address stays: %s", text)
		}
	})
}
