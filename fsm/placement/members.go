package placement

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Memory is what a leader carries from one Decision to the next. A new leader begins with the zero Memory.
type Memory struct {
	eligibility map[string]eligibility // by the member's ID
	// silentSince is when the holder of a pair fell silent, and comparison what the rounds have shown since.
	silentSince time.Time
	comparison  Comparison
}

// eligibility is whether a member can have an address, and since when.
type eligibility struct {
	eligible bool
	since    time.Time
}

// addComparison notes what is known about the clients of the silent holder of a pair. It forgets that when the holder answers
// again.
func (v *View) addComparison(now time.Time) {
	m := &v.Memory
	i, _ := v.FindSilentHolder()
	if i < 0 {
		m.silentSince, m.comparison = time.Time{}, Comparison{}
		return
	}
	if m.silentSince.IsZero() {
		m.silentSince = now
	}
	if v.Round != nil {
		m.comparison = m.comparison.addRound(*v.Round, *v, v.Self, now.Sub(m.silentSince))
	}
	v.Members[i].Comparison = m.comparison
}

// addSince notes since when each member has been eligible, or has not been.
func (v *View) addSince(now time.Time) {
	before := v.Memory.eligibility
	v.Memory.eligibility = make(map[string]eligibility, len(v.Members))
	for i := range v.Members {
		c := &v.Members[i]
		e, known := before[c.Member.ID]
		if ok := isEligible(*c); !known || e.eligible != ok {
			e = eligibility{ok, now}
		}
		v.Memory.eligibility[c.Member.ID] = e
		c.since = fsm.Earliest(e.since, c.LostAt) // The member may have been lost before this leader's term.
		if !e.eligible {
			c.since = fsm.Earliest(c.since, c.hungAt, c.InFaultSince) // A wait counts from the beginning of the fault.
		}
	}
}
