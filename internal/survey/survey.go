package survey

import (
	"context"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// leaderViewTimeout is the longest wait for the leader's status.
	leaderViewTimeout = time.Second
	// leaderRetryInterval is the time between two attempts to reach the leader.
	leaderRetryInterval = 50 * time.Millisecond
	// startNoticeDelay is how long the leader may need to notice that this daemon has started.
	startNoticeDelay = 3 * time.Second
)

// Survey has the sources of one node's status. It is safe for concurrent use.
type Survey struct {
	// OwnView returns what the node itself knows, as a copy that the survey may change.
	OwnView func() *diagnosis.Facts
	// AskMember returns the own view of the member with this raft ID.
	AskMember func(ctx context.Context, id, address string) (view.Status, error)
	Adviser   Adviser
	// Holders is nil if the survey is not to ask the cloud, or to test this machine's network.
	Holders *Holders
	// StartedAt is when the daemon has started.
	StartedAt time.Time

	// reuse is how much longer than usual the cloud's last answers count. It is zero except in a Watch.
	reuse time.Duration
}

// Adviser knows what only this machine's files and programs show. The remedies need that.
type Adviser interface {
	// AddFirewall adds to own how to open the members' port in this machine's firewall.
	AddFirewall(own *diagnosis.Facts)
	// AddRescueCommands adds to own what an operator can type here if the majority is lost. isElecting says that a
	// leader may still be elected.
	AddRescueCommands(own *diagnosis.Facts, isElecting bool)
	// LacksHolderProgram returns the value for own.LacksHolderProgram.
	LacksHolderProgram(own *diagnosis.Facts) bool
}

// IsStarting reports whether the leader may not have noticed yet that this daemon has started.
func (s Survey) IsStarting() bool { return time.Since(s.StartedAt) <= startNoticeDelay }

// Status returns what `buoy status` shows. That is FetchLeaderView, with advice for this machine if the other members
// do not reach it.
func (s Survey) Status(ctx context.Context) view.Diagnosis {
	status := s.FetchLeaderView(ctx)
	if status.Raft.Leader != "" && diagnosis.IsUnreached(status.Status) && !s.IsStarting() {
		own := s.OwnView()
		s.Adviser.AddFirewall(own)
		own.ExplainOwnSilence(&status.Status)
	}
	return status
}

// FetchLeaderView returns the status as the leader sees it. If there is no leader, or the leader does not answer in
// time, it returns this node's own view.
func (s Survey) FetchLeaderView(ctx context.Context) view.Diagnosis {
	own, leaders := s.fetchViews(ctx)
	if leaders != nil {
		return own.AdoptLeadersView(*leaders)
	}
	if own.Electing() { // An election has no findings, and only now is it known who answers.
		own.Health = own.JudgeClients().Health()
	}
	return own.Diagnosis
}

// CompleteOwnView returns this node's own view. If the node has no leader, that includes what the other members and
// the cloud say.
func (s Survey) CompleteOwnView(ctx context.Context) *diagnosis.Facts {
	own, _ := s.fetchViews(ctx)
	return own
}

// fetchViews asks the leader for its view, and tries again if the leader changes meanwhile. leaders is nil if this node
// leads, or no leader has answered. Then own is complete, and stands in for that view.
func (s Survey) fetchViews(ctx context.Context) (own *diagnosis.Facts, leaders *view.Status) {
	ctx, cancel := context.WithTimeout(ctx, leaderViewTimeout)
	defer cancel()
	for {
		own = s.OwnView()
		switch own.LeaderID {
		case own.Node.ID:
			s.completeLoneLeaderView(ctx, own)
			return own, nil
		case "":
			s.completeLeaderlessView(ctx, own)
			return own, nil
		}
		attempt, cancel := context.WithTimeout(ctx, leaderViewTimeout/2)
		theirs, err := s.AskMember(attempt, own.LeaderID, own.LeaderAddress)
		cancel()
		if err == nil && theirs.Raft.Leader == theirs.Self {
			return own, &theirs
		}
		if clock.Sleep(ctx, leaderRetryInterval) == nil {
			continue
		}
		switch {
		case err != nil: // The leader has not answered.
		case theirs.Raft.Leader == "": // It no longer leads, and this node has not noticed yet.
			own.ForgetLeader(theirs.Raft.LastContactMS)
			s.Holders = nil // There is no time left to ask the cloud.
			s.completeLeaderlessView(ctx, own)
			return own, nil
		case own.HasRecentContact(): // This node will hear from the next leader in a moment.
			own.Raft.Leader = ""
			own.Diagnose()
			return own, nil
		default: // A node with a stalled disk cannot follow the next leader.
			err = fmt.Errorf("%s has replaced it", theirs.Raft.Leader)
		}
		const format = "this is %s's own view, which may be out of date: the leader %s could not be asked: %v"
		fact := fmt.Sprintf(format, own.Self, own.Raft.Leader, err)
		own.Warn(view.NewFinding(view.OwnView, fact).Advise("ask again, or on another member"))
		return own, nil
	}
}

// completeLoneLeaderView tests the network of this leader if it has lost its partner. Only in a pair can a leader be
// cut off.
func (s Survey) completeLoneLeaderView(ctx context.Context, own *diagnosis.Facts) {
	if s.Holders != nil && hasLostPartner(own.Status) && !s.Holders.hasNetwork(ctx, s.reuse) {
		own.FailsNetworkTest = true
		own.Diagnose()
	}
}

// hasLostPartner reports whether status is that of a member of a pair whose partner does not answer.
func hasLostPartner(status view.Status) bool {
	return status.Pair && status.PartnerOf(status.Self).State == view.StateUnreachable
}
