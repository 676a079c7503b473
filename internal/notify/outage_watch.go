package notify

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// codeOutage is the code of the alert about an outage, whose kind is fsm.EventFinding.
	codeOutage = "outage"
	// senderDelay is how long a member waits for each better sender. The members' looks usually differ by less.
	senderDelay = 3 * time.Second
	// maxChanges is how many changes of the verdict are kept. A step needs only those since it has become due.
	maxChanges = 64
)

// outageKey is the key of the alert about an outage.
var outageKey = alertKey{kind: fsm.EventFinding, finding: codeOutage}

// outageWatch is what this member has seen of the verdict, and what it knows that people were told. It reads no clock.
type outageWatch struct {
	changes []verdictChange
	history outageHistory
	told    []toldCause
	// toldAt is when people got the last alert about an outage, from whichever member. It is zero if this member knows
	// of none. While this member's own alert has not arrived, it is the time of the last look.
	toldAt time.Time
	// toldServedAt is when an alert of another kind has last said that clients are served, as far as this member knows.
	toldServedAt time.Time
	// askedAt is when this member has last asked the others.
	askedAt time.Time
}

// areClientsServed reports whether the last look has shown no cause of an outage.
func (w *outageWatch) areClientsServed() bool {
	return len(w.changes) == 0 || len(w.changes[len(w.changes)-1].causes) == 0
}

// recordVerdict records what status says about the clients. It returns false if status says nothing.
func (w *outageWatch) recordVerdict(now time.Time, status view.Diagnosis) bool {
	causes := listCauses(status.ListOutageProblems())
	switch {
	case len(status.Members) == 0: // The node has left its cluster, which ends no outage.
		*w = outageWatch{}
		return false
	case status.Electing() && len(causes) == 0: // The node knows less than before.
		return false
	case len(w.changes) == 0 || !slices.Equal(causes, w.changes[len(w.changes)-1].causes):
		w.changes = append(w.changes[max(0, len(w.changes)+1-maxChanges):], verdictChange{now, causes})
	}
	w.history.recordLook(now, causes)
	return true
}

// prepareStep reports whether a step is due as far as this member knows, and notes since when.
func (w *outageWatch) prepareStep(now time.Time, status view.Diagnosis) bool {
	choice := w.chooseStep(now, status)
	if choice.step == stepBegin {
		w.history.recordBeginning(choice.since, w.listUntoldProblems(status)[0].OutageCause)
	}
	// Older changes belong to the told causes. If one of those turns out to have ended, they must not count again.
	w.changes = slices.DeleteFunc(w.changes, func(change verdictChange) bool { return change.at.Before(choice.since) })
	// While an end waits, only the others know whether another kind of alert has said that clients are served.
	isHeld := slices.ContainsFunc(w.told, func(t toldCause) bool { return t.IsFlapping })
	// And only they know whether a new leader has adopted such an alert.
	mayBeAdopted := now.Sub(w.askedAt) >= settleTime &&
		slices.ContainsFunc(w.told, func(t toldCause) bool { return t.Sender != "" && t.Code != view.NoLeader })
	return choice.step != stepWait || (isHeld && !w.areClientsServed()) || mayBeAdopted
}

// recordAdoptions records which member will now send the end of each cause that another kind of alert has told.
func (w *outageWatch) recordAdoptions(now time.Time, answers map[string]Answer) {
	w.askedAt = now
	newest := map[view.OutageCause]toldCause{}
	for _, answer := range answers {
		for _, t := range setBeginnings(answer.ToldOtherwise, now) {
			if t.Code != view.NoLeader && t.sentAt.After(newest[t.OutageCause].sentAt) {
				newest[t.OutageCause] = t
			}
		}
	}
	for i, t := range w.told {
		if adopted, isOpen := newest[t.OutageCause]; isOpen && t.Sender != "" && adopted.Sender != t.Sender {
			w.told[i].Sender, w.told[i].sentAt = adopted.Sender, adopted.sentAt
		}
	}
}

// chooseStep gathers the facts for chooseOutageStep.
func (w *outageWatch) chooseStep(now time.Time, status view.Diagnosis) outageChoice {
	turn := countBetterSenders(status)
	hasOwnAlert := func(problem view.OutageProblem) bool {
		kind, _ := problem.Finding.NameAlert()
		return isAboutClients(kind) || (problem.Code == view.NoLeader && status.MayLackAddress())
	}
	if slices.ContainsFunc(w.listUntoldProblems(status), hasOwnAlert) {
		turn++ // That alert is due at the same time, and goes first.
	}
	delay := time.Duration(turn) * senderDelay
	facts := outageFacts{now: now, changes: w.changes, told: w.listBelievedCauses(), turnDelay: delay}
	if choice := chooseOutageStep(facts); choice.step == stepBegin {
		return choice
	}
	facts.told = w.told // A cause that people may take for ended still gets its end, unless a new alert replaces it.
	return chooseOutageStep(facts)
}

// listBelievedCauses returns the told causes, except those that people may take for ended.
func (w *outageWatch) listBelievedCauses() []toldCause {
	return slices.DeleteFunc(slices.Clone(w.told), w.mayPassForEnded)
}

// mayPassForEnded reports whether people may take t for ended. A member may have sent its end and died, or another kind
// of alert has said that clients are served while its end was waiting.
func (w *outageWatch) mayPassForEnded(t toldCause) bool {
	outage := w.history.outages[t.Address]
	switch {
	case !outage.ended.IsZero() && !t.MayStand: // That matters only when a further outage begins.
		return false
	case t.IsFlapping:
		return later(w.toldServedAt, outage.longCalmAt).After(t.sentAt)
	}
	return !t.MayStand && outage.calmAt.After(t.sentAt)
}

