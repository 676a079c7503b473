package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// Drain takes the member called name out of service for d, which is MinDrain to MaxDrain, or until Undrain if d is 0.
// It returns when that is committed, and does not wait for the move that may follow. Draining again replaces the end.
//
// Unless force is set, a drain is refused if it would leave no eligible member, if no balancer has room for an
// address, or if the member's hint has an address that no member can move. It is also
// refused if it would send clients that are served to a standby that is known to fail them, alone or together with an earlier drain
// or leave. Drain first waits up to 20 s for such a standby to recover. The error is a *fsm.RefusedError, or a *fsm.NotLeaderError if
// another node must be asked. After any other error the member may be drained or not.
func (n *Node) Drain(ctx context.Context, name string, d time.Duration, force bool) error {
	m, err := n.findMember(name)
	switch {
	case err != nil:
		return err
	case m.Role == fsm.RoleWitness:
		return fsm.Refusef("%s is a witness: it never holds the address, so there is nothing to drain", m.Name)
	case d != 0 && (d < MinDrain || d > MaxDrain):
		return fsm.Refusef("a drain for %v; allowed: %v to %v, or no time limit", d, MinDrain, MaxDrain)
	}
	return retryPlannedStep(ctx, 0, func(awaitsChecks bool) error { // The caller looks for another leader.
		n.plannedStep.Lock()
		defer n.plannedStep.Unlock()
		if !force {
			if err := n.callOnLoop(ctx, func(l *loop) error { return l.validateDrain(m, awaitsChecks) }); err != nil {
				return err
			}
		}
		return n.commitDrain(ctx, m, d)
	})
}

// commitDrain commits a drain of m that begins now.
func (n *Node) commitDrain(ctx context.Context, m fsm.Member, d time.Duration) error {
	now := time.Now().UTC()
	drain := fsm.Drain{Member: m.ID, Since: now}
	if d != 0 {
		drain.Until = now.Add(d)
	}
	return n.commitCommand(ctx, fsm.Command{Drain: &drain})
}

// Undrain ends the drain of the member called name, if there is one. It returns the same errors as Drain.
func (n *Node) Undrain(ctx context.Context, name string) error {
	m, err := n.findMember(name)
	if err != nil {
		return err
	}
	return n.commitCommand(ctx, fsm.Command{Undrain: &fsm.Undrain{Member: m.ID}})
}

// validateDrain returns a refusal if no member would be eligible with m drained, or if placement has a lasting obstacle to that. A
// spare that is merely unavailable is no reason to refuse: the address stays on m until that spare has started.
func (l *loop) validateDrain(m fsm.Member, awaitsChecks bool) error {
	if _, drained := l.replica.State().Drains[m.ID]; drained {
		return l.requireInformedLeader() // only the end of the drain changes
	}
	d, err := l.decideForPlannedStep(m.ID, awaitsChecks)
	if err != nil {
		return err
	}
	if fact, isStuck := l.published.Load().status.DescribeStuckAddress(m.Name); isStuck {
		const advice = "; repair that first, or use --force to drain it anyway: the address then stays where it is"
		return fsm.Refuse(fsm.RefusedCannotMove, "", fact, advice)
	}
	ip := findObstacle(d, m.ID)
	isOtherEligible := slices.ContainsFunc(d.Members, func(c placement.Candidate) bool {
		return c.Member.ID != m.ID && d.IsEligible(c.Member.ID)
	})
	switch obstacle := ip.Succession.Obstacle; {
	case !isOtherEligible && (obstacle == placement.ObstacleFailing || obstacle == placement.ObstacleUnavailable):
		fact := fmt.Sprintf("with %s drained, no member would be eligible, because %s", m.Name, ip.Succession.Reason)
		return fsm.Refuse(fsm.RefusedStandbysFail, "", fact, ": use --force to drain it anyway; the address then stays where it is")
	case !isOtherEligible:
		return fsm.Refusef("with %s drained, no member would be eligible: use --force to drain it anyway; the address then stays where it is", m.Name)
	case obstacle == placement.ObstacleFailing:
		advice := fmt.Sprintf("; repair that first, or use --force to drain %s anyway", m.Name)
		return fsm.Refuse(fsm.RefusedStandbysFail, "", ip.DescribeFailingStandbys(m.Name), advice)
	case obstacle == placement.ObstacleNoRoom:
		return fsm.Refusef("no other balancer has room for %s: add one, or use --force to drain %s anyway; the address then stays where it is", ip.IP, m.Name)
	}
	return nil
}
