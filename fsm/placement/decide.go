package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Decision is all that follows from a View.
type Decision struct {
	// View is the input, completed by the fields that Decide sets. Its Memory belongs into the next View of the same leader.
	View
	// Placements and Verdicts are in the order of the addresses.
	Placements []Placement
	Verdicts   []Verdict
	// Successors are the members that could take over the first address from its holder, best first.
	Successors []Candidate
	// Entries bring the log up to date.
	Entries []fsm.Command

	now time.Time
}

// Decide returns where each floating IP belongs, and what its clients get. It is pure: the same View gives the same answer,
// whatever the order of the members. It does not change v.
func Decide(v View, now time.Time) Decision {
	v.Members = slices.Clone(v.Members)
	v.exemptFromVote()
	v.compareCertificates()
	v.addComparison(now)
	v = judgeReach(v, now)
	v.tolerateStalls(now)
	v.addSince(now)
	p := newPlacer(v, now)
	d := Decision{View: v, Placements: place(p), Verdicts: p.judgeService(), now: now}
	if len(v.Addresses) > 0 {
		d.Successors = p.rankTargets(v.Addresses[0])
	}
	if v.Leader == v.Self {
		d.Entries = slices.Concat(p.backendEntries(), proofEntries(v), p.doubtEntries())
	}
	return d
}

// First returns the Placement of the first address, or the zero Placement if there are no addresses.
func (d Decision) First() Placement {
	if len(d.Placements) == 0 {
		return Placement{}
	}
	return d.Placements[0]
}

// Options returns the IDs of the members at which the address a may be now.
func (d Decision) Options(a Address) []string { return newPlacer(d.View, d.now).options(a) }

// IsEligible reports whether the member id can be given an address.
func (d Decision) IsEligible(id string) bool {
	c, _ := d.findMember(id)
	return isEligible(c)
}
