package cluster

import (
	"context"
	"slices"
	"time"
)

// The holder of a pair has no leader while the standby is lost or cut off. It then asks the cloud whether it still has the
// address, so that it stays MASTER as long as it does.
const (
	// askAloneAfter is how long the holder waits for a leader before it first asks. The answer should be there before
	// election.LeaderlessGrace is over.
	askAloneAfter = time.Second
	// The holder asks every askAloneInterval. After askAloneQuicklyFor, when a takeover has become unlikely, it asks every
	// askAloneSlowInterval, unless its hint says that the address is gone.
	askAloneInterval     = time.Second
	askAloneQuicklyFor   = 10 * time.Second
	askAloneSlowInterval = 5 * time.Second
	// aloneLifetime is how long a confirmation counts while the cloud does not answer.
	aloneLifetime = 15 * time.Second
)

// aloneState is the schedule of those questions.
type aloneState struct {
	since   time.Time // when the first question was asked; zero while there is a leader
	askedAt time.Time
	running bool
}

// askCloudIfAlone asks the cloud for the holder of the first address, if this node is the holder of a pair and has no leader.
func (l *loop) askCloudIfAlone(r reading) {
	a := &l.alone
	now := r.now
	if !l.isAloneInPair() {
		a.since = time.Time{}
		if r.hasRecentLeader() { // Until then the log may be out of date, although a leader has returned.
			l.confirmedAloneAt.Store(nil)
		}
		return
	}
	ip := l.cfg.FloatingIPs[0]
	if r.state.Claims[ip].Holder != l.cfg.Member.ID {
		return // A standby is BACKUP with or without a leader.
	}
	if a.running {
		return // The cloud has not answered the last question yet.
	}
	if a.since.IsZero() {
		a.since = now
	}
	hint := l.hint.Load()
	hinted := hint != nil && slices.Contains(hint.Held, ip)
	seemsGone := hint != nil && !hinted && l.holdsAlone()
	interval := askAloneInterval
	if now.Sub(a.since) >= askAloneQuicklyFor && !seemsGone {
		interval = askAloneSlowInterval
	}
	if now.Sub(a.askedAt) < interval-tickInterval/10 { // The steps of the loop are not exactly a tick apart.
		return
	}
	a.running = true
	a.askedAt = now
	first := a.since.Equal(now)
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, aloneLifetime/2) // The last confirmation lasts until the next answer.
		defer cancel()
		holding, err := l.cfg.Claimer.Holder(ctx, ip)
		l.postToLoop(func(l *loop) {
			a.running = false
			if err == nil {
				if holding.Instance == l.cfg.Member.Instance {
					l.confirmedAloneAt.Store(&now)
				} else {
					l.confirmedAloneAt.Store(nil)
				}
				return
			}
			// An outage of the API alone must not run a hook, so the hint stands in for the answer.
			if !hinted {
				return
			}
			if l.hint.Load() == nil {
				return // The hint dates from before the machine lost its whole network.
			}
			if first || l.holdsAlone() { // A hint can keep this node MASTER, but cannot make it MASTER again.
				l.confirmedAloneAt.Store(&now)
			}
		})
	})
}

// isAloneInPair reports whether this node is a balancer of a pair, and has waited long enough for a leader.
func (l *loop) isAloneInPair() bool {
	switch {
	case l.lead != nil:
		return false
	case l.cfg.Claimer == nil:
		return false // A witness never calls the cloud.
	case l.transport.Leaderless() < askAloneAfter:
		return false // The vote may just be passing to the partner.
	}
	return l.IsPair()
}

// holdsAlone reports whether the cloud has recently told this node, which had no leader, that it has the address.
func (n *Node) holdsAlone() bool {
	at := n.confirmedAloneAt.Load()
	return at != nil && time.Since(*at) < aloneLifetime
}
