package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// lastingFault is a fault that a balancer has throughout a test. It adds report to the balancer's "report" command, and runs
// commands, in which @ stands for the balancer's name. A balancer has at most one fault of each kind.
type lastingFault struct {
	name, kind, report string
	commands           []string
	failsClients       bool
}

var lastingFaults = []lastingFault{
	{name: "small backend", kind: "backends", report: "lost=api", failsClients: true},
	{name: "large backend", kind: "backends", report: "lost=web unanswered=2", failsClients: true},
	{name: "all backends", kind: "backends", report: "nothing lost=web,api unanswered=2", failsClients: true},
	{name: "only errors", kind: "backends", report: "starved unanswered=2", failsClients: true},
	{name: "closed port", kind: "port", report: "closed=443", failsClients: true},
	{name: "expired", kind: "port", report: "certificate=expired", failsClients: true},
	{name: "no route", kind: "network", commands: []string{"kernel @ no_route"}, failsClients: true},
	{name: "weighted check", kind: "check"},
	{name: "damped", kind: "history", commands: []string{"faults @=2"}},
}

func hasKind(faults []lastingFault, kind string) bool {
	return slices.ContainsFunc(faults, func(fault lastingFault) bool { return fault.kind == kind })
}

// situation is a cluster of two balancers with their faults. The first balancer holds the address at the start.
type situation struct {
	priorities string
	faults     [2][]lastingFault
}

func (c situation) String() string {
	var names [2][]string
	for i, faults := range c.faults {
		for _, fault := range faults {
			names[i] = append(names[i], fault.name)
		}
	}
	return fmt.Sprintf("%s with %q", c.priorities, names)
}

// TestCombinedFaults gives two balancers up to three lasting faults between them. The address must come to rest, a balancer
// without a fault must replace one that fails clients, and no balancer may end up with the address because it has one more fault.
func TestCombinedFaults(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	sets := [][]lastingFault{nil}
	for i, first := range lastingFaults {
		sets = append(sets, []lastingFault{first})
		for _, second := range lastingFaults[:i] {
			if first.kind != second.kind {
				sets = append(sets, []lastingFault{first, second})
			}
		}
	}
	// A route that all balancers lack is not a fault, because the network may be designed that way.
	lacksRoute := func(faults []lastingFault) bool { return hasKind(faults, "network") }
	for _, priorities := range []string{"lb1=100 lb2=100", "lb1=150 lb2=100", "lb1=100 lb2=110"} {
		for _, onHolder := range sets {
			for _, onStandby := range sets {
				if len(onHolder)+len(onStandby) <= 3 && (!lacksRoute(onHolder) || !lacksRoute(onStandby)) {
					situation{priorities, [2][]lastingFault{onHolder, onStandby}}.check(t)
				}
			}
		}
	}
}

func (c situation) check(t *testing.T) {
	winner, rests := c.play(t)
	if !rests {
		t.Errorf("%v: the address keeps moving", c)
		return
	}
	for i, fault := range c.faults[winner] {
		if fault.failsClients && len(c.faults[1-winner]) == 0 {
			t.Errorf("%v: the address ends on the only balancer that has a fault", c)
		}
		better := c
		better.faults[winner] = slices.Delete(slices.Clone(c.faults[winner]), i, i+1)
		if other, rests := better.play(t); rests && other != winner {
			t.Errorf("%v: lb%d gets the address only because of its fault %q", c, winner+1, fault.name)
		}
	}
}

// play carries out the decisions, and returns the index of the last holder. rests is false if the moves do not end.
func (c situation) play(t *testing.T) (holder int, rests bool) {
	s := &scenario{members: map[string]*Candidate{}, shown: map[fsm.Code]bool{}, outside: map[string]*fsm.Outside{}, certificate: fsm.CertificateValid}
	s.mustRun(t, "cluster "+c.priorities, "demand web=900 api=100", "watching", "holder lb1")
	s.addFaults(t, "lb1", c.faults[0])
	s.addFaults(t, "lb2", c.faults[1])
	for range 12 {
		s.mustRun(t, "record")
		placed, addr := s.decide().First(), s.address("")
		switch {
		case placed.Member != addr.Holder:
			move := fsm.Transition{From: addr.Holder, Code: placed.Reason.MoveCode(), Failure: placed.Reason.Failure}
			addr.Holder, holder = placed.Member, 1-holder
			s.noteMove(addr, move)
			s.now += 30 * time.Second
		case placed.Next.IsZero():
			return holder, true
		default:
			s.now = placed.Next.Sub(start)
		}
	}
	return holder, false
}

func (s *scenario) addFaults(t *testing.T, name string, faults []lastingFault) {
	report := []string{"report", name, "unanswered=0"}
	for _, fault := range faults {
		report = append(report, fault.report)
		for _, command := range fault.commands {
			s.mustRun(t, strings.ReplaceAll(command, "@", name))
		}
	}
	s.mustRun(t, strings.Join(report, " "))
	member := s.members[name]
	if member.Report.Service.Starved { // The Raft log remembers this fault while the member is a standby.
		s.view.Demand.Starved = append(s.view.Demand.Starved, name)
	}
	if hasKind(faults, "check") {
		member.Report.Checks = append(member.Report.Checks, fsm.Check{Name: "disk", Known: true, Weight: -15})
		member.Report.Health, member.Report.Priority = fsm.AssessHealth(member.Member.Priority, member.Report.Checks)
	}
}

func (s *scenario) mustRun(t *testing.T, commands ...string) {
	for _, command := range commands {
		if _, err := s.runCommand(strings.Fields(command)); err != nil {
			t.Fatalf("%q: %v", command, err)
		}
	}
}
