package model

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func requireSafeVotes(t *testing.T, c voteModel) {
	t.Helper()
	states, v := c.search()
	if v != nil {
		t.Fatal(v)
	}
	t.Logf("%d states", states)
}

func TestVoteMutants(t *testing.T) {
	for name, tc := range map[string]struct {
		model voteModel
		want  string
	}{
		"a leader takes its own vote":       {voteModel{rules: takesOwnVote, maxTerm: 2, maxLog: 4}, noneCanLead},
		"a leader takes a vote unconfirmed": {voteModel{rules: takesUnconfirmed, maxTerm: 2, maxLog: 5, mayJoin: true}, noneCanLead},
		"a member gives itself a vote":      {voteModel{rules: givesItselfVote, maxTerm: 2, maxLog: 4, maxCommands: 1}, entryIsLost},
		"a single voter promotes too early": {voteModel{rules: givesUnconfirmed, maxTerm: 2, maxLog: 6, mayJoin: true}, noneCanLead},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, v := tc.model.search()
			if v == nil || !strings.HasPrefix(v.rule, tc.want) {
				t.Fatalf("got %v, want %s", v, tc.want)
			}
			t.Log(v)
		})
	}
}

// No mutant ends with V1, because each breaks another rule first.
func TestVoteCheckFindsTwoWriters(t *testing.T) {
	s := listStarts()[0]
	s.nodes[1].term, s.nodes[1].role = 2, raftLeader
	s.nodes[1].log.add(makeEntry(2, setOf(1), twoMembers))
	if got := (voteModel{}).checkState(s); got != twoCanCommit {
		t.Errorf("got %q, want %q", got, twoCanCommit)
	}
}

func TestSimVotes(t *testing.T) {
	testutil.VerySlow(t)
	for name, c := range map[string]voteModel{
		"commands and delays": {maxTerm: 3, maxLog: 7, maxCommands: 1, delays: true},
		"more terms":          {maxTerm: 5, maxLog: 8},
		"a third member":      {maxTerm: 2, maxLog: 8, mayJoin: true},
		// The mutant takesUnconfirmed differs from this case only in the confirmation.
		"a confirmed take": {rules: takesConfirmed, maxTerm: 2, maxLog: 5, mayJoin: true},
	} {
		t.Run(name, func(t *testing.T) { requireSafeVotes(t, c) })
	}
}

func TestVotePassesThereAndBack(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	requireSafeVotes(t, voteModel{maxTerm: 3, maxLog: 7, delays: true})
}
