package election

import (
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// Members with shorter timers replace a silent leader sooner. So a leader goes by the shortest timers in the cluster,
// for its heartbeats and for the end of its term. That needs nothing of the other members, whatever their release.

// SetOtherTimings notes the timers of the members that differ from this node's, in the form of Timing.String. It
// ignores timers that it cannot read.
func (t *Transport) SetOtherTimings(timings []string) {
	shortest := t.Timing
	for _, text := range timings {
		var other Timing
		other.Heartbeat, other.Election, other.Lease = view.ParseTiming(text)
		if other.Lease > 0 && other.Silence() < shortest.Silence() {
			shortest = other
		}
	}
	t.shortest.Store(&shortest)
}

// shortestTiming returns the timers of the member that would first find a leader lost, which may be this node.
func (t *Transport) shortestTiming() Timing {
	if shortest := t.shortest.Load(); shortest != nil {
		return *shortest
	}
	return t.Timing
}

// hasLongerTimers reports whether another member has shorter timers than this node.
func (t *Transport) hasLongerTimers() bool { return t.shortestTiming() != t.Timing }

// HeartbeatLifetime returns how long a leader may count on a member that accepts a heartbeat now. raft steps down by
// this node's timers. With Local, that is too late if other members have shorter timers: they would claim the address
// while this machine still has it.
func (t *Transport) HeartbeatLifetime() time.Duration {
	if t.Local && t.hasLongerTimers() {
		return t.shortestTiming().StepDown()
	}
	return t.Timing.Silence()
}
