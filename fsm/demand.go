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
	// UsedFor is how long a balancer reports a backend as used. The Demand is renewed as often, so it misses no use.
	UsedFor = time.Hour
	// demandFor is how long a backend stays in the Demand after its last use.
	demandFor = 24 * time.Hour

	// The Demand has the busiest backends, and some more that clients miss on a holder.
	maxBusiest = 64
	maxMissed  = 32

	// A size is outdated when it has grown by this factor, and to minOutdated answers at least. Steady traffic causes ever
	// fewer entries that way.
	outdatedFactor = 4
	minOutdated    = 64
)

// Demand is the backends that clients have used on a holder in the last day. It is in the log because a standby has no
// clients: it learns here which backends it must report on.
type Demand struct {
	// Backends are sorted by size, the largest first.
	Backends []Usage `json:"backends,omitempty"`
	// At is when the leader of that time made this Demand, by its clock.
	At time.Time `json:"at,omitzero"`
	Receipt
}

// Usage is how much clients have used one backend, at the time of its Demand.
type Usage struct {
	Name string `json:"name"`
	// Size is as in Backend. It is 0 if no server has answered.
	Size int `json:"size,omitempty"`
	// Idle is how long no holder has reported the backend as used.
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

// next returns the Demand after the holders have reported these backends. due says that it differs enough to be worth an
// entry in the log.
func (d Demand) next(reported []Backend, now time.Time) (next Demand, due bool) {
	age := d.age(d.At, now)
	usages, missed := d.aged(age), map[string]bool{}
	for _, b := range reported {
		if b.Used && !b.Port {
			usages[b.Name] = Usage{Name: b.Name, Size: max(b.Size, usages[b.Name].Size)}
			missed[b.Name] = missed[b.Name] || b.State == BackendBroken && b.Missed
		}
	}
	next.At = now.UTC()
	for i, u := range slices.SortedFunc(maps.Values(usages), largestFirst) {
		if i < maxBusiest || missed[u.Name] && len(next.Backends) < maxBusiest+maxMissed {
			next.Backends = append(next.Backends, u)
		}
	}
	outdated := slices.ContainsFunc(reported, func(b Backend) bool {
		_, kept := next.Find(b.Name)
		return kept && b.Used && d.understates(b)
	})
	return next, outdated || len(d.Backends) > 0 && age >= UsedFor
}

func largestFirst(a, b Usage) int { return cmp.Or(b.Size-a.Size, cmp.Compare(a.Name, b.Name)) }

// aged returns the usages as they are after some time without clients, by name.
func (d Demand) aged(age time.Duration) map[string]Usage {
	usages := map[string]Usage{}
	for _, u := range d.Backends {
		if age < demandFor-u.Idle {
			usages[u.Name] = Usage{Name: u.Name, Size: int(math.Ceil(DecaySize(float64(u.Size), age))), Idle: u.Idle + age}
		}
	}
	return usages
}

// DecaySize returns what is left of a size after some time.
func DecaySize(size float64, after time.Duration) float64 {
	return size * math.Exp2(-after.Hours()/SizeHalfLife.Hours())
}

// understates reports whether d lacks something that matters about b, which clients use on a holder.
func (d Demand) understates(b Backend) bool {
	logged, known := d.Find(b.Name)
	missed := b.State == BackendBroken && b.Missed
	switch {
	case !known && (missed || len(d.Backends) < maxBusiest):
		return true
	case !known: // it must displace another backend
		logged = d.Backends[maxBusiest-1]
	case missed && !b.Backup: // the address may be about to move, and the next holder does not know this size
		return b.Size > logged.Size
	case logged.Size == 0:
		return b.Size > 0
	}
	return b.Size >= max(outdatedFactor*logged.Size, minOutdated)
}
