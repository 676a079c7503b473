package ticket

import "time"

// maxClockDivergence is how far the two clocks may drift apart before a ticket is void: more than scheduling noise, far less
// than a suspended machine.
const maxClockDivergence = 20 * time.Millisecond

// clockReading is one moment by CLOCK_MONOTONIC and by CLOCK_BOOTTIME. The wall clock is never used.
type clockReading struct {
	mono time.Time
	boot time.Duration
}

// elapsedUntil returns the time from r to now, by the clock that has advanced more, and whether the two clocks agree. They
// disagree after the machine was suspended.
func (r clockReading) elapsedUntil(now clockReading) (elapsed time.Duration, agree bool) {
	mono, boot := now.mono.Sub(r.mono), now.boot-r.boot
	diff := boot - mono
	return max(mono, boot), diff < maxClockDivergence && diff > -maxClockDivergence
}
