package notify

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// alertState is the state of one problem, or of repeated equal moves.
type alertState struct {
	event     fsm.Event // the newest event
	active    bool      // the problem exists now, or the last move still needs its alert
	notified  bool      // the last alert said that the problem exists
	since     time.Time // when the problem began, or when the last move happened
	changedAt time.Time // when active last changed
	endDueAt  time.Time // when the end of the problem is certain enough for an alert

	intervalStart  time.Time // when the first alert of the present repeatInterval was sent; zero if none was sent
	sentInInterval int       // how many alerts were sent since, not counting those that only end another
	times          int       // how often the problem or the move has happened since the last of these alerts
	missedOutages  int       // how many of these times were outages that have lasted settleTime, and have ended without an alert
	failuresInRow  int       // how often a balancer has failed, each time less than repeatInterval after the previous failure

	// problems are those behind the verdict of which the title of the last alert has told.
	problems []view.OutageProblem
	// common is the open alert about a finding that has an alert for each address. Several states may share it.
	common *alert

	lapse      *lapse           // nil unless the problem has had its alert, and this node has stopped leading since
	statement  string           // what the last alert about a finding has stated
	loss       view.AddressLoss // what the last alert about a lost leader has said of the addresses
	downSince  time.Time        // of a move: see daemonStart
	mayBeOlder bool             // this daemon has started without a leader, so the outage may have begun before since
}

// recordProblem records an event that is not a move.
func (s *alertState) recordProblem(e fsm.Event, now time.Time) {
	wasActive, wasHidden := s.active, s.event.Phase == fsm.PhaseHidden
	switch {
	case e.Kind == fsm.EventRole:
		s.active = e.State == fsm.VRRPFault
	case e.Phase == fsm.PhaseHidden, e.Phase == fsm.PhaseLapsed:
		s.active = s.active && s.notified // Such a problem gets no alert. But one that has had its alert is not over.
	default:
		s.active = e.Phase == fsm.PhaseBegan
	}
	s.event, s.lapse = e, nil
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
	s.changedAt = now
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
	if !s.notified {
		s.since = s.changedAt
	}
}

// recordEnd notes that the problem is no longer reported. wasHidden says that its member has just come back.
func (s *alertState) recordEnd(now time.Time, wasHidden bool) {
	if s.isOutage() && s.event.Phase == fsm.PhaseOver && !s.notified && now.Sub(s.changedAt) >= settleTime {
		s.missedOutages++
	}
	s.changedAt, s.endDueAt = now, now.Add(settleTime)
	if wasHidden { // A daemon that has just started takes settleTime to confirm what is wrong with its machine.
		s.endDueAt = s.endDueAt.Add(settleTime)
	}
}

// isLastingFinding reports whether s is about a finding that has to last findingTime.
func (s *alertState) isLastingFinding() bool {
	return s.event.Kind == fsm.EventFinding && !isLeaderless(s.event)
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
	case !s.active && s.notified:
		return s.endDueAt, true
	case !s.active:
		return later(s.allowedAt(), s.endDueAt), s.missedOutages > 0
	case s.notified:
		return time.Time{}, false
	case s.isLastingFinding():
		return later(s.allowedAt(), s.since.Add(findingTime)), true
	case s.event.Kind == fsm.EventMoved:
		return later(s.allowedAt(), s.changedAt), true
	}
	dueIfItLasts := later(s.allowedAt(), s.changedAt.Add(settleTime))
	// A failure in a row need not last. But a short one is no outage, so it gets only one alert in each interval.
	dueAsFailureInRow := later(s.intervalStart.Add(repeatInterval), s.changedAt)
	if s.failuresInRow >= failureThreshold && dueAsFailureInRow.Before(dueIfItLasts) {
		return dueAsFailureInRow, true
	}
	return dueIfItLasts, true
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// isOutdatedMove reports whether s is a move that the limit on repeats has held back, and this node no longer has the address.
func (s *alertState) isOutdatedMove(status view.Diagnosis) bool {
	isStillHere := func(a view.Address) bool {
		return a.IP.String() == s.event.Subject && a.Holder == status.Self && !status.KnowsOnlyLastHolder(a)
	}
	return s.event.Kind == fsm.EventMoved && s.since.Before(s.allowedAt()) && !slices.ContainsFunc(status.Addresses, isStillHere)
}

// takeAlert returns the alert for s and marks it as sent.
func (s *alertState) takeAlert(now time.Time, status view.Diagnosis) alert {
	a := alert{
		event: s.event, over: !s.active, since: s.since, until: s.changedAt, times: max(s.times, 1),
		downSince: s.downSince, mayBeOlder: s.mayBeOlder, status: status,
	}
	if s.active {
		a.event.Reason = s.updateFacts(status)
		isUntold := func(problem view.OutageProblem) bool { return !s.titleTellsOf(problem) }
		s.problems = slices.DeleteFunc(status.ListOutageProblems(), isUntold)
		a.problems = s.problems
	} else if isAboutClients(s.event.Kind) {
		a.problems = slices.DeleteFunc(status.ListOutageProblems(), func(problem view.OutageProblem) bool {
			return problem.Address.IsValid() && problem.Address.String() != s.event.Subject
		})
	}
	if s.active || s.notified { // Otherwise they are about an earlier outage.
		a.statement, a.loss = s.statement, s.loss
	}
	a.outages = s.missedOutages
	if a.outages > 0 && s.active {
		a.outages++
	}
	if !s.notified { // Otherwise the alert only ends an earlier one.
		s.countAlert(now)
	}
	if s.event.Kind == fsm.EventMoved {
		s.active = false
	}
	s.notified = s.active
	return a
}

// updateFacts takes what the alert says from status, because the details of a problem change without an event. It returns the reason.
func (s *alertState) updateFacts(status view.Diagnosis) (reason string) {
	s.statement = s.event.Reason
	if isLeaderless(s.event) {
		s.loss = status.JudgeAddressLoss(s.event.From == status.Self)
	} else if cause, found := status.FindAlertCause(s.event); found && status.IsLeadersView() {
		s.statement = cause.Statement
		return cause.Fact()
	}
	return s.event.Reason
}

// titleTellsOf reports whether the title of the alert for s says that clients are not served, or may not be, because of
// problem.
func (s *alertState) titleTellsOf(problem view.OutageProblem) bool {
	if isLeaderless(s.event) {
		return s.loss.Kind != view.LossNone && problem.Code == view.NoLeader
	}
	kind, subject := problem.Finding.NameAlert()
	return isAboutClients(kind) && kind == s.event.Kind && subject == s.event.Subject
}

// countAlert counts an alert against the limit on repeats.
func (s *alertState) countAlert(now time.Time) {
	if now.Sub(s.intervalStart) >= repeatInterval {
		s.intervalStart, s.sentInInterval = now, 0
	}
	s.sentInInterval++
	s.times, s.missedOutages = 0, 0
}
