package election

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/clock"
)

// raft assumes that storing a vote takes much less time than its timeouts. This file gives an election the time that it
// needs on a slow disk: see DESIGN.md.

const (
	// writesPerVote is how many writes a node needs to enter a new term and to store its vote.
	writesPerVote = 4
	// maxWriteTime is how long a node waits for one write of another member. A member whose disk is even slower reports a fault.
	maxWriteTime = 5 * time.Second
	maxVoteTime  = writesPerVote * maxWriteTime
	// lateVoteMemory is how long a vote that came too late lengthens the election timeout. That covers the next rounds of the
	// election, and the next attempts to hand the leadership to this node.
	lateVoteMemory = time.Minute
)

// lateVote is the last vote that was granted to this node too late for its round of the election.
type lateVote struct {
	mu    sync.Mutex // also serialises the changes of raft's election timeout
	voter string     // the member's ID
	took  time.Duration
	at    time.Time
}

// RequestPreVote asks whether the member would vote for this node. raft asks only once in each election timeout. So while that
// timeout is longer than usual, a refused request is repeated at the usual interval.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.awaitOpen(); err != nil {
		return err
	}
	lastAttempt := time.Now().Add(2 * (t.electionTimeout() - t.Timing.Election)) // raft waits for up to twice the timeout
	for {
		err := retryOnClosedStream(func() error { return t.RaftTransport.RequestPreVote(id, to, args, resp) }, t.isOpen)
		isDecided := err == nil && (resp.Granted || resp.Term > args.Term)
		if isDecided || time.Until(lastAttempt) <= 0 {
			return err
		}
		if clock.Sleep(t.ctx, t.Timing.Election) != nil || !t.isCandidateIn(args.Term-1) {
			return err
		}
	}
}

// RequestVote asks for a vote. Storing the vote may take the member longer than a request may last, so a request that has failed
// is repeated if the member has evidently received it. A member that gets the same request again gives the same answer.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.awaitOpen(); err != nil {
		return err
	}
	done := t.noteVoteRequest(string(id))
	defer done()
	t.awaitOwnVoteInHandover(args.Term)
	began := time.Now()
	for {
		err := retryOnClosedStream(func() error { return t.RaftTransport.RequestVote(id, to, args, resp) }, t.isOpen)
		if err == nil {
			if resp.Granted {
				t.noteVote(string(id), time.Since(began))
			}
			return nil
		}
		if time.Since(began) >= maxVoteTime || !t.isCandidateIn(args.Term) {
			return err
		}
		voter := t.probeVoter(t.ctx, string(id))
		hasRequest := voter.Voting || voter.Term == args.Term
		if !hasRequest || clock.Sleep(t.ctx, t.Timing.SuspectProbe()) != nil {
			return err
		}
	}
}

// isCandidateIn reports whether this node is a candidate whose current term is term.
func (t *Transport) isCandidateIn(term uint64) bool {
	return t.Replica.Raft.State() == raft.Candidate && t.Replica.Raft.CurrentTerm() == term
}

// noteVote lengthens the election timeout if a voter has taken too long for the present timeout.
func (t *Transport) noteVote(voter string, took time.Duration) {
	if t.ownVoteTime()+took <= t.electionTimeout() || t.Replica.Raft.State() != raft.Candidate {
		return
	}
	t.lateVote.mu.Lock()
	t.lateVote.voter, t.lateVote.took, t.lateVote.at = voter, took, time.Now()
	t.lateVote.mu.Unlock()
	t.updateElectionTimeout()
}

// ownVoteTime returns how long this node would now take to store a vote.
func (t *Transport) ownVoteTime() time.Duration { return writesPerVote * t.Replica.Disk.WriteTime() }

// electionTimeout returns the timeout that raft uses now.
func (t *Transport) electionTimeout() time.Duration {
	return t.Replica.Raft.ReloadableConfig().ElectionTimeout
}

// updateElectionTimeout gives an election the time for two slow votes, the candidate's and then the voter's, and half a vote to
// spare. The timeout is never shorter than configured, so lease <= heartbeat <= election still holds.
func (t *Transport) updateElectionTimeout() {
	t.lateVote.mu.Lock()
	defer t.lateVote.mu.Unlock()
	voteTime := t.ownVoteTime()
	if time.Since(t.lateVote.at) < lateVoteMemory {
		voteTime = max(voteTime, t.lateVote.took)
	}
	config := t.Replica.Raft.ReloadableConfig()
	config.ElectionTimeout = max(t.Timing.Election, min(voteTime, maxVoteTime)*5/2)
	if err := t.Replica.Raft.ReloadConfig(config); err != nil {
		t.Log.Warn("cannot change the election timeout", "error", err)
	}
}
