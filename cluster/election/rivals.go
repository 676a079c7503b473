package election

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
)

// While a candidate waits for a slow disk, the other members hear nothing from it, and raft would let them start rival elections.
// This file keeps them from that: see DESIGN.md.

// IsVoting reports whether this node is storing a term or a vote, or is about to stand for election.
func (t *Transport) IsVoting() bool { return t.isStanding.Load() || t.Replica.Disk.IsStoringVote() }

// noteVoteRequest notes that this node waits for the vote of the member id, until done is called.
func (t *Transport) noteVoteRequest(id string) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.openVoteRequests[id]++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.openVoteRequests[id]--
		if t.openVoteRequests[id] == 0 {
			delete(t.openVoteRequests, id)
		}
	}
}

// mustRefusePreVote reports whether the member id would disturb an election in which this node takes part, if it stood now.
func (t *Transport) mustRefusePreVote(id string) bool {
	t.mu.Lock()
	awaitsVote := t.openVoteRequests[id] > 0
	t.mu.Unlock()
	return t.IsVoting() || awaitsVote || t.isAboutToAskAgain(id)
}

// isAboutToAskAgain reports whether the member id has just voted for this node too late, and this node is still a candidate. The
// vote was probably late because that member's disk is slow, so this node's next round should come before the member's own.
func (t *Transport) isAboutToAskAgain(id string) bool {
	t.lateVote.mu.Lock()
	defer t.lateVote.mu.Unlock()
	isRecent := time.Since(t.lateVote.at) < 2*t.Timing.Election // the longest round on fast disks
	return t.lateVote.voter == id && isRecent && t.Replica.Raft.State() == raft.Candidate
}

// refusePreVote answers a pre-vote with a refusal, without waiting for raft's main loop.
func (t *Transport) refusePreVote(rpc raft.RPC) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Term: t.Replica.Raft.CurrentTerm()}, nil)
}

// awaitOwnVoteInHandover delays a request for votes in term until this node has stored its own vote, if a leader has asked this node
// to take over and its disk is slow. raft asks some members before it stores that vote. The leader would then step down too early,
// and the other members would elect somebody else in the meantime.
func (t *Transport) awaitOwnVoteInHandover(term uint64) {
	t.mu.Lock()
	isHandover := term == t.askedToLeadIn+1 && !t.askedToLeadAt.IsZero()
	t.mu.Unlock()
	if !isHandover || t.ownVoteTime() < t.Timing.Lease {
		return
	}
	for clock.Sleep(t.ctx, t.Timing.SuspectProbe()) == nil && t.IsVoting() {
		// If the disk hangs, the former leader goes on leading.
	}
}

// awaitElection gives the member id the time to be elected. That takes longer while the member or this node stores a vote on a
// slow disk. If this node went on leading meanwhile, it would add entries that the member lacks. But it moves no address
// while it waits, so it gives up on a member whose first write does not end.
func (t *Transport) awaitElection(ctx context.Context, id string) error {
	term := t.Replica.Raft.CurrentTerm()
	wasUnderWay := false // At the last look. The member may just have finished storing, and be about to ask for votes.
	for began := time.Now(); time.Since(began) < 2*maxVoteTime; {
		if err := clock.Sleep(ctx, t.Timing.Election+t.Timing.FirstAnswer()); err != nil {
			return err
		}
		successor := t.probeVoter(ctx, id)
		isHung := successor.Term == term && time.Since(began) >= maxWriteTime
		isUnderWay := (successor.Voting && !isHung) || t.IsVoting()
		if !isUnderWay && !wasUnderWay {
			break
		}
		wasUnderWay = isUnderWay
	}
	return nil
}

// probeVoter returns the Contact of the member id, or the zero Contact if the member does not answer promptly.
func (t *Transport) probeVoter(ctx context.Context, id string) fsm.Contact {
	ctx, cancel := context.WithTimeout(ctx, t.Timing.FirstAnswer())
	defer cancel()
	c, err := t.Peers.Probe(ctx, id, t.Replica.AddressOf(id))
	if err != nil {
		return fsm.Contact{}
	}
	return c
}
