package notify

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// alertState is the state of one problem, or of repeated equal moves.
type alertState struct {
	event     fsm.Event // the newest event
	active    bool      // the problem exists now, or the last move still needs its alert
	since     time.Time // when the problem began, or when the last move happened
	changedAt time.Time // when active last changed
	endDueAt  time.Time // when the end of the problem is certain enough for an alert

	intervalStart  time.Time // when the first alert of the present repeatInterval was sent; zero if none was sent
	sentInInterval int       // how many alerts were sent since, not counting those that only end another
	times          int       // how often the problem or the move has happened since the last of these alerts
	missedOutages  int       // how many of these times were outages that have lasted settleTime, and have ended without an alert
	failuresInRow  int       // how often a balancer has failed, each time less than repeatInterval after the previous failure

	// isHeldBack says that the limit on repeats has kept the present outage from its alert. missedSeverity is the
	// highest severity that such an alert would have had.
	isHeldBack     bool
	missedSeverity view.Severity

	// open is nil unless the last alert has said that the problem exists. Several states may share it. toldAt is when
	// the problem was last told, or has returned before its end was sent.
	open   *openAlert
	toldAt time.Time
	// problems are those behind the verdict of which the title of the last alert has told.
	problems []view.OutageProblem

	// hasWaitedForMove says that the present end has already waited for a new holder. A move may be stuck for hours.
	hasWaitedForMove bool

	lapse      *lapse    // nil unless the problem has had its alert, and no event will end it
	lookAt     time.Time // when to look again whether a member is still stopped cleanly; zero unless it was
	wasOff     bool      // that member was stopped cleanly at the last look
	statement  string    // what the last alert about a finding has stated
	downSince  time.Time // of a move: see daemonStart
	mayBeOlder bool      // the problem may have begun before since
}

// recordProblem records an event that is not a move.
func (s *alertState) recordProblem(e fsm.Event, now time.Time) {
	wasActive, wasHidden := s.active, s.event.Phase == fsm.PhaseHidden
	switch {
	case e.Kind == fsm.EventRole:
		s.active = e.State == fsm.VRRPFault
	case e.Phase == fsm.PhaseHidden, e.Phase == fsm.PhaseLapsed:
		s.active = s.active && s.open != nil // Such a problem gets no alert. But one that has had its alert is not over.
	default:
		s.active = e.Phase == fsm.PhaseBegan
	}
	s.event, s.lapse = e, nil
	if e.Phase == fsm.PhaseBegan {
		s.toldAt, s.hasWaitedForMove = now, false
	}
	if e.Phase == fsm.PhaseLapsed && s.active {
		s.lapse = &lapse{checkAt: now.Add(settleTime)}
	}
	switch {
	case s.active && !wasActive:
		s.recordBeginning(now)
	case wasActive && !s.active:
		s.recordEnd(now, wasHidden)
	}
}

// recordBeginning counts a problem that is reported at now.
func (s *alertState) recordBeginning(now time.Time) {
	gap := now.Sub(s.changedAt)
	s.changedAt, s.isHeldBack, s.lookAt, s.wasOff = now, false, time.Time{}, false
	if isLeaderless(s.event) {
		s.changedAt = s.event.At // The event has waited for an election.
	}
	if s.isLastingFinding() && gap < settleTime {
		return // The finding continues.
	}
	if gap >= repeatInterval {
		s.failuresInRow = 0
		if s.intervalStart.IsZero() {
			s.times = 0
		}
	}
	s.times++
	if s.event.Kind == fsm.EventRole || s.event.Kind == fsm.EventBridged || isLeaderless(s.event) {
		s.failuresInRow++
	}
	if s.open == nil {
		s.since, s.mayBeOlder = s.changedAt, s.event.MayBeOlder
	}
}

// recordEnd notes that the problem is no longer reported. wasHidden says that its member has just come back.
func (s *alertState) recordEnd(now time.Time, wasHidden bool) {
	if s.isOutage() && s.event.Phase == fsm.PhaseOver && s.open == nil && now.Sub(s.changedAt) >= settleTime {
		s.missedOutages++
	}
	s.changedAt, s.endDueAt = now, now.Add(settleTime)
	if wasHidden { // A daemon that has just started takes settleTime to confirm what is wrong with its machine.
		s.endDueAt = s.endDueAt.Add(settleTime)
	}
}

// isLastingFinding reports whether s is about a finding that has to last findingTime.
func (s *alertState) isLastingFinding() bool {
	return s.event.Kind == fsm.EventFinding && !isLeaderless(s.event) && !view.Code(s.event.Finding).Meaning().IsOverdue
}

