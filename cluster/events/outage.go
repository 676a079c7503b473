package events

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// outage is the time in which a node on an own network has no leader, and knows of no machine that has the address. No leader can
// report that, and the node's state cannot either: it may have been FAULT before, and stay so afterwards.
type outage struct {
	since      time.Time // zero while there is no outage
	holder     string    // the member that had the address then
	isReported bool
}

// notifyOutage emits the beginning and the end of an outage as the finding view.NoLeader about m, which is this node. An
// EventRole would run the hooks. The beginning waits until an election is overdue, and has the time at which the address was lost.
//
// The alert about an outage replaces the alert about the node's FAULT. So both events come before the EventRole that has the same cause,
// and have its State and Reason.
func (c *Changes) notifyOutage(s *diagnosis.Facts, m view.Member, now time.Time) {
	o := &c.outage
	lasts := s.LeaderID == "" && s.MayLackAddress()
	if lasts && o.since.IsZero() {
		o.since = now
		if len(s.Addresses) > 0 {
			o.holder = s.Addresses[0].Holder // On an own network, one member has all addresses.
		}
	}
	newEvent := func(phase fsm.Phase) fsm.Event {
		return c.completeEvent(s, fsm.Event{Kind: fsm.EventFinding, Finding: string(view.NoLeader), Subject: s.Self, From: o.holder, Phase: phase})
	}
	switch {
	case lasts && c.leaderLost && !o.isReported:
		e := newEvent(fsm.PhaseBegan)
		e.At, e.State, e.Reason = o.since, fsm.VRRPFault, noLeader
		c.Notify(e)
		o.isReported = true
	case !lasts && o.isReported:
		e := newEvent(fsm.PhaseOver)
		e.State, e.Reason = c.vrrpState(s, m, e.State)
		c.Notify(e)
	}
	if !lasts {
		*o = outage{}
	}
}
