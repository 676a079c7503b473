package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has what a drain and a leave have in common. The leader validates these planned steps one at a time, so that none counts
// on a member that another is taking out of service.

// standbyPollInterval is the time between two attempts of a drain or a leave that waits for a standby.
const standbyPollInterval = 100 * time.Millisecond

// leaveLeaderTimeout is how long a leave waits for the answer of a leader.
const leaveLeaderTimeout = time.Minute

// retryPlannedStep calls attempt again until it succeeds. A refusal because no standby would serve is returned after
// view.StandbyRecoveryTimeout, any other error after leaderTimeout, and either when ctx ends. In the first half of
// view.StandbyRecoveryTimeout, attempt may wait for the checks of a standby.
func retryPlannedStep(ctx context.Context, leaderTimeout time.Duration, attempt func(awaitsChecks bool) error) error {
	for began := time.Now(); ; {
		err := attempt(time.Since(began) < view.StandbyRecoveryTimeout/2)
		awaitsStandby := isRefusedForStandbys(err) && time.Since(began) < view.StandbyRecoveryTimeout
		awaitsLeader := lacksAnswer(err) && time.Since(began) < leaderTimeout
		if (!awaitsStandby && !awaitsLeader) || clock.Sleep(ctx, standbyPollInterval) != nil {
			return err
		}
	}
}

// isRefusedForStandbys reports whether err says that no standby would serve.
func isRefusedForStandbys(err error) bool {
	refusal, isRefused := errors.AsType[*fsm.RefusedError](err)
	return isRefused && refusal.Kind == fsm.RefusedStandbysFail
}

// lacksAnswer reports whether err says that no leader has judged a planned step yet.
func lacksAnswer(err error) bool {
	refusal, isRefused := errors.AsType[*fsm.RefusedError](err)
	return err != nil && (!isRefused || refusal.Kind == "")
}

// decideForPlannedStep returns the Decision by which a drain or a leave of the member id is validated. It returns errNotYet while
// another member has just been allowed to leave, and its report does not show that yet.
//
// A command waits by itself for the checks of the standby that would take over. But beside another planned step, the command may have
// looked at the wrong standby. So with awaitsChecks, such a step is refused until the checks have a result.
func (l *loop) decideForPlannedStep(id string, awaitsChecks bool) (placement.Decision, error) {
	if err := l.requireInformedLeader(); err != nil {
		return placement.Decision{}, err
	}
	t, d := l.lead, l.decide(l.readRaft())
	if t.leaver != id && d.IsEligible(t.leaver) && time.Since(t.leaveAllowedAt) < probeAnswerLifetime {
		return d, errNotYet
	}
	isOtherOut := slices.ContainsFunc(d.Members, func(c placement.Candidate) bool {
		return c.Member.ID != id && (c.Drained || c.Report.Stops())
	})
	if ip, worst := d.FindObstacle(id); awaitsChecks && isOtherOut && worst.Obstacle == placement.ObstacleUnchecked {
		return d, fsm.Refuse(fsm.RefusedStandbysFail, "", "the standby that would get "+ip.String()+" is still being checked", "; try again")
	}
	return d, nil
}

// findObstacle returns the address that speaks most against taking the member id out of service, as the status words it.
func findObstacle(d placement.Decision, id string) view.Address {
	ip, succession := d.FindObstacle(id)
	return view.Address{IP: ip, Succession: diagnosis.NewSuccession(succession)}
}

// checkMayLeave returns a refusal if the leave of this node would send clients that are served to a standby that fails
// them, or if it has an address that cannot move. It first waits for a leader and for the standbys to recover, and
// tells progress about that.
func (n *Node) checkMayLeave(ctx context.Context, progress func(string)) error {
	announceWait := sync.OnceFunc(func() { progress("waiting for a standby to recover") })
	announceElection := sync.OnceFunc(func() { progress("waiting for the cluster to elect a leader") })
	return retryPlannedStep(ctx, leaveLeaderTimeout, func(awaitsChecks bool) error {
		err := n.askLeaderToAllowLeave(ctx, fsm.Request{Kind: fsm.RequestMayLeave, Member: n.cfg.Member.ID, Force: !awaitsChecks})
		if isRefusedForStandbys(err) {
			announceWait()
		} else if lacksAnswer(err) {
			announceElection()
		}
		return err
	})
}

// askLeaderToAllowLeave returns the leader's answer to r.
func (n *Node) askLeaderToAllowLeave(ctx context.Context, r fsm.Request) error {
	err := n.allowLeave(ctx, r)
	if leader, ok := errors.AsType[*fsm.NotLeaderError](err); ok && leader.Address != "" {
		_, err = n.cfg.Peers.Do(ctx, leader.ID, leader.Address, r)
	}
	if refusal, isRefused := errors.AsType[*fsm.RefusedError](err); isRefused && refusal.Kind == "" {
		// The refusal is not about the standbys. For example, the leader no longer counts this node as a member.
		return validateLeave(n.published.Load().decision, n.cfg.Member)
	}
	return err
}

// allowLeave returns nil if r.Member may leave, at the leader. That member must then report at once that it is leaving.
func (n *Node) allowLeave(ctx context.Context, r fsm.Request) error {
	m, err := n.findMember(r.Member)
	if err != nil {
		return err
	}
	n.plannedStep.Lock()
	defer n.plannedStep.Unlock()
	return n.callOnLoop(ctx, func(l *loop) error {
		d, err := l.decideForPlannedStep(m.ID, !r.Force)
		if err != nil {
			return err
		}
		if fact, isStuck := l.published.Load().status.DescribeStuckAddress(m.Name); isStuck {
			fact = m.Name + " cannot leave, and nothing was changed: " + fact
			return fsm.Refuse(fsm.RefusedCannotMove, "", fact, "; repair that first")
		}
		if err := validateLeave(d, m); err != nil {
			return err
		}
		l.lead.leaver, l.lead.leaveAllowedAt = m.ID, time.Now()
		return nil
	})
}

// validateLeave returns a refusal if clients that are served would fail without m.
func validateLeave(d placement.Decision, m fsm.Member) error {
	ip := findObstacle(d, m.ID)
	if ip.Succession.Obstacle != placement.ObstacleFailing {
		return nil
	}
	fact := m.Name + " cannot leave, and nothing was changed: " + ip.DescribeFailingStandbys(m.Name)
	return fsm.Refuse(fsm.RefusedStandbysFail, "", fact, ip.AdviseOnFailingStandbys())
}
