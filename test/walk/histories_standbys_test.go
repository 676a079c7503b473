package walk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// portWarningTime is longer than the status needs to warn of a missing port.
const portWarningTime = 2 * time.Minute

func lacksShopPort(f *faults) { f.lacksShopPort = true }

// standbys are the histories in which the status, the commands and the failover must agree about a standby.
var standbys = slices.Concat(parallelSteps(), []history{
	{"the status advises no transfer to a preferred member that lacks a backend", onShapes(threeRanked), func(s *site) {
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.wantHolder(s.lb(2), 10*time.Second)
		s.advance(settle)
		if advised := s.findAdvisedTransfer(); advised != s.lb(1) {
			s.failf("with lb1 healthy, the status advises a transfer to %v", advised)
		}
		s.lb(1).setBackends(true, "web")
		s.advance(settle)
		if advised := s.findAdvisedTransfer(); advised != nil {
			s.failf("the status advises a transfer to %v: %s", advised, s.describe())
		}
	}},
	{"the next leader knows the ports of a lost holder", onAllProviders(threeEqual), func(s *site) {
		s.lb(3).setFaults(lacksShopPort)
		s.advance(80 * time.Second)
		if s.warnsOfPort(s.lb(3)) {
			s.failf("a deployment may take so long: %s", s.describe())
		}
		s.advance(10 * time.Second)
		if s.leader() != s.lb(1) || !s.warnsOfPort(s.lb(3)) {
			s.failf("want lb1 to lead, and to warn of lb3: %s", s.describe())
		}
		s.lb(1).powerOff()
		s.wantHolder(s.lb(2), 10*time.Second)
		if !s.warnsOfPort(s.lb(3)) {
			s.failf("the warning has ended: %s", s.describe())
		}
		s.wantMoves(0, time.Minute)
	}},
	{"a port that only the holder has refuses no drain, and its warning continues", onAllProviders(threeEqual), func(s *site) {
		s.lb(2).setFaults(lacksShopPort)
		s.lb(3).setFaults(lacksShopPort)
		s.advance(portWarningTime)
		s.wantLoss("lb3 cannot serve port 8443")
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.onStep = func() {
			for _, m := range s.machines[:3] {
				if !hasProblem(m.daemon.Status(), view.PortMissing) {
					s.failf("%v no longer warns: %s", m, s.describe())
					s.onStep = nil
				}
			}
		}
		s.wantMoves(1, portWarningTime)
	}},
	{"a port that only a lost member has is not missing", onShapes(threeRanked), func(s *site) {
		s.lb(3).powerOff()
		s.lb(2).setFaults(lacksShopPort)
		s.lb(1).setFaults(lacksShopPort)
		s.advance(portWarningTime)
		if hasProblem(s.status(), view.PortMissing) {
			s.failf("the status advises to open the retired port: %s", s.describe())
		}
	}},
	{"a pin is shown while the preferred member lacks a backend", onShapes(threeRanked), func(s *site) {
		s.mustRequest(fsm.RequestTransfer, s.lb(2))
		s.wantHolder(s.lb(2), 10*time.Second)
		s.lb(1).setBackends(true, "api")
		s.advance(settle)
		status := s.status()
		ip := status.Addresses[0]
		if shown := fmt.Sprint(status.ExplainStay(ip)); ip.Pinned == nil || ip.Pinned.Instead != "lb1" || !strings.Contains(shown, "lb1 cannot serve") {
			s.failf("the pin is %+v, and the status says: %s", ip.Pinned, shown)
		}
		s.lb(1).repair()
		s.wantMoves(0, time.Minute)
	}},
	{"a further port moves no holder, and blocks no failback", onShapes(threeRanked), func(s *site) {
		s.lb(1).setFaults(lacksShopPort)
		s.wantMoves(0, portWarningTime)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.wantHolder(s.lb(2), 10*time.Second)
		s.advance(settle)
		s.mustRequest(fsm.RequestUndrain, s.lb(1))
		s.wantHolder(s.lb(1), 10*time.Second)
	}},
	{"a blue/green release deletes the old backend", onShapes(threeEqual, rankedPair), func(s *site) { releaseGreen(s, fsm.BackendAbsent) }},
	{"a blue/green release disables the old backend", onShapes(threeEqual, rankedPair), func(s *site) { releaseGreen(s, fsm.BackendShut) }},
	{"a second drain says what the first holder's clients lose", onShapes(threeRanked), func(s *site) {
		s.lb(3).setFaults(lacksShopPort)
		s.advance(settle)
		s.mustRequest(fsm.RequestPause, nil)
		s.mustRequest(fsm.RequestDrain, s.lb(1))
		s.mustRequest(fsm.RequestDrain, s.lb(2))
		if lines := s.status().DescribeLosses("lb2", "undrain"); !strings.Contains(fmt.Sprint(lines), "lb3 cannot serve port 8443") {
			s.failf("the drain would print %q", lines)
		}
	}},
	{"the only successor does not leave with the address on its way", onShapes(shape{priorities: []int{110, 100, 0, 0}}), func(s *site) {
		left := make(chan error, 1)
		s.duringClaim(true, func() { s.mustRequest(fsm.RequestDrain, s.lb(1)) }, func() {
			go func() { left <- s.lb(2).daemon.Leave(s.t.Context()) }()
			time.Sleep(time.Second)
		})
		s.await(2*time.Minute, func() bool { return len(left) > 0 })
		if err := <-left; err == nil && s.holder() == s.lb(2) {
			s.failf("lb2 has left, and has the address: %s", s.describe())
		}
	}},
	{"a drain during a pause is refused as without it", onAllProviders(threeEqual), func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		for _, standby := range s.machines[1:3] {
			standby.setFaults(func(f *faults) { f.inMaintenance = true })
		}
		s.advance(settle)
		s.wantDrainRefused()
		s.wantLoss(`"buoy resume" would move 203.0.113.10 to lb3, although lb3 cannot serve`)
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestDrain, Member: "lb1", Force: true}))
		s.wantMoves(0, settle)
		s.mustRequest(fsm.RequestResume, nil)
		s.wantHolder(s.lb(3), 10*time.Second)
	}},
})

