package notify

import (
	"context"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// lookInterval is the time between two looks at the verdict.
	lookInterval = time.Second
	// restInterval is that time while the verdict is good, no cause is told, and the node's own view does not change.
	// A look costs this node and the leader more than a millisecond each.
	restInterval = 5 * time.Second
)

// ownView is the part of a node's own view whose change may mean another verdict. Most outages change it.
type ownView struct {
	term   uint64
	leader string
	causes int
}

// watchOutages looks at the verdict until ctx ends, and sends the alerts that follow it. A member without targets looks
// too, for AreClientsServed.
func (a *Alerts) watchOutages(ctx context.Context, id Identity, cluster Cluster) {
	var restsUntil time.Time
	var seen ownView
	for clock.Sleep(ctx, lookInterval) == nil {
		now, own, before := time.Now(), cluster.View(), seen
		seen = ownView{own.Raft.Term, own.Raft.Leader, len(own.ListOutageProblems())}
		if seen == before && now.Before(restsUntil) {
			continue
		}
		status := cluster.WatchStatus(ctx) // It is not older than now, however long it takes.
		if a.recordLook(now, status) {
			a.sendOutageAlert(id, now, status, askMembers(ctx, cluster, status))
		}
		restsUntil = time.Time{}
		isCalm := len(status.ListOutageProblems()) == 0 && !status.Electing()
		a.withLock(func() {
			// After a change, the leader may need a moment to find out what it means.
			if seen == before && len(a.outage.told) == 0 && isCalm {
				restsUntil = now.Add(restInterval)
			}
		})
	}
}

// recordLook records the verdict in status, and reports whether an alert is due unless another member has sent it.
func (a *Alerts) recordLook(now time.Time, status view.Diagnosis) (mayBeDue bool) {
	a.recordVerdict(now, status)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.destinations) == 0 { // The members that have targets send the alert.
		a.outage = outageWatch{}
		return false
	}
	if a.findDelivery(outageKey) != deliveryDone {
		// That alert will be the last that people get, so this member has to follow it up, whatever the others send
		// meanwhile.
		a.outage.toldAt = time.Now()
	}
	if !a.outage.recordVerdict(now, status) {
		return false
	}
	a.recent.recordVerdict(a.outage.areClientsServed(), now)
	return a.outage.prepareStep(now, status)
}

// sendOutageAlert sends the alert that is still due in view of what the members have sent, if any.
func (a *Alerts) sendOutageAlert(id Identity, now time.Time, status view.Diagnosis, answers map[string]Answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, answer := range answers {
		if answer.IsSending { // The next look will show whether that alert has arrived, and what it has said.
			return
		}
	}
	// This node's own alerts count before they have arrived, because a second one would only wait behind them.
	var own Answer
	a.addOtherAlerts(&own, func(alertKey) bool { return true })
	answers[id.Node] = own
	a.outage.recordGoodNews(time.Now(), answers)
	a.outage.recordAdoptions(time.Now(), answers)
	if a.outage.chooseStep(now, status).step == stepWait {
		return // If it took over the others' causes now, members whose views differ would answer each other for ever.
	}
	if a.findDelivery(outageKey) == deliveryDone {
		a.outage.adoptNewestAlert(time.Now(), answers)
	}
	a.outage.updateOtherAlerts(time.Now(), answers)
	if due, isDue := a.outage.takeAlert(now, status, answers); isDue {
		a.enqueueAlert(id, due)
		a.outage.toldAt = time.Now()
	}
}
