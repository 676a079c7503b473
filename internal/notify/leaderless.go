package notify

import (
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// On an own network, the holder drops the address when it has no majority. No leader can report that, so each node does, as the
// finding view.NoLeader. Its alert takes the place of the one about the node's FAULT, and has the same kind.

// leaderlessKey is the key of that alert.
var leaderlessKey = alertKey{kind: fsm.EventFinding, finding: string(view.NoLeader)}

// isLeaderless reports whether e is about that finding. Its From is the last holder.
func isLeaderless(e fsm.Event) bool {
	return e.Kind == leaderlessKey.kind && e.Finding == leaderlessKey.finding
}

// asRoleEvent returns e as the event about the node's state that it stands for.
func asRoleEvent(e fsm.Event) fsm.Event {
	e.Kind, e.Phase, e.Finding, e.Subject, e.From = fsm.EventRole, "", "", "", ""
	return e
}

// findOpenFault returns the alert that this node is in FAULT for a reason of its own, or nil if none is open.
func (q *alertQueue) findOpenFault() *openAlert {
	if x := q.states[alertKey{kind: fsm.EventRole}]; x != nil && x.active {
		return x.open
	}
	return nil
}

// continueFault makes a, which is about a lost leader, a part of the open alert fault. Only the end of that FAULT ends
// both, so they have the same subject, and that end has the severity of a. open is nil unless a is a beginning.
func continueFault(fault *openAlert, a *alert, open *openAlert) {
	a.isPartialEnd, a.hasNoSubject = a.over, true
	if a.isPartialEnd {
		fault.severity = fault.severity.Max(a.severity)
	}
	if open != nil {
		open.hasNoSubject = true
	}
}

// endLeaderlessOutage makes the end of the outage due, because this node has taken the address at now. If the next outage follows
// within settleTime, it still gets alerts of its own. downSince is zero unless the outage began before this daemon started.
func (q *alertQueue) endLeaderlessOutage(downSince, now time.Time) {
	x := q.states[leaderlessKey]
	if x == nil || x.active || !x.endDueAt.After(now) {
		return
	}
	x.changedAt, x.endDueAt = now, now
	if !downSince.IsZero() {
		x.since = downSince
	}
}

// daemonStart finds out whether an address was on no machine while this daemon did not run, as after a power cut of all machines.
// That is so if the daemon takes the address back from itself as soon as there is a leader.
type daemonStart struct {
	stoppedBy time.Time // by when the previous daemon had stopped; zero if that is not known
	leaderAt  time.Time // when this daemon first had a leader
}

// recordEvent records e. If e is such a move, it returns a time at which the address was certainly lost already. A restart that is
// too short to be sure of an outage of settleTime does not count.
func (d *daemonStart) recordEvent(e fsm.Event, now time.Time) (downSince time.Time) {
	if d.leaderAt.IsZero() && e.Leader != "" {
		d.leaderAt = now
	}
	// On an own network, only the leader takes an address, so its name is this node's.
	isTakenFromItself := e.Kind == fsm.EventMoved && e.From == e.Leader
	// A later move of that kind follows an election, before which this daemon had the address.
	isFirstClaim := now.Sub(d.leaderAt) < settleTime
	if isTakenFromItself && isFirstClaim && d.leaderAt.Sub(d.stoppedBy) >= settleTime {
		return d.stoppedBy
	}
	return time.Time{}
}

// describeLeaderless returns what the lack of a leader means for the addresses, in one clause.
func (id Identity) describeLeaderless(a alert) string {
	switch a.loss.Kind {
	case view.LossCertain:
		return "no machine has " + view.NameAddresses(a.loss.Addresses, "or")
	case view.LossGivenUp:
		return id.Node + " has given up " + view.NameAddresses(a.loss.Addresses, "and")
	case view.LossPossible:
		return fmt.Sprintf("clients may not be served: %s is in FAULT, and cannot tell whether a machine has %s",
			id.Node, view.NameAddresses(a.loss.Addresses, "or"))
	default:
		return id.Node + " is in FAULT"
	}
}

// describeLeaderlessEnd returns which member has the addresses now, and how long this node was without a leader, in one clause.
func (id Identity) describeLeaderlessEnd(a alert) string {
	length := a.length().String()
	if a.mayBeOlder {
		length = "at least " + length
	}
	holder, held := a.status.FindConfirmedHolder()
	addresses := view.NameAddresses(held, "and")
	own, _ := a.status.Own()
	switch {
	case a.status.Raft.Leader == "" && len(own.Manual) > 0:
		return fmt.Sprintf("the address was added by hand on %s, after %v without a leader", id.Node, length)
	case holder == "":
		return fmt.Sprintf("%s was without a leader for %v", id.Node, length)
	case a.loss.Kind == view.LossCertain:
		return fmt.Sprintf("%s has %s, after an outage of %v", holder, addresses, length)
	case holder == id.Node && a.event.From == id.Node && (a.loss.Kind == view.LossGivenUp || a.outages > 0):
		return fmt.Sprintf("%s has %s again, after %v without it", holder, addresses, length)
	}
	return fmt.Sprintf("%s has a leader again after %v, and %s has %s", id.Node, length, holder, addresses)
}
