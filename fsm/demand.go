package fsm

import (
	"math"
	"slices"
	"time"
)

const (
	// SizeHalfLife is the half-life of Backend.Size, the measure of a backend's traffic: a response that is this old counts half
	// as much as a new response.
	SizeHalfLife = time.Hour
	// UsedFor is how long after its last use a balancer still reports a backend as in use. The leader renews the list of backends
	// in use (Demand) at the same interval, so that the list misses no use.
	UsedFor = time.Hour
)

// Demand lists the backends in use: the backends that clients have used on a holder in the last day. With many backends, it lists
// only the busiest, and some whose requests fail. A standby has no clients, so it learns from this list in the Raft log which
// backends it must report on.
type Demand struct {
	// Backends are sorted by their traffic, the busiest first.
	Backends []Usage `json:"backends,omitempty"`
	// Starved lists the IDs of the members whose clients got only errors, and that have not shown since that they can serve
	// again. A former holder has no clients, so without this list it would look healthy.
	Starved []string `json:"starved,omitempty"`
	// Failed lists the members that have lost an address because their unchecked backends failed, and that have not
	// served since. An unchecked backend without clients looks healthy too.
	Failed []FailedMember `json:"failed,omitempty"`
	// Binds says at which floating IPs each port has to be open. A balancer that starts without a bind could not know
	// that it has ever had it.
	Binds ExpectedBinds `json:"binds,omitzero"`
	// At is when the leader made this list, by that leader's clock.
	At time.Time `json:"at,omitzero"`
	Receipt
}

// FailedMember records that an address has left a member because all connections to its unchecked backends failed.
type FailedMember struct {
	// Member is the member's ID.
	Member string `json:"member"`
	// Failure names the backends.
	Failure Failure `json:"failure"`
	// At is the time of the move (Transition.At).
	At time.Time `json:"at"`
}

// Usage records how much traffic one backend had when the list of backends in use was made (Demand.At).
type Usage struct {
	Name string `json:"name"`
	// Size is the number of responses from the backend's servers, with older responses counting less: see Backend.Size. It is 0
	// if no server has responded.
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

// DecaySize returns the value to which a backend's traffic count (Backend.Size) falls after a time without traffic. The count
// halves with each SizeHalfLife.
func DecaySize(size float64, after time.Duration) float64 {
	return size * math.Exp2(-after.Hours()/SizeHalfLife.Hours())
}
