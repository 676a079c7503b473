package notify

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// lapse is what a node knows about a problem that it has sent as the leader, after it has stopped leading. No event will end that
// problem, and the next leader ends only what it has sent itself. So the node looks at the leader's status now and then.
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

// followLapsedProblem ends the problem of s if the leader no longer has it, and forgets it once another leader has sent it.
func (s *alertState) followLapsedProblem(now time.Time, status view.Diagnosis) {
	l, seen := s.lapse, viewProblem(s.event, status)
	l.checkAt = now.Add(settleTime)
	if seen != l.seen { // A new leader takes a moment to find a problem, so one look is not enough.
		l.seen, l.seenSince = seen, now
		return
	}
	switch {
	case seen.isOver && now.Sub(l.seenSince) >= timesToFind[s.event.Kind]:
		s.lapse, s.active, s.changedAt, s.endDueAt = nil, false, l.seenSince, now
		s.event.At, s.event.Term, s.event.Leader = l.seenSince, status.Raft.Term, status.Raft.Leader
	case seen.isSentByOther && (!s.isLastingFinding() || now.Sub(l.seenSince) >= findingTime):
		s.lapse, s.active, s.notified, s.changedAt = nil, false, false, now
	}
}

// viewProblem returns what status says about the problem of e.
func viewProblem(e fsm.Event, status view.Diagnosis) problemView {
	if !status.IsLeadersView() {
		return problemView{}
	}
	cause, exists := status.FindAlertCause(e)
	if e.Kind == fsm.EventNoneEligible {
		exists = !slices.ContainsFunc(status.Members, func(m view.Member) bool { return m.Eligible })
	}
	isSent := exists
	if e.Kind == fsm.EventFinding {
		isSent = exists && slices.ContainsFunc(status.ListProblemsToAlert(), cause.IsSame)
	}
	leader, _ := status.Member(status.Raft.Leader)
	return problemView{
		term:          status.Raft.Term,
		isOver:        !exists && !status.MayHideProblem(e),
		isSentByOther: isSent && leader.ID != status.Self && !leader.LacksAlerts,
	}
}
