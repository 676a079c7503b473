package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
)

// When only a bare majority is left, each lost packet between its members can end a term. If a leader's waits started again with
// each term, no term might last long enough for a failover. So a node that is soon elected again continues its waits.

// lostTermLifetime is how soon a node must lead again to continue the waits of a term that it has lost.
const lostTermLifetime = 10 * time.Second

// lostTerms sums up the terms that this node has lost or handed over in quick succession. The zero value means that there
// were none.
type lostTerms struct {
	endedAt time.Time     // of the last term
	led     time.Duration // how long the terms have lasted together, since the last one that was not short
	// unanswered says, by member ID, how long the terms have waited in vain for a sign of that member.
	unanswered map[string]time.Duration
	memory     placement.Memory
}

// leadsSince returns when the term would have begun if it had followed the lost terms without a break.
func (s *leaderState) leadsSince() time.Time { return s.since.Add(-s.earlier.led) }

// waitsSince is leadsSince for the wait for the first answer of the member id.
func (s *leaderState) waitsSince(id string) time.Time { return s.since.Add(-s.earlier.unanswered[id]) }

// sumUpLostTerms returns the lostTerms after the present term, which is about to end.
func (l *loop) sumUpLostTerms(now time.Time) lostTerms {
	t := l.lead
	sum := lostTerms{endedAt: now, unanswered: map[string]time.Duration{}, memory: t.memory}
	if now.Sub(t.since) < lostTermLifetime {
		sum.led = now.Sub(t.leadsSince())
	}
	for id, p := range t.peers {
		_, heardAt := l.transport.LastHeartbeat(id)
		switch loss, isLost := l.transport.Lost(id); {
		case isLost && !loss.Answered, p.silent:
			sum.unanswered[id] = probeAnswerLifetime
		case p.lastAnsweredAt.IsZero() && heardAt.Before(t.since):
			sum.unanswered[id] = now.Sub(t.waitsSince(id))
		}
	}
	return sum
}

// takeLostTerms returns what a new term continues. It leaves out the wait for a member that has led in the meantime.
func (l *loop) takeLostTerms(now time.Time) lostTerms {
	lost := l.lostTerms
	l.lostTerms = lostTerms{}
	if now.Sub(lost.endedAt) > lostTermLifetime {
		return lostTerms{}
	}
	for id := range lost.unanswered {
		if _, heardAt := l.transport.LastHeartbeat(id); heardAt.After(lost.endedAt) {
			delete(lost.unanswered, id)
		}
	}
	return lost
}
