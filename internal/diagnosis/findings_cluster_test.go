package diagnosis_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// sized returns a healthy cluster of the given size.
func sized(balancers, witnesses int) *diagnosis.Facts {
	s := viewtest.Status(time.Now())
	s.Members, s.Raft.Voters = nil, balancers+witnesses
	add := func(name string, role fsm.Role, state view.MemberState) {
		m := s.AddMember(fsm.Member{ID: name + "-x", Name: name, Role: role, ConfigDigest: s.Node.ConfigDigest}, nil)
		m.Voter, m.State, m.Eligible = true, state, role == fsm.RoleBalancer
	}
	for n := range balancers {
		add(fmt.Sprintf("lb%d", n+1), fsm.RoleBalancer, view.StateBackup)
	}
	for n := range witnesses {
		add(fmt.Sprintf("w%d", n+1), fsm.RoleWitness, view.StateWitness)
	}
	return s
}

// TestSizeWarnings: there is a warning for each size that lacks tolerance, and none for a good size.
func TestSizeWarnings(t *testing.T) {
	const two = "two voters cannot survive the loss of either; add a witness or a third balancer"
	for _, tc := range []struct {
		balancers, witnesses int
		want                 []string
	}{
		{1, 0, []string{"there is no other member to take over from lb1; add a balancer and a witness, or two balancers"}},
		{2, 0, []string{two}},
		{1, 1, []string{two, "there is no other balancer to take over from lb1; add one"}},
		{2, 1, []string{}},
		{3, 0, []string{}},
		{1, 2, []string{"there is no other balancer to take over from lb1; add one"}},
		{3, 1, []string{}},
		{5, 0, []string{}},
	} {
		s := sized(tc.balancers, tc.witnesses)
		if s.Complete(); !slices.Equal(texts(s.Findings), tc.want) {
			t.Errorf("%d balancers, %d witnesses: %q, want %q", tc.balancers, tc.witnesses, texts(s.Findings), tc.want)
		}
	}
}

// TestSizeWarningsCountVoters: a joining member does not count, and a node without a cluster gets no such warning.
func TestSizeWarningsCountVoters(t *testing.T) {
	s := sized(3, 0)
	s.Members[2].Voter, s.Raft.Voters = false, 2
	if s.Complete(); len(texts(s.Findings)) != 1 {
		t.Errorf("two voters and one that joins: %q", texts(s.Findings))
	}
	s = sized(2, 2)
	s.Members[1].Voter, s.Members[1].State, s.Members[1].Off, s.Raft.Voters = false, view.StateUnreachable, true, 3
	if s.Complete(); !slices.Equal(texts(s.Findings), []string{"there is no other balancer to take over from lb1; start lb2"}) {
		t.Errorf("one of two balancers is switched off: %q", texts(s.Findings))
	}
	s = &diagnosis.Facts{}
	if s.Complete(); len(texts(s.Findings)) > 0 {
		t.Errorf("in no cluster: %q", texts(s.Findings))
	}
}
