package proxies

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Balancers notice a shared failure at different times, so an outage counts only when the others have had the time to notice it
// too. One failed check is enough for that: a standby then no longer reports that the backend works.

const (
	// An outage is foreseen if the servers went down about as HAProxy's defaults make them, which is after three failed checks in
	// 4 s: they were seen to fail for between minWarning and maxWarning, with a `fall` of at most maxFall. Anything else suggests
	// `fastinter` or slow checks, so another balancer's first failed check may still be far away.
	minWarning = 2250 * time.Millisecond
	maxWarning = 4500 * time.Millisecond
	maxFall    = 3
	// reportTime is how long another balancer may need to tell the leader what it has read.
	reportTime = time.Second
)

// isOutageForeseen reports whether an outage that the next reading finds would be foreseen. Only the time up to the last reading
// counts, because the servers may have gone down right after it.
func (b *backendHistory) isOutageForeseen() bool {
	warning := b.readAt.Sub(b.checksFailingSince)
	return !b.checksFailingSince.IsZero() && warning >= minWarning && warning <= maxWarning && b.details.regular.fall <= maxFall
}

// noteTimeForOthers sets knownToOthersAt if an outage has just been found. interval is the time between their readings. HAProxy may
// say that the outage began earlier, but the checks of another balancer may have found it later.
func (b *backendHistory) noteTimeForOthers(interval time.Duration, now time.Time) {
	if !b.outageSince.Equal(now) {
		return
	}
	b.knownToOthersAt = now.Add(interval)
	if downFor := time.Duration(b.line.unchanged) * time.Second; b.line.down && downFor > fsm.BrokenAfter {
		b.knownToOthersAt = b.knownToOthersAt.Add(fsm.BrokenAfter - downFor)
	}
}

// hasLongOutage reports whether the backend had no working regular server at the last reading, and the other balancers have had
// the time to notice the same. That takes fsm.BrokenAfter, unless the outage was foreseen: their checks have then failed already,
// and they only have to read and report that.
func (b *backendHistory) hasLongOutage() bool {
	if b.outageSince.IsZero() || b.readAt.Before(b.knownToOthersAt) {
		return false
	}
	isReported := b.outageForeseen && b.readAt.Sub(b.knownToOthersAt) >= reportTime
	return isReported || b.readAt.Sub(b.outageSince) >= fsm.BrokenAfter
}

// isAboutToBreak reports whether a foreseen outage may be about to begin, or has begun and does not count yet.
func (b *backendHistory) isAboutToBreak(now time.Time) bool {
	if b.outageSince.IsZero() {
		return isWithin(maxWarning, b.checksFailingSince, now)
	}
	return b.outageForeseen && !b.hasLongOutage()
}
