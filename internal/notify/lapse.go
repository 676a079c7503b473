package notify

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file passes an open alert from one leader to the next.

// lapse is what a node knows about a problem that it has sent as the leader, after it has stopped leading. No event
// will end that problem, and the next leader ends only what it has sent itself, or adopted. So the node looks at the
// leader's status now and then.
type lapse struct {
	checkAt time.Time
	// seen is what each look has shown since seenSince.
	seen      problemView
	seenSince time.Time
}

// problemView is what the leader of one term knows about a problem. The zero value means that no leader has answered.
type problemView struct {
	term uint64
	// isOver says that the problem is gone. isSentByOther says that another member leads, and sends the problem if it lasts.
	isOver, isSentByOther bool
}

// timesToFind has how long a new leader may take to find a problem, if that is longer than two looks at its status.
var timesToFind = map[fsm.EventKind]time.Duration{
	fsm.EventExternalChange: findingTime, // It has to see the address moved away several times.
	fsm.EventClientsCutOff:  time.Minute, // Each move starts the probes of the address again.
}

// adoptionTime is how long a new leader may take to adopt an alert after it has found the problem.
const adoptionTime = settleTime + 2*askTimeout

// followLapsedProblem ends the problem of s if the leader no longer has it, and forgets it once another leader has sent it.
func (s *alertState) followLapsedProblem(now time.Time, status *look) {
	l, seen := s.lapse, viewProblem(s.event, status)
	l.checkAt = now.Add(settleTime)
	if seen.isSentByOther && isAboutClients(s.event.Kind) {
		l.checkAt = now.Add(adoptionTime)
	}
	if seen != l.seen { // A new leader takes a moment to find a problem, so one look is not enough.
		l.seen, l.seenSince = seen, now
		return
	}
	switch {
	case seen.isOver && now.Sub(l.seenSince) >= timesToFind[s.event.Kind]:
		s.lapse, s.active, s.changedAt, s.endDueAt = nil, false, l.seenSince, now
		s.event.At, s.event.Term, s.event.Leader = l.seenSince, status.Raft.Term, status.Raft.Leader
	case seen.isSentByOther && (!s.isLastingFinding() || now.Sub(l.seenSince) >= findingTime):
		s.lapse, s.active, s.changedAt = nil, false, now
		s.open.handedOver = append(s.open.handedOver, s.address())
		s.closeAlert()
	}
}

// viewProblem returns what status says about the problem of e.
func viewProblem(e fsm.Event, status *look) problemView {
	if !status.IsLeadersView() {
		return problemView{}
	}
	cause, exists := status.causes().Find(e)
	if e.Kind == fsm.EventNoneEligible {
		exists = !slices.ContainsFunc(status.Members, func(m view.Member) bool { return m.Eligible })
	}
	isSent := exists
	if e.Kind == fsm.EventFinding {
		isSent = exists && status.alertable()[cause.Key()]
	}
	leader, _ := status.Member(status.Raft.Leader)
	return problemView{
		term:          status.Raft.Term,
		isOver:        !exists && !status.MayHideProblem(e),
		isSentByOther: isSent && leader.ID != status.Self && !leader.LacksAlerts,
	}
}

// justMovedTime is for how long a move may be the reason for an end that is due. That end has waited for settleTime.
const justMovedTime = settleTime + 5*time.Second

// mayHaveFollowedAddress reports whether the end of s is due, although its clients may still fail. A trial ends the
// problem for the leader, and takes the leadership with it. The new holder needs a while to see errors.
func (s *alertState) mayHaveFollowedAddress(status *look) bool {
	if s.active || s.open == nil || !isAboutClients(s.event.Kind) || !status.IsLeadersView() {
		return false
	}
	_, exists := status.causes().Find(s.event)
	ip := status.findAddress(s.address())
	hasJustMoved := ip.Moving != nil || (ip.Since != nil && status.Time.Sub(*ip.Since).Abs() < justMovedTime)
	return exists || (hasJustMoved && s.event.Kind == fsm.EventClientsGetErrors && !s.hasWaitedForMove)
}

// followMovedProblem treats the problem of s, for which mayHaveFollowedAddress holds, as one that has lapsed.
func (s *alertState) followMovedProblem(now time.Time, status *look) {
	s.active, s.lapse, s.hasWaitedForMove = true, &lapse{}, true
	s.followLapsedProblem(now, status)
	if s.lapse.seen.isOver {
		s.lapse.seenSince = s.changedAt
	}
}

// needsOthersAlerts reports whether an alert is due at now that a former leader may have sent already.
func (q *alertQueue) needsOthersAlerts(now time.Time) bool {
	for key, x := range q.states {
		if at, pending := x.dueAt(); pending && !at.After(now) && x.active && x.open == nil && isAboutClients(key.kind) {
			return true
		}
	}
	return false
}

// isToldByOther reports whether another member has an open alert about the problem of x.
func isToldByOther(x *alertState, status *look) bool {
	told, isOpen := status.toldByOthers[x.address()]
	isTold := func(problem view.OutageProblem) bool { return problem.Code == told.Code }
	return isOpen && isAboutClients(x.event.Kind) && slices.ContainsFunc(listProblemsBehind(x.event, status), isTold)
}

// adoptAlert takes over the alert that a former leader has sent about states of group. This node then sends only its
// end. If that alert has only doubted, a certainty is still news.
func adoptAlert(group []*alertState, now time.Time, status *look) {
	group = slices.DeleteFunc(slices.Clone(group), func(x *alertState) bool {
		return !x.active || x.open != nil || !isToldByOther(x, status)
	})
	for _, x := range group {
		x.since, x.mayBeOlder, x.times = status.toldByOthers[x.address()].since, false, 0
	}
	told := newCommonAlert(group, status)
	told.event.Subject = cmp.Or(status.toldByOthers[group[0].address()].Subject, told.event.Subject)
	markTold(group, told, now)
	for _, x := range group {
		x.problems = []view.OutageProblem{{OutageCause: status.toldByOthers[x.address()].OutageCause}}
	}
}
