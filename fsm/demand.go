package fsm

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// SizeHalfLife is the time after which an answer counts half as much for the size of its backend.
	SizeHalfLife = time.Hour
	// UsedFor is how long a balancer reports a backend as used. The Demand is renewed at the same interval, so that it
	// misses no use.
	UsedFor = time.Hour
	// demandRetention is how long a backend stays in the Demand after its last use.
	demandRetention = 24 * time.Hour

	// The Demand holds the maxBusiest busiest backends, and up to maxMissed further backends that clients miss on a holder.
	maxBusiest = 64
	maxMissed  = 32

	// A logged size is outdated once the real size is outdatedFactor times as large, and at least minOutdatedSize. Steady
	// traffic therefore causes log entries at ever longer intervals.
	outdatedFactor  = 4
	minOutdatedSize = 64
)

// Demand lists the backends that clients have used on a holder in the last day. A standby has no clients, so it learns from
// the Demand in the log which backends it must report on.
type Demand struct {
	// Backends are sorted by size, the largest first.
	Backends []Usage `json:"backends,omitempty"`
	// At is when the Demand was made, by the clock of the leader of that time.
	At time.Time `json:"at,omitzero"`
	Receipt
}

// Usage is how much clients have used one backend, at the time of its Demand.
type Usage struct {
	Name string `json:"name"`
	// Size is as in Backend. It is 0 if no server has answered.
	Size int `json:"size,omitempty"`
	// Idle is the time since a holder last reported the backend as used.
	Idle time.Duration `json:"idle,omitempty"`
}

// Find returns the usage of the backend with this name, and whether that backend is in the Demand.
func (d Demand) Find(name string) (Usage, bool) {
	i := slices.IndexFunc(d.Backends, func(u Usage) bool { return u.Name == name })
	if i < 0 {
		return Usage{}, false
	}
	return d.Backends[i], true
}

// withReported returns d updated with the backends that the holders have reported. due says that the result differs enough
// from d to be worth an entry in the log.
func (d Demand) withReported(reported []Backend, now time.Time) (next Demand, due bool) {
	age := d.age(d.At, now)
	usages := d.usagesAfter(age)
	missed := map[string]bool{}
	for _, b := range reported {
		if b.Used && !b.Port {
			usages[b.Name] = Usage{Name: b.Name, Size: max(b.Size, usages[b.Name].Size)}
			missed[b.Name] = missed[b.Name] || b.State == BackendBroken && b.Missed
		}
	}
	next.At = now.UTC()
	for i, u := range slices.SortedFunc(maps.Values(usages), compareLargestFirst) {
		if i < maxBusiest || missed[u.Name] && len(next.Backends) < maxBusiest+maxMissed {
			next.Backends = append(next.Backends, u)
		}
	}
	outdated := slices.ContainsFunc(reported, func(b Backend) bool {
		_, kept := next.Find(b.Name)
		return kept && b.Used && d.isOutdatedFor(b)
	})
	return next, outdated || len(d.Backends) > 0 && age >= UsedFor
}

func compareLargestFirst(a, b Usage) int { return cmp.Or(b.Size-a.Size, cmp.Compare(a.Name, b.Name)) }

// usagesAfter returns the usages by name, as they are after the time age has passed without clients.
func (d Demand) usagesAfter(age time.Duration) map[string]Usage {
	usages := map[string]Usage{}
	for _, u := range d.Backends {
		if age < demandRetention-u.Idle {
			usages[u.Name] = Usage{Name: u.Name, Size: int(math.Ceil(DecaySize(float64(u.Size), age))), Idle: u.Idle + age}
		}
	}
	return usages
}

// DecaySize returns what is left of a size after some time.
func DecaySize(size float64, after time.Duration) float64 {
	return size * math.Exp2(-after.Hours()/SizeHalfLife.Hours())
}

// isOutdatedFor reports whether d must be logged again because of b, a backend that clients use on a holder. That is the
// case if b belongs in d and is missing, or if b has outgrown its logged size.
func (d Demand) isOutdatedFor(b Backend) bool {
	logged, known := d.Find(b.Name)
	missed := b.State == BackendBroken && b.Missed
	switch {
	case !known && (missed || len(d.Backends) < maxBusiest):
		return true
	case !known: // The Demand is full, so b must outgrow the smallest of the busiest backends.
		logged = d.Backends[maxBusiest-1]
	case missed && !b.Backup: // The address may be about to move, and the next holder does not know this size.
		return b.Size > logged.Size
	case logged.Size == 0:
		return b.Size > 0
	}
	return b.Size >= max(outdatedFactor*logged.Size, minOutdatedSize)
}