// releaseGreen gives the standbys a configuration in which another backend has replaced the large one, and drains the holder.
func releaseGreen(s *site, blue fsm.BackendState) {
	for _, standby := range s.machines[1:len(s.priorities)] {
		standby.setFaults(func(f *faults) { f.replacedBackend = blue })
	}
	s.advance(settle)
	s.wantLoss("cannot serve backend web")
	s.mustRequest(fsm.RequestDrain, s.lb(1))
	s.wantMoves(1, settle)
}

// wantDrainRefused expects that the leader refuses to drain lb1 because of its standbys.
func (s *site) wantDrainRefused() {
	_, err := s.leader().daemon.Do(s.t.Context(), fsm.Request{Kind: fsm.RequestDrain, Member: "lb1"})
	if refusal, ok := errors.AsType[*fsm.RefusedError](err); !ok || refusal.Kind != fsm.RefusedStandbysFail {
		s.failf("the drain has ended with %v", err)
	}
}

// wantLoss expects that a drain of lb1 would print text.
func (s *site) wantLoss(text string) {
	if lines := s.status().DescribeLosses("lb1", "undrain"); len(lines) != 1 || !strings.Contains(lines[0], text) {
		s.failf("a drain would print %q, want %q", lines, text)
	}
}

func (s *site) warnsOfPort(m *machine) bool {
	return slices.ContainsFunc(s.status().Problems, func(f view.Finding) bool { return f.Code == view.PortMissing && f.Member == m.member.Name })
}

// findAdvisedTransfer returns the member to which the status advises to transfer the first address, or nil.
func (s *site) findAdvisedTransfer() *machine {
	status := s.status()
	text := fmt.Sprint(status.Problems, status.ExplainStay(status.Addresses[0]))
	for _, m := range s.machines {
		if strings.Contains(text, "buoy transfer "+m.member.Name) {
			return m
		}
	}
	return nil
}

// plannedStep takes a machine out of service, as a command does.
type plannedStep func(ctx context.Context, m *machine) error

var plannedSteps = map[string]plannedStep{
	"leave": func(ctx context.Context, m *machine) error { return m.daemon.Leave(ctx) },
	"drain": func(ctx context.Context, m *machine) error {
		for { // The daemon follows a change of leader in the same way.
			for _, other := range m.machines {
				var d interface {
					Do(context.Context, fsm.Request) (string, error)
				}
				if m.locked(func() { d = other.daemon }); d == nil {
					continue
				}
				_, err := d.Do(ctx, fsm.Request{Kind: fsm.RequestDrain, Member: m.member.Name})
				if _, isNotLeader := errors.AsType[*fsm.NotLeaderError](err); !isNotLeader {
					return err
				}
			}
			time.Sleep(50 * time.Millisecond)
		}
	},
}

