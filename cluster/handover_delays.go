package cluster

import (
	"maps"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
)

// This file remembers how earlier handovers have ended, and says how long that delays the next one.

const (
	// If a member does not take over, the leader asks it again after handoverRetryDelay. The delay doubles each time, up to
	// maxHandoverRetryDelay.
	handoverRetryDelay    = time.Second
	maxHandoverRetryDelay = time.Minute
)

// backoff is how often something has failed in a row, and when it may be tried again.
type backoff struct {
	failures int
	until    time.Time
}

// disputeCount is how often a member has taken over from this node in a row, and when it last did.
type disputeCount struct {
	times int
	last  time.Time
}

// mayAsk reports whether the member id may be asked to take over now. A member that is too slow for a failback may still be the
// best one, or the only one, in a failover or a stop.
func (h *handoverRules) mayAsk(id string, facts leaderFacts) bool {
	move := facts.explainMove()
	switch {
	case h.backoffs[id].until.After(facts.now):
		return false
	case !h.failbackBackoffs[id].until.After(facts.now):
		return true
	case facts.isStopping:
		return true
	case move == fsm.ReasonDrained:
		return false // The holder serves meanwhile, and with layer2 a failed election would take its address.
	case move == fsm.ReasonDegraded && h.wasPassedOver[id]:
		return false // The holder may lack only one backend, and this member would probably not be elected again.
	}
	return facts.needsOtherLeader && !facts.isFailback()
}

// repeatsFailback reports whether a handover to the member id counts as one more of its failed failbacks. Those have only deposed
// the leader, and the holder may be serving. A backoff that began anew at a second would depose the holder again and again.
func (h *handoverRules) repeatsFailback(id string, facts leaderFacts) bool {
	move := facts.explainMove()
	mayHolderServe := !facts.isStopping && (move == fsm.ReasonDrained || move == fsm.ReasonDegraded)
	return mayHolderServe && h.wasPassedOver[id] && h.failbackBackoffs[id].failures > 0
}

// isDelayed reports whether one of the two backoffs of the member id is still running.
func (h *handoverRules) isDelayed(id string, now time.Time) bool {
	return h.backoffs[id].until.After(now) || h.failbackBackoffs[id].until.After(now)
}

// listDelays returns, by member ID, until when each member is delayed. It leaves out those that are not delayed now.
func (h *handoverRules) listDelays(now time.Time) map[string]time.Time {
	delays := map[string]time.Time{}
	for _, backoffs := range []map[string]backoff{h.backoffs, h.failbackBackoffs} {
		for id, delay := range backoffs {
			if delay.until.After(now) && delay.until.After(delays[id]) {
				delays[id] = delay.until
			}
		}
	}
	return delays
}

// hasFailedBefore reports whether the member id did not take over when it was last asked.
func (h *handoverRules) hasFailedBefore(id string) bool {
	return h.backoffs[id].failures > 0 || h.failbackBackoffs[id].failures > 0
}

// hasFailedToTakeOver reports whether the member id is delayed because it has not taken over, and not because of a dispute.
func (h *handoverRules) hasFailedToTakeOver(id string, now time.Time) bool {
	hasFailed := h.backoffs[id].until.After(now) && h.backoffs[id].failures > 0
	return hasFailed || h.failbackBackoffs[id].until.After(now)
}

// noteDispute notes that the member id has taken over from this node after a short term that had itself begun with a handover.
// If members kept handing over to each other, no member would serve. So this node waits longer each time before it hands over to
// id again.
func (h *handoverRules) noteDispute(id string, now time.Time) {
	count := h.disputes[id]
	if now.Sub(count.last) > time.Minute {
		count.times = 0
	}
	count.times++
	count.last = now
	h.disputes[id] = count
	if count.times >= maxImmediateHandovers {
		h.backoffs[id] = backoff{until: now.Add(clock.Backoff(disputeDelay, maxDisputeDelay, count.times-maxImmediateHandovers))}
	}
}

// noteLeader notes that a term of the member id has begun. It returns the ID of another member that was asked to take over, or "".
func (h *handoverRules) noteLeader(id string) (passedOver string) {
	passedOver = h.asked
	h.asked = ""
	if passedOver == "" {
		return ""
	}
	if passedOver != id {
		h.wasPassedOver[passedOver] = true
		return passedOver
	}
	h.backoffs[id] = backoff{until: h.backoffs[id].until} // This keeps a delay that noteDispute has set.
	delete(h.failbackBackoffs, id)
	return ""
}

// noteFailure notes that the member id has not taken over, and returns how long the next attempt must wait.
func (h *handoverRules) noteFailure(id string, now time.Time) time.Duration {
	backoffs := h.backoffs
	if h.wasFailback {
		backoffs = h.failbackBackoffs
	}
	failures := backoffs[id].failures
	delay := clock.Backoff(handoverRetryDelay, maxHandoverRetryDelay, failures)
	backoffs[id] = backoff{failures + 1, now.Add(delay)}
	return delay
}

// clearBackoffs lets the member id be asked to take over at once.
func (h *handoverRules) clearBackoffs(id string) {
	delete(h.backoffs, id)
	delete(h.failbackBackoffs, id)
}

// forget deletes what is kept about the members for which hasLeft returns true.
func (h *handoverRules) forget(hasLeft func(id string) bool) {
	maps.DeleteFunc(h.backoffs, func(id string, _ backoff) bool { return hasLeft(id) })
	maps.DeleteFunc(h.failbackBackoffs, func(id string, _ backoff) bool { return hasLeft(id) })
	maps.DeleteFunc(h.wasPassedOver, func(id string, _ bool) bool { return hasLeft(id) })
	maps.DeleteFunc(h.disputes, func(id string, _ disputeCount) bool { return hasLeft(id) })
}
