package view_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

var (
	siteIP     = netip.MustParseAddr("203.0.113.10")
	databaseIP = netip.MustParseAddr("203.0.113.11")
)

// newSpreadSite returns the status of the leader lb1, which has siteIP. lb2 has databaseIP.
func newSpreadSite() view.Diagnosis {
	return view.Diagnosis{
		Self: "lb1", Raft: view.Raft{State: "Leader", Leader: "lb1"},
		Members: []view.Member{
			{ID: "lb1", State: view.StateMaster, Voter: true}, {ID: "lb2", State: view.StateMaster, Voter: true},
		},
		Addresses: []view.Address{
			{IP: siteIP, Holder: "lb1", State: view.AddressClaimed},
			{IP: databaseIP, Holder: "lb2", State: view.AddressClaimed},
		},
	}
}

// answers are what the outputs say about the clients of a status.
type answers struct {
	outcomes         [2]view.Outcome // of siteIP and databaseIP
	verdict          string
	outages          int
	health           view.Health
	isServed         bool
	isSettled        bool
	unsettled        int
	isDatabaseIPHeld bool
}

func collectAnswers(s view.Diagnosis) answers {
	clients := s.JudgeClients()
	return answers{
		outcomes: [2]view.Outcome{clients.Addresses[0].Outcome, clients.Addresses[1].Outcome},
		verdict:  s.Verdict(), outages: len(s.ListOutageProblems()),
		health: clients.Health(), isServed: s.AreClientsServed(true),
		isSettled: s.IsSettled(), unsettled: s.CountUnsettled(), isDatabaseIPHeld: s.IsHeld(clients.Addresses[1]),
	}
}

// TestAnswersAboutTheClients has a case for each Outcome, and for each difference between the answers.
func TestAnswersAboutTheClients(t *testing.T) {
	const (
		served, seems, doubt = view.OutcomeServed, view.OutcomeSeemsServed, view.OutcomeDoubt
		ok, warning, red     = view.HealthOK, view.HealthWarning, view.HealthDegraded
	)
	atDatabase := func(code view.Code) view.Finding { return view.NewFinding(code, "a fault").About("lb2").At(databaseIP) }
	ownView := []view.Finding{view.NewFinding(view.OwnView, "its own view")}
	for name, tc := range map[string]struct {
		change func(*view.Diagnosis)
		want   answers
	}{
		"no fault": {func(*view.Diagnosis) {}, answers{
			verdict: "Clients are served by lb1 and lb2", health: ok,
			isServed: true, isSettled: true, isDatabaseIPHeld: true,
		}},
		"a move harms no client, but is not settled": {
			func(s *view.Diagnosis) { s.Addresses[1].State = view.AddressClaiming },
			answers{verdict: "Clients are served by lb1 and lb2", health: ok, isServed: true, unsettled: 1},
		},
		"no client has followed one address": {
			func(s *view.Diagnosis) { s.Problems = []view.Finding{atDatabase(view.ClientsMissing)} },
			answers{
				outcomes: [2]view.Outcome{served, seems}, verdict: "Clients seem to be served by lb1 and lb2",
				health: warning, isServed: true, isSettled: true, isDatabaseIPHeld: true,
			},
		},
		"errors that no move could end are settled": {
			func(s *view.Diagnosis) { s.Problems = []view.Finding{atDatabase(view.NoServer)} },
			answers{
				outcomes: [2]view.Outcome{served, view.OutcomeErrors},
				verdict:  "Clients get errors: 203.0.113.11 is on lb2", outages: 1,
				health: red, isSettled: true, unsettled: 1, isDatabaseIPHeld: true,
			},
		},
		"a doubt does not hide an outage at another address": {
			func(s *view.Diagnosis) {
				uncertain := view.NewFinding(view.HolderDown, "a fault").About("lb1").At(siteIP)
				uncertain.IsUncertain = true
				s.Problems = []view.Finding{uncertain, atDatabase(view.ClientsCutOff)}
				s.Addresses[1].CutOff = "no answer"
			},
			answers{
				outcomes: [2]view.Outcome{doubt, view.OutcomeDown},
				verdict:  "Clients are not served: 203.0.113.11 is on lb2", outages: 2,
				health: red, unsettled: 1,
			},
		},
		"a holder is lost during an election, before there is a finding": {
			func(s *view.Diagnosis) {
				s.Raft = view.Raft{State: "Candidate", LastContactMS: new(int64(500))}
				s.Members[1].State, s.Members[1].ClientsFail = view.StateUnreachable, true
			},
			answers{
				outcomes: [2]view.Outcome{doubt, doubt}, verdict: "Clients may not be served", outages: 1,
				health: warning, unsettled: 1,
			},
		},
		"an ordinary election": {
			func(s *view.Diagnosis) { s.Raft = view.Raft{Quorum: 2, LastContactMS: new(int64(500))} },
			answers{
				outcomes: [2]view.Outcome{seems, seems},
				verdict:  "Clients seem to be served, and a leader is being elected",
				health:   ok, isServed: true, unsettled: 1, isDatabaseIPHeld: true,
			},
		},
		"an election without a quorum": {
			func(s *view.Diagnosis) { s.Raft = view.Raft{Quorum: 3, LastContactMS: new(int64(500))} },
			answers{
				outcomes: [2]view.Outcome{seems, seems},
				verdict:  "Clients seem to be served, but too few members answer to elect a leader",
				health:   warning, isServed: true, unsettled: 1, isDatabaseIPHeld: true,
			},
		},
		"an election without a quorum on an own network": {
			func(s *view.Diagnosis) {
				s.Raft, s.Members[0].Provider = view.Raft{Quorum: 3, LastContactMS: new(int64(500))}, "layer2"
			},
			answers{
				outcomes: [2]view.Outcome{doubt, doubt}, verdict: "Clients may not be served", outages: 1,
				health: warning, unsettled: 1,
			},
		},
		"the leader is heard, but cannot be asked": {
			func(s *view.Diagnosis) { s.Problems, s.Raft.LastContactMS = ownView, new(int64(50)) },
			answers{
				outcomes: [2]view.Outcome{seems, seems}, verdict: "Clients seem to be served by lb1 and lb2",
				outages: 1, health: warning, isSettled: true, isDatabaseIPHeld: true,
			},
		},
		"the leader is neither heard nor can be asked": {
			func(s *view.Diagnosis) { s.Problems, s.Raft.LastContactMS = ownView, new(int64(30_000)) },
			answers{
				outcomes: [2]view.Outcome{doubt, doubt}, verdict: "Clients may not be served",
				outages: 1, health: warning, isSettled: true, isDatabaseIPHeld: true,
			},
		},
	} {
		s := newSpreadSite()
		tc.change(&s)
		if got := collectAnswers(s); got != tc.want {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tc.want)
		}
	}
}

func TestEachAddressHasItsOwnCauses(t *testing.T) {
	s := newSpreadSite()
	s.Problems = []view.Finding{
		view.NewFinding(view.ManyElections, "about all").WithHealth(view.HealthDegraded),
		view.NewFinding(view.NoServer, "about the database").About("lb2").At(databaseIP),
		view.NewFinding(view.Damped, "harmless").About("lb1"),
	}
	var got []string
	for _, a := range s.JudgeClients().Addresses {
		for _, cause := range a.Causes {
			got = append(got, a.IP.String()+" "+cause.Statement)
		}
	}
	want := []string{"203.0.113.10 about all", "203.0.113.11 about the database", "203.0.113.11 about all"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
