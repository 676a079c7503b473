package events

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file records the outages that elections cause on an own network, where only a leader may have the address.

// recordSlowElection records the outage that an election on an own network has caused, which may be over before the
// first inquiry. The caller has the record's lock.
func (c *Changes) recordSlowElection(s *diagnosis.Facts, leads bool, now time.Time) {
	watch := &c.faults
	if s.LeaderID == "" || (s.Leads() && !leads) {
		if s.LeaderID == "" && s.MayLackAddress() {
			watch.unheldSince = cmp.Or(watch.unheldSince, now)
		}
		if c.Faults.inquired != nil && !watch.unheldSince.IsZero() { // The time until now has its own record.
			watch.unheldSince, watch.followedTerm = now, 0
		}
		return
	}
	// A node that has not won may only have been cut off or restarted, unless it has followed the previous leader too.
	// And it cannot tell whether another member has kept the address.
	mayKeep := func(m view.Member) bool { return m.KeepsAddresses }
	hasWatched := watch.followedTerm > 0 && watch.followedTerm < s.Raft.Term && !slices.ContainsFunc(s.Members, mayKeep)
	if outage, isSlow := c.findSlowElection(s, now); isSlow && (leads || hasWatched) {
		c.Faults.add(outage) // The update ends it.
	}
	watch.unheldSince, watch.followedTerm = time.Time{}, s.Raft.Term
	if leads {
		watch.followedTerm = 0
	}
}

// findSlowElection returns the record for the time in which the address has been waiting for a leader. The result is
// false if that is less than a second.
func (c *Changes) findSlowElection(s *diagnosis.Facts, now time.Time) (view.Fault, bool) {
	began := slices.MaxFunc([]time.Time{cmp.Or(c.faults.unheldSince, now), c.faults.notBefore}, time.Time.Compare)
	if now.Sub(began) < time.Second || !slices.ContainsFunc(s.Addresses, wasEverHeld) {
		return view.Fault{}, false
	}
	f := view.NewFinding(view.NoLeader, "no member could have the address without a leader")
	f.Topic = "" // No single member is at fault.
	outage := view.NewFault(f, s.Self, began).AsOutage(view.OutageCause{})
	outage.NoticedAt = new(now.UTC())
	return outage, true
}
