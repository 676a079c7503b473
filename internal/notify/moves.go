package notify

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// The addresses of one move arrive one after the other, and each has an event. This file makes one alert of them.

// maxMoveWait is how long the alert about a move waits for further addresses.
const maxMoveWait = 10 * time.Second

// moveWatch has the addresses that are on their way to this node.
type moveWatch struct {
	// isSpread says that the addresses need not have the same holder.
	isSpread bool
	// awaited are the addresses for which an alert waits, until waitsUntil at the latest.
	awaited    map[netip.Addr]bool
	waitsUntil time.Time
	// announced has the addresses that an alert has named before their event, with their former holder. They get no
	// further alert, unless nothing has arrived for view.SlowMoveThreshold. sentAt is the time of that alert.
	announced          map[netip.Addr]string
	sentAt, progressAt time.Time
}

// recordMove records that the address of e has arrived at now. x is the state of such moves.
func (w *moveWatch) recordMove(x *alertState, e fsm.Event, now time.Time) {
	x.event, x.active, x.since, x.changedAt = e, true, now, now
	x.times++
	addr := x.address()
	from, isAnnounced := w.announced[addr]
	if isAnnounced && from == e.From && w.isProgressing(now) {
		x.active, w.progressAt = false, now
		x.countAlert(w.sentAt)
	}
	delete(w.announced, addr)
	delete(w.awaited, addr)
}

// isProgressing reports whether the announced addresses are still arriving at now.
func (w *moveWatch) isProgressing(now time.Time) bool {
	return now.Sub(w.progressAt) < view.SlowMoveThreshold
}

// delay returns when an alert about a move is due that would otherwise be due at dueAt.
func (w *moveWatch) delay(dueAt time.Time) time.Time {
	if len(w.awaited) == 0 {
		return dueAt
	}
	return later(dueAt, w.waitsUntil)
}

// takeAlerts returns an alert for each former holder of the moves that are due, unless they should wait for further
// addresses. moves are the states of all moves that have had no alert, in the order of their addresses.
func (w *moveWatch) takeAlerts(moves []*alertState, now time.Time, status *look) (alerts []alert) {
	groups, first := groupDueMoves(moves, now, status)
	w.awaited, w.waitsUntil = map[netip.Addr]bool{}, first.Add(maxMoveWait)
	expected := make([][]view.Address, len(groups))
	for i, group := range groups {
		for _, ip := range w.listExpected(group, status) {
			if !w.awaited[ip.IP] {
				expected[i], w.awaited[ip.IP] = append(expected[i], ip), true
			}
		}
	}
	for _, x := range slices.Concat(groups...) {
		delete(w.awaited, x.address())
	}
	if len(w.awaited) > 0 && now.Before(w.waitsUntil) {
		return nil
	}
	for i, group := range groups {
		a := newMoveAlert(group, status)
		w.announce(&a, expected[i], now)
		isRepeatedTrial := false
		for _, x := range group {
			isRepeatedTrial = isRepeatedTrial || x.event.IsRepeatedTrial
			x.active = false
			x.countAlert(now)
		}
		if !isRepeatedTrial { // People know of the outage, and will learn of its end.
			alerts = append(alerts, a)
		}
	}
	w.awaited = nil
	return alerts
}

// groupDueMoves returns the moves that the limit on repeats allows, by their former holder, and when the first of them
// has become due. It drops a move that the limit has held back if this node no longer has the address.
func groupDueMoves(moves []*alertState, now time.Time, status *look) (groups [][]*alertState, first time.Time) {
	first = now
	for _, x := range moves {
		ip := status.findAddress(x.address())
		isHere := ip.Holder == status.Self && !status.KnowsOnlyLastHolder(ip)
		switch allowedAt := x.allowedAt(); {
		case allowedAt.After(now):
			continue
		case x.since.Before(allowedAt) && !isHere:
			x.active = false // The next alert counts this move too.
			continue
		default:
			first = earlier(first, later(allowedAt, x.since))
		}
		i := slices.IndexFunc(groups, func(group []*alertState) bool { return group[0].event.From == x.event.From })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], x)
	}
	return groups, first
}

