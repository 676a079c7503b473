package placement

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Memory is the state that a leader keeps between two calls of Decide and does not write to the Raft log. Copy it from each
// Decision into the next View. A new leader starts with the zero Memory.
type Memory struct {
	eligibility map[string]eligibility // keyed by member ID
	// silentSince is when the holder in a two-node cluster stopped answering the standby. It is zero while the holder answers.
	silentSince time.Time
	// comparison is used in a two-node cluster whose holder has stopped answering the standby. It sums up the requests that the
	// standby has since sent to both HAProxies, to find out which of them serves clients better.
	comparison Comparison
	// stoppedHolders has the holders in a cloud whose daemons are stopped, by member ID.
	stoppedHolders map[string]stoppedHolder
}

// eligibility records whether a member may hold an address, and when this leader last saw that change.
type eligibility struct {
	eligible bool
	since    time.Time
	// hasLostCarrier is fsm.Outside.HasLostCarrier, and carriersSince is when this leader last saw that end.
	hasLostCarrier bool
	carriersSince  time.Time
}

// addComparison applies to a two-node cluster whose holder has stopped answering the standby. The standby then repeatedly sends
// the same requests to both HAProxies, to find out which serves better. addComparison adds the latest results (View.Round) to the
// earlier ones, and stores the sum in the holder's Candidate. The results are discarded when the holder answers again.
func (v *View) addComparison(now time.Time) {
	memory := &v.Memory
	i, _ := v.FindSilentHolder()
	if i < 0 {
		memory.silentSince, memory.comparison = time.Time{}, Comparison{}
		return
	}
	if memory.silentSince.IsZero() {
		memory.silentSince = now
	}
	if v.Round != nil {
		memory.comparison = memory.comparison.addRound(*v.Round, *v, v.Self, now.Sub(memory.silentSince))
	}
	v.Members[i].Comparison = memory.comparison
}

// addEligibilityTimes records for each member when it last became eligible or ineligible to hold an address. preempt_delay is
// measured from that time, and so are the delays that give a failed holder time to recover, such as restart_grace.
func (v *View) addEligibilityTimes(now time.Time) {
	before := v.Memory.eligibility
	v.Memory.eligibility = make(map[string]eligibility, len(v.Members))
	for i := range v.Members {
		candidate := &v.Members[i]
		state, known := before[candidate.Member.ID]
		if ok := isEligible(*candidate); !known || state.eligible != ok {
			state.eligible, state.since = ok, now
		}
		if state.hasLostCarrier {
			state.carriersSince = now
		}
		state.hasLostCarrier = candidate.outsideReport().HasLostCarrier()
		candidate.carriersSince = state.carriersSince
		v.Memory.eligibility[candidate.Member.ID] = state
		// If the member stopped answering before this leader was elected, measure from that earlier time.
		candidate.eligibilitySince = fsm.Earliest(state.since, candidate.LostAt)
		if !state.eligible {
			// Count the member as ineligible from the start of its fault. Otherwise a leader election, or the wait for a hang to
			// end, would add to the time that a failed holder gets to recover before the failover.
			candidate.eligibilitySince = fsm.Earliest(candidate.eligibilitySince, candidate.hungAt, candidate.InFaultSince)
		}
	}
}
