package outside

import (
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file reports the facts that show whether the clients have followed a move on an own network. The members'
// probes cannot show that, because they do not pass the router.

const (
	// frequentGap is the longest average gap between regular clients that are not sparse.
	frequentGap = 5 * time.Second
	// minRegularTime is how long even a short burst of clients stays regular. That is longer than it takes to find a
	// fault that has stopped them.
	minRegularTime = 25 * time.Second
	// longMissingAfter is a little shorter than the delay of the alert, so that the Raft log knows of the alert when
	// people get it.
	longMissingAfter = view.FindingAlertDelay - 3*roundInterval
)

// holderTurn is what this member has seen of the clients of a floating IP, since it became the holder or started.
type holderTurn struct {
	// traffic is the latest result.
	traffic fsm.Traffic
	// servingSince is since when clients could connect. It is zero while they cannot.
	servingSince time.Time
	// regularUntil and frequentUntil say how long the traffic stays regular, and frequent, without a further client.
	regularUntil, frequentUntil time.Time
	// warnedSince is since when the status has shown the warning. A fault of this holder hides the warning.
	warnedSince time.Time
}

// addTraffic adds to the report what this balancer has seen of the clients of each floating IP on an own network.
func (w *Watcher) addTraffic(report *fsm.Outside, now time.Time) {
	if w.carrying != CarriedByBuoy {
		return
	}
	report.Traffic = make(map[netip.Addr]fsm.Traffic, len(w.addresses))
	for _, ip := range w.addresses {
		if w.state.Claims[ip].Holder != w.cluster.Self {
			delete(w.turns, ip)
			report.Traffic[ip] = fsm.TrafficUnseen
			continue
		}
		if w.turns[ip] == nil {
			w.turns[ip] = &holderTurn{traffic: fsm.TrafficUnseen}
		}
		w.updateTurn(w.turns[ip], ip, now)
		report.Traffic[ip] = w.turns[ip].traffic
	}
}

// updateTurn updates turn from the latest sample. The result stays as it is while this holder has a fault that keeps
// the clients away, because that fault says nothing about them.
func (w *Watcher) updateTurn(turn *holderTurn, ip netip.Addr, now time.Time) {
	if w.healthyHolderOf(ip) != w.cluster.Self || !w.isLocal(ip) {
		turn.servingSince, turn.warnedSince = time.Time{}, time.Time{}
		return
	}
	expected, ports := w.state.ExpectedClients[ip], w.traffic.listPorts(ip)
	clients := w.traffic.sumPorts(ip, ports)
	if w.isCutOff(ip, clients.arrivals.last(), now) {
		turn.servingSince, turn.warnedSince = now, time.Time{} // The next new client shows that the fault is over.
		return
	}
	turn.servingSince = fsm.Earliest(turn.servingSince, now)
	if expected.AreMissing {
		turn.warnedSince = fsm.Earliest(turn.warnedSince, now)
	}
	turn.noteActivity(clients.activity)
	// The first sample has no arrivals. Its activity does not count either, because connections may be left from an
	// earlier turn.
	hasClient := clients.arrivals.last().After(turn.servingSince) ||
		clients.usedAt.After(turn.servingSince.Add(-sampleDelay))
	wasReached := hasClient || turn.traffic == fsm.TrafficFrequent || turn.traffic == fsm.TrafficSparse
	isOverdue := expected.SeenBy != "" && now.Sub(turn.servingSince) >= expected.Timeout()
	seesAllClients := len(ports) > 0 && w.traffic.isComplete && !w.traffic.hidden
	wasMailed := expected.AreMissing && now.Sub(turn.warnedSince) >= longMissingAfter
	switch {
	case now.Before(turn.frequentUntil):
		turn.traffic = fsm.TrafficFrequent
	case now.Before(turn.regularUntil):
		turn.traffic = fsm.TrafficSparse
	case wasReached, isOverdue && !seesAllClients:
		turn.traffic = fsm.TrafficIrregular
	case isOverdue && turn.traffic == fsm.TrafficUnseen:
		turn.traffic = fsm.TrafficMissing
	case wasMailed && expected.SeenBy != "" && !expected.AreLongMissing:
		turn.traffic = fsm.TrafficLongMissing
	}
}

// isCutOff reports whether this holder is known to be unreachable at ip, where the last new client came at arrivedAt.
// A kernel fault does not count if clients have come in spite of it, because a network may be designed that way.
func (w *Watcher) isCutOff(ip netip.Addr, arrivedAt, now time.Time) bool {
	if watch := w.clientWatches[ip]; watch != nil && watch.result == fsm.VisitsNone {
		return true
	}
	history := w.kernelHistories[ip]
	if history == nil {
		return false
	}
	fault, _ := history.faultToReport(ip, now)
	return fault.Lasting && arrivedAt.Before(history.faultSince.Add(sampleDelay))
}

// noteActivity notes whether the latest event has made the traffic regular, and frequent. It stays so for as long as it
// has lasted, up to a minute, so that a single burst on a quiet site is soon forgotten.
func (t *holderTurn) noteActivity(activity eventTimes) {
	if len(activity) < minRegularEvents {
		return
	}
	t.regularUntil = activity.last().Add(max(activity.last().Sub(activity[0]), minRegularTime))
	span := activity.last().Sub(activity[len(activity)-minRegularEvents])
	if span.Round(roundInterval) <= (minRegularEvents-1)*frequentGap {
		t.frequentUntil = t.regularUntil
	}
}