// listUntoldProblems returns the problems behind the verdict that are news to people.
func (w *outageWatch) listUntoldProblems(status view.Diagnosis) []view.OutageProblem {
	believed := w.listBelievedCauses()
	return slices.DeleteFunc(status.ListOutageProblems(), func(problem view.OutageProblem) bool {
		return isTold(problem.OutageCause, believed)
	})
}

// recordGoodNews records when an alert of another kind has last said that clients are served.
func (w *outageWatch) recordGoodNews(now time.Time, answers map[string]Answer) {
	for _, answer := range answers {
		if age := answer.SaidServedAge; age != nil {
			w.toldServedAt = later(w.toldServedAt, now.Add(-*age))
		}
	}
}

// adoptNewestAlert takes the told causes from the member that knows of the newest alert about an outage.
func (w *outageWatch) adoptNewestAlert(now time.Time, answers map[string]Answer) {
	for _, answer := range answers {
		if last := answer.LastAlert; last != nil && now.Add(-last.Age).After(w.toldAt) {
			w.told, w.toldAt = setBeginnings(last.Told, now), now.Add(-last.Age)
		}
	}
}

// updateOtherAlerts replaces the causes that other kinds of alerts have told with those that their senders have open
// now. The causes of a sender that is gone, or has restarted, stay, so that another member sends their end.
func (w *outageWatch) updateOtherAlerts(now time.Time, answers map[string]Answer) {
	w.told = slices.DeleteFunc(w.told, func(t toldCause) bool { return t.isKnownToSender(now, answers) })
	for _, answer := range answers {
		w.told = append(w.told, setBeginnings(answer.ToldOtherwise, now)...)
	}
}

// isKnownToSender reports whether t was told by another kind of alert, whose sender has answered, and has not restarted
// since. That sender sends the end.
func (t toldCause) isKnownToSender(now time.Time, answers map[string]Answer) bool {
	answer, hasAnswered := answers[t.Sender]
	return hasAnswered && now.Add(-answer.Uptime).Before(t.sentAt)
}

// takeAlert takes the step that is due, and returns its alert, if it has one.
func (w *outageWatch) takeAlert(
	now time.Time, status view.Diagnosis, answers map[string]Answer,
) (due alert, isDue bool) {
	choice := w.chooseStep(now, status)
	event := fsm.Event{
		Kind: outageKey.kind, Finding: codeOutage, At: now, Term: status.Raft.Term, Leader: status.Raft.Leader,
	}
	due = alert{event: event, severity: view.SeverityCritical, times: 1, status: status}
	switch choice.step {
	case stepBegin:
		due.problems = w.listUntoldProblems(status)
		due.addresses, due.event.Reason = newLook(status).listAddressesOf(due.problems), due.problems[0].Finding.Fact()
		told := w.addToldCauses(due.problems, toldCause{Subject: due.nameSubject(), since: choice.since, sentAt: now})
		due.since = earlier(choice.since, w.history.findBeginning(told))
		return due, true
	case stepEnd:
		w.told = slices.DeleteFunc(w.told, func(t toldCause) bool { return slices.Contains(choice.ended, t) })
		ended := slices.DeleteFunc(choice.ended, func(t toldCause) bool { return t.isKnownToSender(now, answers) })
		if len(ended) == 0 {
			return alert{}, false
		}
		due.over, due.since, due.until = true, w.history.findBeginning(ended), choice.since
		due.event.Subject = slices.MinFunc(ended, func(a, b toldCause) int { return a.sentAt.Compare(b.sentAt) }).Subject
		for _, t := range ended {
			due.addresses = append(due.addresses, t.Address)
		}
		due.addresses = newLook(status).sortAddresses(due.addresses)
		due.wasCertain = slices.ContainsFunc(ended, func(t toldCause) bool { return t.IsCertain })
		due.wasFlapping = slices.ContainsFunc(ended, func(t toldCause) bool { return t.IsFlapping })
		due.isPartialEnd = slices.ContainsFunc(w.told, func(t toldCause) bool { return t.Sender == "" })
		due.problems, due.event.Reason = status.ListOutageProblems(), status.Verdict()
		if due.isPartialEnd {
			due.stillFailing = newLook(status).listAddressesOf(due.problems)
		}
		return due, true
	default:
		return alert{}, false
	}
}

// addToldCauses records that alert tells people of these problems, and returns their causes. For their clients, that
// replaces the causes that people may take for ended.
func (w *outageWatch) addToldCauses(problems []view.OutageProblem, alert toldCause) (added []toldCause) {
	alert.IsFlapping = w.history.isFlapping(problems[0].OutageCause)
	added = newToldCauses(problems, alert)
	for i, told := range added {
		goesOn := func(old toldCause) bool {
			hasCalmed := w.history.outages[old.Address].longCalmAt.After(old.sentAt)
			return old.IsFlapping && old.OutageCause == told.OutageCause && !hasCalmed
		}
		if k := slices.IndexFunc(w.told, goesOn); k >= 0 {
			added[i].IsFlapping, added[i].since = true, w.told[k].since
		}
	}
	w.told = slices.DeleteFunc(w.told, func(old toldCause) bool {
		replaces := func(told toldCause) bool { return !told.MayStand && told.Includes(old.OutageCause) }
		return w.mayPassForEnded(old) && slices.ContainsFunc(added, replaces)
	})
	w.told = append(w.told, added...)
	return added
}
