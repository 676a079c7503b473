//go:build full

package model

import (
	"testing"
)

func TestSimVotes(t *testing.T) {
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
	requireSafeVotes(t, voteModel{maxTerm: 3, maxLog: 7, delays: true})
}
