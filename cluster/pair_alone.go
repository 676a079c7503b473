package cluster

import (
	"context"
	"sync/atomic"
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

// startIfDue reports whether to ask now, and whether that is the first question. seemsGone says that the hint contradicts the
// cloud's last answer.
func (a *aloneState) startIfDue(now time.Time, seemsGone bool) (isDue, isFirst bool) {
	if a.running {
		return false, false // The cloud has not answered the last question yet.
	}
	if a.since.IsZero() {
		a.since = now
	}
	interval := askAloneInterval
	if now.Sub(a.since) >= askAloneQuicklyFor && !seemsGone {
		interval = askAloneSlowInterval
	}
	if now.Sub(a.askedAt) < interval-tickInterval/10 { // The steps of the loop are not exactly a tick apart.
		return false, false
	}
	a.running, a.askedAt = true, now
	return true, a.since.Equal(now)
}

// aloneConfirmation is when the cloud last named this node as the holder while it had no leader. It is safe for concurrent use.
type aloneConfirmation struct{ at atomic.Pointer[time.Time] }

// isValid reports whether that was recently.
func (c *aloneConfirmation) isValid(now time.Time) bool {
	at := c.at.Load()
	return at != nil && now.Sub(*at) < aloneLifetime
}

func (c *aloneConfirmation) clear() { c.at.Store(nil) }

// aloneAnswer is the result of one question.
type aloneAnswer struct {
	askedAt time.Time
	isFirst bool
	err     error
	isHere  bool // the cloud names this node
	// isHinted says that the hint had the address before the question, and that the machine can still read its hint. Otherwise the
	// hint may date from before the machine lost its whole network.
	isHinted bool
}

// note updates the confirmation. An outage of the API alone must not run a hook, so the hint stands in for a missing answer. A hint
// can keep this node MASTER, but cannot make it MASTER again.
func (c *aloneConfirmation) note(answer aloneAnswer, now time.Time) {
	switch {
	case answer.err == nil && !answer.isHere:
		c.clear()
	case answer.err == nil, answer.isHinted && (answer.isFirst || c.isValid(now)):
		c.at.Store(&answer.askedAt)
	}
}

// askCloudIfAlone asks the cloud for the holder of the first address, if this node is the holder of a pair and has no leader.
func (l *loop) askCloudIfAlone(r reading) {
	if !l.isAloneInPair() {
		l.alone.since = time.Time{}
		if r.hasRecentLeader() { // Until then the log may be out of date, although a leader has returned.
			l.confirmedAlone.clear()
		}
		return
	}
	ip := l.cfg.FloatingIPs[0]
	if r.state.Claims[ip].Holder != l.cfg.Member.ID {
		return // A standby is BACKUP with or without a leader.
	}
	hint := l.hint.Load()
	wasHinted := hint.Has(ip)
	isDue, isFirst := l.alone.startIfDue(r.now, hint != nil && !wasHinted && l.holdsAlone())
	if !isDue {
		return
	}
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, aloneLifetime/2) // The last confirmation lasts until the next answer.
		defer cancel()
		holding, err := l.cfg.Claimer.Holder(ctx, ip)
		l.postToLoop(func(l *loop) {
			l.alone.running = false
			l.confirmedAlone.note(aloneAnswer{
				askedAt: r.now, isFirst: isFirst, err: err, isHere: holding.Instance == l.cfg.Member.Instance,
				isHinted: wasHinted && l.hint.Load() != nil,
			}, time.Now())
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
func (n *Node) holdsAlone() bool { return n.confirmedAlone.isValid(time.Now()) }
