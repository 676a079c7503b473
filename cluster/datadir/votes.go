package datadir

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// The keys under which raft stores its term and its last vote.
var (
	keyTerm          = []byte("CurrentTerm")
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// noCandidate is not a valid ServerID, so raft refuses every candidate in a term for which it is stored.
var noCandidate = []byte{0}

// SafeVotes returns s with a fix for hashicorp/raft issue #661, a second vote in the same term after a crash.
func SafeVotes(s raft.StableStore) raft.StableStore { return voteStore{s} }

// voteStore clears the candidate of the previous vote before raft stores the term of a new vote. After a crash between
// raft's two writes, raft would otherwise repeat the previous vote in the new term.
type voteStore struct{ raft.StableStore }

// SetUint64 stores a number. If it is the term of a vote, it clears the candidate first.
func (s voteStore) SetUint64(key []byte, value uint64) error {
	if bytes.Equal(key, keyVoteTerm) {
		if err := s.Set(keyVoteCandidate, noCandidate); err != nil {
			return err
		}
	}
	return s.StableStore.SetUint64(key, value)
}
