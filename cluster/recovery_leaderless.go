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
		if role != fsm.RoleWitness {
			l.wasLeaderless, l.review = false, nil
		}
	}
}

// review is one search for a recovered cluster, with one question to the cloud about each address.
type review struct {
	endedAt time.Time // zero while it runs
	holders []string  // see readAllHolders
}

// isRunning reports whether the review has begun, and has not ended. r may be nil.
func (r *review) isRunning() bool { return r != nil && r.endedAt.IsZero() }

// startReviewIfDue starts a review, and this leader is not ready until that has ended. A review outlasts its term, and serves the
// next term too if that follows soon, because terms may be shorter than a review.
func (l *loop) startReviewIfDue() {
	if !l.wasLeaderless || l.replica.ClusterID() == "" {
		return
	}
	isRecent := l.review != nil && time.Since(l.review.endedAt) < lostTermLifetime
	if isRecent || l.review.isRunning() {
		l.lead.review = l.review
		return
	}
	r := &review{}
	l.review, l.lead.review = r, r
	l.wg.Go(func() {
		var search sync.WaitGroup
		search.Go(func() { l.searchForRecovery(l.ctx) })
		holders := l.readAllHolders(l.ctx)
		search.Wait()
		l.postToLoop(func(l *loop) {
			r.endedAt, r.holders = time.Now(), holders
			l.updateReadiness()
		})
	})
}

// readAllHolders returns the instance of each floating IP, or "" where the cloud has not named one in time.
func (n *Node) readAllHolders(ctx context.Context) []string {
	if n.cfg.Claimer == nil || !n.cfg.readsHolderFromCloud() || len(n.replica.Others()) == 0 {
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

// adoptManualMoves logs each address that an operator has moved to another eligible member as that member's. In a cloud
// the review has found it there, and with layer2 the member reports it. The status advises such a move, and to undo it
// would only cut the clients' connections again.
func (l *loop) adoptManualMoves() {
	t, r := l.lead, l.readRaft()
	if t.review == nil {
		return
	}
	holders := t.review.holders
	if l.cfg.Manual != nil {
		holders = l.findManualHolders(l.decide(r))
	}
	for i, instance := range holders {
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
