package model

import (
	"strings"
	"testing"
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
