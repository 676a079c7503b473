package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/replica"
	"github.com/buoy-lb/buoy/fsm"
)

// errNoPair is returned if a member has joined or left while a change of the vote was waiting.
var errNoPair = errors.New("the cluster does not have two members any more")

// GiveVote gives the member id, this leader's partner in a pair, a vote.
func (n *Manager) GiveVote(ctx context.Context, id string) error {
	done, err := n.lockMembership(ctx)
	if err != nil {
		return err
	}
	defer done()
	if len(n.Servers()) != 2 {
		return errNoPair
	}
	c, err := n.awaitLogAt(ctx, id)
	if err != nil {
		return err
	}
	if c.Report.State.IsEnding() {
		return fmt.Errorf("%s: %s", c.Name, c.Report.State)
	}
	return n.promoteToVoter(ctx, c)
}

// awaitLogAt waits a moment until the member id answers that it follows this leader and has the log. From the moment at which a
// second member votes, nothing can be committed without it.
func (n *Manager) awaitLogAt(ctx context.Context, id string) (c fsm.Contact, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.ProbeTimeout)
	defer cancel()
	goal := n.Raft.LastIndex()
	waitErr := n.WaitUntil(ctx, n.NameOf(id)+" does not have the log", func() bool {
		c, err = n.Peers.Probe(ctx, id, n.AddressOf(id))
		if err != nil || c.Term == n.Raft.CurrentTerm() && c.LastIndex >= goal {
			return true
		}
		// After a failure, raft sends the missing entries only with the next entry, or a second later.
		err = n.Await(ctx, n.Raft.Barrier(replica.ApplyTimeout), replica.ApplyTimeout)
		return err != nil
	})
	return c, errors.Join(waitErr, err)
}

// TakeVote takes the vote of the member id, this leader's partner in a pair. The only voter that remains is the leader, which
// has its own log. With more members, the remaining voters might lack entries, and then perhaps none could be elected.
func (n *Manager) TakeVote(ctx context.Context, id string) error {
	done, err := n.lockMembership(ctx)
	if err != nil {
		return err
	}
	defer done()
	if len(n.Servers()) != 2 || id == n.Member.ID {
		return errNoPair
	}
	if err := n.Await(ctx, n.Raft.DemoteVoter(raft.ServerID(id), 0, replica.ApplyTimeout), replica.ApplyTimeout); err != nil {
		return n.LeaderErr(err)
	}
	n.Log.Info("this node has the only vote of the pair", "partner", n.NameOf(id))
	n.Node.MembersChanged(false)
	return nil
}

// endPair gives the partner its vote back before the node joining becomes the third member. A partner that does not answer gets
// its vote from updateVotes when it returns. The caller must have called lockMembership.
func (n *Manager) endPair(ctx context.Context, joining string) error {
	if !n.Node.IsPair() || n.AddressOf(joining) != "" {
		return nil
	}
	partner := n.Others()[0]
	if partner.Suffrage == raft.Voter {
		return nil
	}
	if c, err := n.awaitLogAt(ctx, string(partner.ID)); err == nil && !c.Report.State.IsEnding() {
		return n.promoteToVoter(ctx, c)
	}
	return nil
}

// hasJoined reports whether this node's join is complete. A member of a pair has no vote while it holds the address.
func (n *Manager) hasJoined() bool { return n.IsVoter(n.Member.ID) || n.Node.IsPair() }
