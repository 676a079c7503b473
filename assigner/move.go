package assigner

import (
	"slices"
	"time"
)

// settleTime is how long after a claim the cloud may still name a former holder. DigitalOcean does so for some seconds
// after the action has completed.
const settleTime = 30 * time.Second

// Move is the last claim of an address that the cloud has accepted.
type Move struct {
	To       string    // the instance that gets the address
	From     []string  // the instances that the cloud may still name as the holder; "" stands for an unassigned address
	Accepted time.Time // when the cloud accepted the claim or, if later, when its action was last known to be in progress
}

// Next returns the move that follows m. If m is recent, the cloud may still name the holders of m, so they are added to From.
func (m Move) Next(from, to string, accepted time.Time) Move {
	next := Move{To: to, From: []string{from}, Accepted: accepted}
	if accepted.Sub(m.Accepted) >= settleTime {
		return next
	}
	for _, former := range append(slices.Clone(m.From), m.To) {
		if !slices.Contains(next.From, former) {
			next.From = append(next.From, former)
		}
	}
	return next
}

// Outdated reports whether the cloud may name instance as the holder although the address has left it.
func (m Move) Outdated(instance string) bool {
	return m.isFormerHolder(instance) && time.Since(m.Accepted) < settleTime
}

// isFormerHolder reports whether instance is a former holder.
func (m Move) isFormerHolder(instance string) bool {
	return instance != m.To && slices.Contains(m.From, instance)
}