// listExpected returns the addresses that belong to the same move as those of group, and whose event is still to come.
// It may list those of group too.
func (w *moveWatch) listExpected(group []*alertState, status *look) (expected []view.Address) {
	if group[0].since.Before(group[0].allowedAt()) { // That move was minutes ago.
		return nil
	}
	var firstSince *time.Time // by the leader's clock
	for _, x := range group {
		since := status.findAddress(x.address()).Since
		if since != nil && (firstSince == nil || since.Before(*firstSince)) {
			firstSince = since
		}
	}
	from := group[0].event.From
	for _, ip := range status.Addresses {
		if _, isAnnounced := w.announced[ip.IP]; isAnnounced && w.isProgressing(group[0].since) {
			continue
		}
		holder, isMember := status.Member(ip.Holder)
		var isExpected bool
		switch {
		case ip.Moving != nil:
			isExpected = ip.Moving.To == status.Self && (ip.Holder == from || !isMember || ip.Holder == status.Self)
		case ip.Holder == status.Self: // The leader may be ahead of this node's log.
			isExpected = from == status.Self || ip.Since == nil || (firstSince != nil && !ip.Since.Before(*firstSince))
		case w.isSpread: // The order may not be in the log yet.
			isNext := ip.Succession != nil && ip.Succession.To == status.Self
			isExpected = ip.Holder == from && holder.CannotServe() && isNext
		default:
			isExpected = ip.Holder == from || !isMember
		}
		if isExpected {
			expected = append(expected, ip)
		}
	}
	return expected
}

// announce adds those of the expected addresses to the alert a that are still awaited.
func (w *moveWatch) announce(a *alert, expected []view.Address, now time.Time) {
	for _, ip := range expected {
		switch isHere := ip.Holder == a.status.Self && ip.Moving == nil; {
		case !w.awaited[ip.IP], isHere && a.event.From == a.status.Self: // It may not have needed a new claim.
			continue
		case isHere:
			a.addresses = append(a.addresses, ip.IP)
		default:
			a.stillMoving = append(a.stillMoving, ip.IP)
		}
		if w.announced == nil || !w.isProgressing(now) {
			w.announced = map[netip.Addr]string{}
		}
		w.announced[ip.IP], w.sentAt, w.progressAt = a.event.From, now, now
	}
	a.addresses = append(a.addresses, a.stillMoving...)
}

// newMoveAlert returns the alert about the moves of group. It has the reason of the most severe one, because an address
// may only have followed another.
func newMoveAlert(group []*alertState, status *look) alert {
	a := alert{event: group[0].event, since: group[0].since, downSince: group[0].downSince, status: status.Diagnosis}
	for _, x := range group {
		severity := rateMove(x.event, status.Status)
		if a.severity.IsBelow(severity) || a.event.Code == fsm.ReasonFollows {
			a.event.Reason, a.event.Code = x.event.Reason, x.event.Code
		}
		a.severity, a.addresses = a.severity.Max(severity), append(a.addresses, x.address())
		a.times, a.event.Outage = max(a.times, x.times), max(a.event.Outage, x.event.Outage)
	}
	a.addresses = slices.Compact(a.addresses) // An address may have moved twice, for different reasons.
	if a.endsOutageOfAllMachines() {
		a.severity = view.SeverityCritical
	}
	return a
}

// rateMove returns the severity of the move e. A move is only for information if nothing has failed.
func rateMove(e fsm.Event, status view.Status) view.Severity {
	_, isFromMember := status.Member(e.From)
	isHandedOver := e.Code == fsm.MoveOther && !isFromMember // by keepalived
	isFirst := e.Code == fsm.MoveFirst && e.From == ""
	isRepair := e.Code == fsm.MoveDrift || e.Code == fsm.MoveFirst || e.Code == fsm.MoveOther
	if fsm.Moves[e.Code] || (isRepair && !isHandedOver && !isFirst) {
		return view.SeverityWarning
	}
	return view.SeverityInfo
}

// endsOutageOfAllMachines reports whether a is about a move that has ended an outage of which nobody could tell.
func (a alert) endsOutageOfAllMachines() bool {
	return !a.downSince.IsZero() && a.status.OnOwnNetwork()
}
