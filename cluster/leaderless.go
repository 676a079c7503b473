package cluster

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// While a cluster has no leader, an operator may run `buoy recover`, or move an address by hand. The log knows of neither, so the next
// leader reviews both before it acts. The leader after an ordinary election does not, because that would delay a failover.

// updateWasLeaderless sets wasLeaderless if this node has had no leader for longer than an election takes, and clears it when another
// balancer leads. A witness does not count, because it cannot ask the cloud.
func (l *loop) updateWasLeaderless() {
	leader, _ := l.replica.Leader()
	switch {
	case l.lead != nil || leader == l.cfg.Member.ID:
		return // updateReadiness clears it after the review.
	case l.Leaderless() > l.Members.MaxLeaderless:
		l.wasLeaderless = true
	case l.wasLeaderless && leader != "":
		role := cmp.Or(l.replica.State().Members[leader].Role, l.replica.StoredLog.State.State().Members[leader].Role)
		l.wasLeaderless = role == fsm.RoleWitness
	}
}

// startReviewIfDue starts to look for a recovered cluster, and to ask the cloud for the holders. Until then this leader is not ready.
func (l *loop) startReviewIfDue() {
	t := l.lead
	if !l.wasLeaderless || l.replica.ClusterID() == "" {
		return
	}
	t.reviewing = true
	l.wg.Go(func() {
		var search sync.WaitGroup
		search.Go(func() { l.searchForRecovery(t.ctx) })
		holders := l.readAllHolders(t.ctx)
		search.Wait()
		l.postToLoop(func(l *loop) {
			t.reviewing, t.reviewedHolders = false, holders
			l.updateReadiness()
		})
	})
}

// readAllHolders returns the instance of each floating IP, or "" where the cloud has not named one in time.
func (n *Node) readAllHolders(ctx context.Context) []string {
	if n.cfg.Claimer == nil || n.cfg.Local || len(n.replica.Others()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recoverySearchTimeout)
	defer cancel()
	instances := make([]string, len(n.cfg.FloatingIPs))
	var all sync.WaitGroup
	for i, ip := range n.cfg.FloatingIPs {
		all.Go(func() {
			if h, err := n.cfg.Claimer.Holder(assigner.WithUrgency(ctx), ip); err == nil && !h.Locked {
				instances[i] = h.Instance
			}
		})
	}
	all.Wait()
	return instances
}

// adoptManualMoves logs each address that the review has found at another eligible member as that member's. The status advises such
// a move, and to undo it would only cut the clients' connections again.
func (l *loop) adoptManualMoves() {
	t, r := l.lead, l.readRaft()
	for i, instance := range t.reviewedHolders {
		ip, found := l.cfg.FloatingIPs[i], r.state.MemberWith(instance).ID
		logged, a := r.state.Claims[ip].Holder, t.addressOf(ip)
		if logged == "" || found == logged || found == r.state.Orders[ip].To {
			continue // The log explains where the address is.
		}
		if r.state.Paused != nil || !l.decide(r).IsEligible(found) || l.loadMemory(ip, r.state).Outdated(instance) {
			continue
		}
		move := fsm.Order{
			IP: ip, From: l.replica.NameOf(logged), To: found, Term: t.term, At: r.now.UTC(),
			Reason: "the address was moved by hand while there was no leader", Code: fsm.MoveOther,
		}
		l.noteConfirmed(a, move, assigner.Outcome{Instance: instance, Confirmed: time.Now()})
	}
}
