package diagnosis_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

type change = func(*diagnosis.Facts)

// silenceHolder makes lb1 stop answering. c is what lb2 knows about its clients.
func silenceHolder(c placement.Comparison) change {
	return func(s *diagnosis.Facts) {
		m := &s.Members[0]
		m.State, m.Eligible, m.Reason = view.StateUnreachable, false, "lb1 does not answer"
		facts := s.EditMember("lb1")
		facts.ReasonCode, facts.Comparison = fsm.ReasonUnreachable, &c
	}
}

// giveVoteToHolder makes lb1 the leader and the only voter.
func giveVoteToHolder(s *diagnosis.Facts) {
	s.Members[0].Voter, s.Members[1].Voter = true, false
	s.Raft.Leader, s.LeaderID = "lb1", "lb1-x"
}

func loseLeader(s *diagnosis.Facts) {
	s.Raft = view.Raft{State: "Follower", Voters: 1, LastContactMS: new(time.Minute.Milliseconds())}
	s.LeaderID, s.Successors, s.Recovery.Text = "", nil, "  buoy recover"
}

// leaveHolderAlone makes the status that of lb1, which has lost lb2.
func leaveHolderAlone(s *diagnosis.Facts) {
	loseLeader(s)
	s.Self, s.Node.Address, s.HoldsAlone = "lb1", s.Members[0].Address, true
	s.Members[1].State = view.StateUnreachable
}

func TestStatusOfAPair(t *testing.T) {
	const (
		healthy = "lb2 has the vote, because lb1 has the address"
		both    = "lb1 has the vote as well as the address, until lb2 is ready to take the vote"
		lb1Lost = "lb1 has the vote, and does not answer"
		lb2Lost = "lb2 has the vote, and does not answer"
	)
	for name, tc := range map[string]struct {
		changes []change
		health  view.Health
		voters  string
		problem string // a part of the worst problem
	}{
		"healthy":        {nil, view.HealthOK, healthy, ""},
		"many elections": {[]change{func(s *diagnosis.Facts) { s.Raft.Elections = 20 }}, view.HealthOK, healthy, ""},
		"both vote for a moment": {
			[]change{func(s *diagnosis.Facts) { s.Members[0].Voter, s.Raft.Voters, s.HolderVotesFor = true, 2, time.Second }},
			view.HealthOK, "both members vote until one of them has taken over the only vote", "",
		},
		"the holder keeps the vote": {
			[]change{giveVoteToHolder, func(s *diagnosis.Facts) {
				s.HolderVotesFor, s.EditMember("lb2").Report.ClaimFault = time.Minute, "denied"
			}},
			view.HealthWarning, both, "would not survive the loss of lb1",
		},
		"the standby is off": {
			[]change{giveVoteToHolder, func(s *diagnosis.Facts) { s.Members[1].State, s.Members[1].Off = view.StateUnreachable, true }},
			view.HealthWarning, both, "sudo systemctl start buoy",
		},
		"cut": {
			[]change{silenceHolder(placement.Comparison{HolderServes: true})}, view.HealthWarning, healthy, "lb1 does not answer. It still serves its clients",
		},
		"cut, and blind": {[]change{silenceHolder(placement.Comparison{})}, view.HealthWarning, healthy, "cannot tell whether"},
		"cut, and clients fail": {
			[]change{silenceHolder(placement.Comparison{HolderFails: true})}, view.HealthDegraded, healthy, "lb1 does not answer",
		},
		"the holder alone": {
			[]change{leaveHolderAlone},
			view.HealthWarning, lb2Lost,
			"sudo buoy invite",
		},
		"the holder alone, unconfirmed": {
			[]change{leaveHolderAlone, func(s *diagnosis.Facts) { s.HoldsAlone = false }}, view.HealthDegraded, lb2Lost, "does not confirm",
		},
		"the holder alone, without HAProxy": {
			[]change{leaveHolderAlone, func(s *diagnosis.Facts) {
				gone := fsm.Check{Known: true, Fault: true, Cause: fsm.CauseGone, Output: "gone"}
				s.Members[0].State, s.EditMember("lb1").Report.Checks = view.StateFault, []fsm.Check{gone}
			}}, view.HealthDegraded, lb2Lost, "HAProxy is not running on lb1",
		},
		"the standby alone": {
			[]change{giveVoteToHolder, loseLeader, silenceHolder(placement.Comparison{HolderServes: true})},
			view.HealthWarning, lb1Lost, "lb1 does not answer, so there is no quorum",
		},
		"the standby alone, and the address is silent": {
			[]change{giveVoteToHolder, loseLeader, silenceHolder(placement.Comparison{HolderFails: true})}, view.HealthDegraded, lb1Lost, "buoy recover",
		},
		"only one has the key": {
			[]change{func(s *diagnosis.Facts) {
				s.Pair, s.CanPair, s.PairObstacle = false, true, "lb1 does not have the key"
				s.Members[0].Voter, s.Raft.Voters = true, 2
			}},
			view.HealthWarning, "2 of 2 up; one failure loses the quorum; pair: true has no effect, because lb1 does not have the key",
			"sudo buoy setup --pair",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := viewtest.Pair(time.Now())
			for _, apply := range tc.changes {
				apply(s)
			}
			s.Complete()
			if s.Health != tc.health || s.VotersText() != tc.voters {
				t.Errorf("%s, voters %q; want %s, %q", s.Health, s.VotersText(), tc.health, tc.voters)
			}
			if len(s.Problems) > 0 && !strings.Contains(s.Problems[0].Text, tc.problem) {
				t.Errorf("%q lacks %q", s.Problems[0].Text, tc.problem)
			}
		})
	}
}

func TestNextOfAPairNeedsTheVote(t *testing.T) {
	s := viewtest.Pair(time.Now())
	if s.Complete(); strings.Contains(s.NextText(), "only while") {
		t.Errorf("while the standby has the vote: %s", s.NextText())
	}
	s = viewtest.Pair(time.Now())
	giveVoteToHolder(s)
	if s.Complete(); !strings.Contains(s.NextText(), "only while buoy runs on lb1") {
		t.Errorf("while the holder has the vote: %s", s.NextText())
	}
}

// TestLostStandbyIsOneFinding: people read one warning, and programs still get both codes.
func TestLostStandbyIsOneFinding(t *testing.T) {
	s := viewtest.Pair(time.Now())
	leaveHolderAlone(s)
	s.EditMember("lb2").Silence = "no answer"
	s.Complete()
	if shown, all := listCodes(s.ShownProblems()), listCodes(s.Problems); !slices.Equal(shown, []view.Code{view.NoLeader}) || !slices.Contains(all, view.Unanswered) {
		t.Errorf("people see %v of %v", shown, all)
	}
	if standby, isLost := s.FindLostVoter(); !isLost || standby.ID != "lb2" {
		t.Errorf("the lost voter: %s, %v", standby.ID, isLost)
	}
}
