package cluster

import (
	"cmp"
	"time"

	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file adds to an order what the history of moves shows: where the address came from, why it moved, and how long each stage
// took (fsm.Stages). It never chooses a target. It does choose the Code of a claim for the present holder, and only fsm.MoveDrift
// makes the Fence treat that claim as the repair of a drift.

// keepalivedName stands for the former holder when a member takes over from the keepalived on its own machine.
const keepalivedName = "keepalived"

// minWait is the shortest wait that is a stage of its own. In every failover, a moment passes between the red status
// and the order.
const minWait = time.Second

// addElectionTime counts the time until this leader was ready as election, if a former leader has left order without an answer.
func (l *loop) addElectionTime(order *fsm.Order) {
	if order.Term < l.lead.term && order.Accepted.IsZero() && !order.At.IsZero() {
		order.Elect += max(0, l.lead.readyAt.Sub(order.At))
		order.At = l.lead.readyAt.UTC()
	}
}

// explainReclaim adds to order why the holder must claim its own address again. That is a drift, unless the provider has named
// another cause.
func (l *loop) explainReclaim(order *fsm.Order, now time.Time) {
	switch addr := l.lead.addresses[order.IP]; addr.reclaimCause {
	case reclaimLapsed:
		order.Code = fsm.MoveOther
		order.Reason = order.From + " claimed the address again after its machine had paused"
	case reclaimFromKeepalived:
		order.From = keepalivedName
		order.Code = fsm.MoveOther
		order.Reason = "an operator has handed the address over to buoy"
	case reclaimManual:
		order.Code = fsm.MoveOther
		order.Reason = order.From + " took over the address that was added there by hand"
	default:
		order.Code = fsm.MoveDrift
		order.Reason = "the address had been moved away"
		if noticed := cmp.Or(addr.drift.since, addr.verifiedAt); !noticed.IsZero() {
			order.Detect = now.Sub(noticed)
		}
	}
}

// explainMove adds to order why the address leaves its holder, and how long the stages before this decision took. loss is zero
// unless a majority has found the holder lost.
func (l *loop) explainMove(order *fsm.Order, place placement.Placement, state fsm.State, loss election.Loss, now time.Time) {
	holder, _ := state.HolderOf(place.IP)
	report := l.reportOf(holder, state)
	order.Reason = l.describeMove(place, state)
	order.Cause = diagnosis.DescribeCause(place.Reason, report)

	if since := l.lead.addresses[place.IP].bridgedSince; !since.IsZero() {
		order.Bridge = now.Sub(since)
	}
	switch {
	case !loss.Found.IsZero():
		order.Elect = max(0, l.lead.readyAt.Sub(loss.Found))
		order.Detect = max(now.Sub(loss.Heard)-order.Elect-order.Bridge, loss.Found.Sub(loss.Heard))
	case order.Code == fsm.MoveUnreachable, order.Code == fsm.MoveStopped:
		order.Detect = max(now.Sub(l.findLastContact(holder))-order.Bridge, 0)
	case order.Code == fsm.MoveFirst:
		order.Elect = l.measureLeaderlessOutage(order.From, now)
	case isFailover(order.Code): // any other failover
		order.Detect = max(l.measureDetection(holder, report, place.Reason, now)-order.Bridge, report.Detect)
	}
	l.measureWait(order, now)
}

// measureWait notes in order for how much of its Detect the status has already been red because of the holder.
func (l *loop) measureWait(order *fsm.Order, now time.Time) {
	redSince, isRed := l.redSince[order.From]
	if wait := min(now.Sub(redSince), order.Detect); isRed && wait >= minWait {
		order.Wait = wait
	}
}

// explainOrigin adds to order where the Claimer has found the address, if the log could not tell. fromInstance has the address, if
// the provider names an instance, and term is this leader's.
func (n *Node) explainOrigin(order *fsm.Order, fromInstance string, term uint64) {
	if order.Code == fsm.MoveDrift || order.From == "" {
		order.From = n.nameOfInstance(fromInstance)
		order.FormerMember = n.replica.State().FormerMemberWith(fromInstance).Name
	}
	isNowhere := order.Code == fsm.MoveDrift && fromInstance == ""
	if n.cfg.claimMayEndWithTerm() && isNowhere && n.replica.State().Claims[order.IP].Term < term {
		// The address was not necessarily moved away: the provider cannot tell the holder, or this machine released the
		// address when its last term ended.
		order.From = n.cfg.Member.Name
		order.Code = fsm.MoveOther
		order.Reason = order.From + " claimed the address again after an election"
	}
}

// nameOfInstance returns the name of the member that runs on the provider's instance, or instance itself if no member does.
func (n *Node) nameOfInstance(instance string) string {
	return cmp.Or(n.replica.State().MemberWith(instance).Name, instance)
}

// describeMove returns why an address moves to place.Member. placement knows only the present members, so it takes an address whose
// holder was removed for one that has no holder.
func (l *loop) describeMove(place placement.Placement, state fsm.State) string {
	record := state.Claims[place.IP]
	if place.Reason.Cause != fsm.ReasonNoHolder || record.Holder == "" {
		return place.Reason.String()
	}
	holder := "the holder " + l.replica.NameOf(record.Holder)
	if l.lead.term >= record.Term+fsm.RecoveryTermIncrease && record.Holder != state.Recovery.By {
		return holder + " was lost, and buoy could not move the address until the cluster was recovered"
	}
	return holder + " was removed from the cluster"
}

// measureLeaderlessOutage returns for how long clients have not been served since the member called name was lost with the quorum.
// It returns 0 if this node has no record of that.
func (l *loop) measureLeaderlessOutage(name string, now time.Time) time.Duration {
	if l.cfg.Faults == nil {
		return 0
	}
	for _, fault := range l.cfg.Faults.List() {
		if fault.Member == name && fault.Code == view.NoLeader && fault.Health == view.HealthDegraded && fault.Until == nil {
			return fault.End(now).Sub(fault.At)
		}
	}
	return 0
}

// findLastContact returns when the member id has last answered this leader, or since when this leader waits if it never has.
func (l *loop) findLastContact(id string) time.Time {
	if peer := l.lead.peers[id]; peer != nil && !peer.lastAnsweredAt.IsZero() {
		return peer.lastAnsweredAt
	}
	return l.lead.waitsSince(id)
}

// reportOf returns the last report of the member id.
func (l *loop) reportOf(id string, state fsm.State) fsm.Report {
	if id == l.cfg.Member.ID {
		_, report := l.self.get()
		return report
	}
	if peer := l.lead.peers[id]; peer != nil && !peer.answeredAt.IsZero() {
		return peer.contact.Report
	}
	return state.Reports[id]
}