// isOutage reports whether s is about a problem that takes the site down, or may do so.
func (s *alertState) isOutage() bool {
	return isLeaderless(s.event) ||
		slices.Contains([]fsm.EventKind{fsm.EventClientsGetErrors, fsm.EventClientsCutOff, fsm.EventNoneEligible}, s.event.Kind)
}

// allowedAt returns when the limit on repeats allows the next alert.
func (s *alertState) allowedAt() time.Time {
	if s.isOutage() && s.sentInInterval < outagesPerInterval {
		return time.Time{}
	}
	return s.intervalStart.Add(repeatInterval)
}

// dueAt returns when s needs an alert, or a look at the status. It returns false if it needs neither without a further event.
func (s *alertState) dueAt() (time.Time, bool) {
	switch {
	case s.lapse != nil:
		return s.lapse.checkAt, true
	case !s.active && s.open != nil:
		return s.endDueAt, true
	case !s.active:
		return later(s.allowedAt(), s.endDueAt), s.missedOutages > 0
	case s.open != nil:
		return time.Time{}, false
	case s.isLastingFinding():
		return later(s.allowedAt(), s.since.Add(findingTime)), true
	case s.event.Kind == fsm.EventMoved:
		return later(s.allowedAt(), s.changedAt), true
	}
	dueIfItLasts := later(s.lookAt, s.changedAt.Add(settleTime))
	if s.isHeldBack || !s.isOutage() { // An outage gets a look even if it can get no alert: see holdBack.
		dueIfItLasts = later(dueIfItLasts, s.allowedAt())
	}
	// A failure in a row need not last. But a short one is no outage, so it gets only one alert in each interval.
	dueAsFailureInRow := later(s.intervalStart.Add(repeatInterval), s.changedAt)
	if s.failuresInRow >= failureThreshold && dueAsFailureInRow.Before(dueIfItLasts) {
		return dueAsFailureInRow, true
	}
	return dueIfItLasts, true
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// holdBack records that the limit on repeats keeps the outage of s from its alert. The alert that counts it later
// needs its severity.
func (s *alertState) holdBack(status *look) {
	s.isHeldBack, s.missedSeverity = true, s.missedSeverity.Max(s.newAlert(status).severity)
}

// waitForStoppedMember reports whether s is about a member that has been stopped cleanly, and may still be under
// maintenance. It then sets the time of the next look.
func (s *alertState) waitForStoppedMember(now time.Time, status *look) (waits bool) {
	if s.event.Kind != fsm.EventUnreachable {
		return false
	}
	m, _ := status.Member(s.event.Subject)
	dueAt := now
	switch {
	case m.Off && m.Drain != nil && m.Drain.Until != nil:
		dueAt = later(s.changedAt.Add(findingTime), *m.Drain.Until)
	case m.Off:
		dueAt = s.changedAt.Add(findingTime)
	case s.wasOff: // Its daemon has started, and gets the usual time to answer.
		dueAt = now.Add(settleTime)
	}
	s.wasOff, s.lookAt = m.Off, earlier(dueAt, now.Add(settleTime))
	return dueAt.After(now)
}

// newAlert returns the alert for s alone. The details of a problem change without an event, so it takes them from
// status, and s remembers them.
func (s *alertState) newAlert(status *look) alert {
	a := alert{
		event: s.event, over: !s.active, since: s.since, until: s.changedAt, times: max(s.times, 1),
		outages: s.missedOutages, mayBeOlder: s.mayBeOlder, status: status.Diagnosis, severity: rateProblem(s.event),
	}
	if addr := s.address(); addr.IsValid() {
		a.addresses = []netip.Addr{addr}
	}
	if !s.active {
		a.severity = a.severity.Max(s.missedSeverity)
		return a
	}
	if a.outages > 0 {
		a.outages++
	}
	a.addFacts(status)
	s.statement, s.problems = a.statement, slices.Clone(a.problems)
	return a
}

// rateProblem returns the severity of the problem that e is about, as the table of findings has it.
func rateProblem(e fsm.Event) view.Severity {
	if e.Kind == fsm.EventFinding {
		return view.Code(e.Finding).Meaning().RateAlert()
	}
	return view.MeaningOfAlert(e.Kind).RateAlert()
}

// countAlert counts an alert against the limit on repeats.
func (s *alertState) countAlert(now time.Time) {
	if now.Sub(s.intervalStart) >= repeatInterval {
		s.intervalStart, s.sentInInterval = now, 0
	}
	s.sentInInterval++
	s.times, s.missedOutages, s.missedSeverity = 0, 0, ""
}