// parallelSteps returns the histories in which the holder lb1 and its successor lb2 are taken out of service at almost the same time.
func parallelSteps() (all []history) {
	five := shape{priorities: []int{110, 105, 100, 0, 0}, moveTime: 3 * time.Second} // Two members can leave it.
	for first, onHolder := range plannedSteps {
		for second, onSuccessor := range plannedSteps {
			name := fmt.Sprintf("a %s and a %s at once", first, second)
			all = append(all, history{name + " spare the last balancer that serves", onShapes(five), func(s *site) {
				s.lb(3).breakAllBackends()
				s.advance(settle)
				if refused := s.takeBothSteps(onHolder, onSuccessor, 100*time.Millisecond); refused != 1 {
					s.failf("%d steps were refused, want one", refused)
				}
			}}, history{name + ", in the same instant", onShapes(five), func(s *site) {
				s.lb(3).breakAllBackends()
				s.advance(settle)
				if refused := s.takeBothSteps(onHolder, onSuccessor, 0); refused != 1 {
					s.failf("%d steps were refused, want one", refused)
				}
			}}, history{name + " succeed beside a balancer that only differs", onShapes(five), func(s *site) {
				s.lb(3).setFaults(func(f *faults) { f.replacedBackend = fsm.BackendAbsent })
				s.advance(settle)
				if refused := s.takeBothSteps(onHolder, onSuccessor, 100*time.Millisecond); refused != 0 {
					s.failf("%d steps were refused, want none", refused)
				}
				s.wantHolder(s.lb(3), settle)
			}})
		}
	}
	for second, onSuccessor := range plannedSteps {
		all = append(all, history{"a " + second + " beside a drain waits for the checks of the last balancer", onShapes(five), func(s *site) {
			s.lb(3).breakAllBackends() // That takes some seconds to be certain.
			if refused := s.takeBothSteps(plannedSteps["drain"], onSuccessor, 100*time.Millisecond); refused != 1 {
				s.failf("%d steps were refused, want one", refused)
			}
		}})
	}
	for name, holdUp := range map[string]func(*site, bool){
		"a pause": func(s *site, on bool) {
			s.mustRequest(map[bool]fsm.RequestKind{true: fsm.RequestPause, false: fsm.RequestResume}[on], nil)
		},
		"an outage of the API": func(s *site, on bool) { s.changeAndPropagate(func() { s.apiFails = on }) },
	} {
		all = append(all, history{"a second drain is refused during " + name, onShapes(threeRanked), func(s *site) {
			s.lb(3).breakAllBackends()
			s.advance(settle)
			holdUp(s, true)
			if refused := s.takeBothSteps(plannedSteps["drain"], plannedSteps["drain"], 10*time.Second); refused != 1 {
				s.failf("%d drains were refused, want one", refused)
			}
			holdUp(s, false)
			s.wantHolder(s.lb(2), 2*time.Minute)
		}})
	}
	return all
}

// takeBothSteps begins one step on lb1 and, after delay, the other on lb2. It returns how many were refused, and records a failure
// unless the clients are served all the time.
func (s *site) takeBothSteps(onHolder, onSuccessor plannedStep, delay time.Duration) (refused int) {
	results := make(chan error, 2)
	go func() { results <- onHolder(s.t.Context(), s.lb(1)) }()
	time.Sleep(delay)
	go func() { results <- onSuccessor(s.t.Context(), s.lb(2)) }()
	s.whileServed(func() {
		s.await(2*time.Minute, func() bool { return len(results) == 2 })
		s.advance(settle)
	})
	for range 2 {
		err := <-results
		refusal, isRefused := errors.AsType[*fsm.RefusedError](err)
		switch {
		case isRefused && refusal.Kind == fsm.RefusedStandbysFail && strings.Contains(refusal.Fact, "lb3"):
			s.logf("%v", err)
			refused++
		case err != nil:
			s.failf("want success, or a refusal that names lb3: %v", err)
		}
	}
	return refused
}
