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
	endedAt time.Time          // of the last term
	led     time.Duration      // how long the terms have lasted together, since the last long term or handover
	silent  map[string]silence // by member ID
	memory  placement.Memory
}

// silence is what the lost terms know of a member that has not answered them.
type silence struct {
	waited    time.Duration // in all of these terms together
	refusedAt time.Time     // as in peer
	boot      string        // the member's last process, according to the log
}

// leadsSince returns when the term would have begun if it had followed the lost terms without a break.
func (s *leaderState) leadsSince() time.Time { return s.since.Add(-s.earlier.led) }

// waitsSince is leadsSince for the wait for the first answer of the member id.
func (s *leaderState) waitsSince(id string) time.Time {
	return s.since.Add(-s.earlier.silent[id].waited)
}

// sumUpLostTerms returns the lostTerms after the present term, which is about to end.
func (l *loop) sumUpLostTerms(now time.Time) lostTerms {
	t, reports := l.lead, l.replica.State().Reports
	sum := lostTerms{endedAt: now, silent: map[string]silence{}, memory: t.memory}
	// After a handover, the waits of a new leader begin again. They keep members that disagree from passing the leadership around.
	if now.Sub(t.since) < lostTermLifetime && !t.handingOver {
		sum.led = now.Sub(t.leadsSince())
	}
	for id, p := range t.peers {
		_, heardAt := l.transport.LastHeartbeat(id)
		switch loss, isLost := l.transport.Lost(id); {
		case isLost && !loss.Answered, p.silent:
			sum.silent[id] = silence{probeAnswerLifetime, p.refusedAt, reports[id].Boot}
		case p.lastAnsweredAt.IsZero() && heardAt.Before(t.since):
			sum.silent[id] = silence{now.Sub(t.waitsSince(id)), p.refusedAt, reports[id].Boot}
		}
	}
	return sum
}

// takeLostTerms returns what a new term continues. It leaves out the wait for a member that has been back in the meantime.
func (l *loop) takeLostTerms(now time.Time) lostTerms {
	lost, reports := l.lostTerms, l.replica.State().Reports
	l.lostTerms = lostTerms{}
	if now.Sub(lost.endedAt) > lostTermLifetime {
		return lostTerms{}
	}
	for id, s := range lost.silent {
		if _, heardAt := l.transport.LastHeartbeat(id); heardAt.After(lost.endedAt) || reports[id].Boot != s.boot {
			delete(lost.silent, id)
			lost.memory = placement.Memory{} // It would count another restart of that member from the first one.
		}
	}
	return lost
}

// newPeer returns what a new term knows of the member id before its first probe. The first answer of a member that is lost, or that
// has long been silent, is not worth waiting for. A refusal is, because a holder whose daemon is restarting keeps its address.
func (l *loop) newPeer(id string) *peer {
	earlier := l.lead.earlier.silent[id]
	loss, isLost := l.transport.Lost(id)
	isLongSilent := earlier.waited >= l.cfg.Timing.FirstAnswer() && earlier.refusedAt.IsZero()
	return &peer{probed: (isLost && !loss.Answered) || isLongSilent, refusedAt: earlier.refusedAt}
}
