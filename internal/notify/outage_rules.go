package notify

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// All other alerts follow a cause. The alert about an outage follows the status's verdict, so that no cause can be
// forgotten. This file decides when it is due. DESIGN.md has the reasons.

// flappingCalmTime is how long a flapping cause must be gone before its end is sent. Until then, the newest alert says
// that clients are not served, so the limit on mail holds back only good news.
const flappingCalmTime = 2 * time.Minute

// outageStep is what a member does next about the verdict.
type outageStep string

const (
	stepWait  outageStep = "wait"  // people know what the verdict says, or it is too early to tell them
	stepBegin outageStep = "begin" // send that clients are not served, or may not be
	stepEnd   outageStep = "end"   // send that some or all of the told causes have ended
)

// verdictChange is a look at the status that has shown other causes than the look before.
type verdictChange struct {
	at     time.Time
	causes []view.OutageCause // none while clients are served
}

// toldCause is a cause of which an alert has told people, and whose end has not been sent.
type toldCause struct {
	view.OutageCause
	// Sender is empty if that was the alert about an outage, which any member may end. Other kinds of alerts say the
	// same, such as fsm.EventClientsGetErrors. For those, it is the name of the member that will send the end.
	Sender string `json:"sender,omitempty"`
	// Subject is that of the alert, which its end repeats.
	Subject string `json:"subject,omitempty"`
	// IsFlapping says that the cause has come and gone so often that its end must last flappingCalmTime.
	IsFlapping bool `json:"flapping,omitempty"`
	// Age and AlertAge stand for since and sentAt in an Answer, because the members' clocks may differ.
	Age      time.Duration `json:"age"`
	AlertAge time.Duration `json:"alert_age"`
	since    time.Time     // when the cause began
	sentAt   time.Time     // when its alert was due
}

// outageFacts is what a member knows when it chooses the next step.
type outageFacts struct {
	now     time.Time
	changes []verdictChange // the oldest first; the last one still holds
	told    []toldCause
	// turnDelay is how much longer than settleTime this member waits, so that a better sender can go first.
	turnDelay time.Duration
}

// outageChoice is the result of chooseOutageStep.
type outageChoice struct {
	step outageStep
	// since is when the outage began, for stepBegin, or when it ended, for stepEnd.
	since time.Time
	// ended are the told causes that stepEnd ends.
	ended []toldCause
}

// chooseOutageStep returns the step that the verdict has called for without a break, if it has done so for long enough.
// It reads no clock, and changes nothing.
func chooseOutageStep(facts outageFacts) outageChoice {
	choice := outageChoice{step: stepWait}
	for i, change := range slices.Backward(facts.changes) {
		step, ended := compareWithTold(change.causes, facts.told)
		isNewest := i == len(facts.changes)-1
		if !isNewest && (step != choice.step || !slices.Equal(ended, choice.ended)) {
			break
		}
		choice = outageChoice{step: step, since: change.at, ended: ended}
	}
	mustLast := settleTime
	if slices.ContainsFunc(choice.ended, func(t toldCause) bool { return t.IsFlapping }) {
		mustLast = flappingCalmTime
	}
	if choice.step == stepWait || facts.now.Sub(choice.since) < mustLast+facts.turnDelay {
		return outageChoice{step: stepWait}
	}
	return choice
}

// compareWithTold returns the step that the present causes call for. News comes before an end.
func compareWithTold(present []view.OutageCause, told []toldCause) (step outageStep, ended []toldCause) {
	if slices.ContainsFunc(present, func(cause view.OutageCause) bool { return !isTold(cause, told) }) {
		return stepBegin, nil
	}
	lasting := slices.DeleteFunc(slices.Clone(told), func(t toldCause) bool {
		return !slices.ContainsFunc(present, t.tellsOf)
	})
	ended = slices.DeleteFunc(slices.Clone(told), func(t toldCause) bool {
		return slices.ContainsFunc(lasting, t.mayBeHiddenBy)
	})
	if len(ended) > 0 {
		return stepEnd, ended
	}
	return stepWait, nil
}

// isTold reports whether cause is no news to people.
func isTold(cause view.OutageCause, told []toldCause) bool {
	return slices.ContainsFunc(told, func(t toldCause) bool { return t.tellsOf(cause) })
}

// tellsOf reports whether cause is no news to people who were told of t.
func (t toldCause) tellsOf(cause view.OutageCause) bool {
	lacksLeader := t.Code == view.NoLeader && cause.Code == view.NoLeader // A witness may then list no address.
	switch {
	case !t.Includes(cause) && !lacksLeader:
		return false
	case !t.IsCertain: // A doubt may stand for days, and must not hide another cause, or a certainty.
		return !cause.IsCertain && t.Code == cause.Code && t.Cause == cause.Cause
	case t.Sender != "": // That alert ends with its own cause, even if the outage goes on.
		return t.Code == cause.Code
	case t.IsFlapping: // Clients may have been served since, so another cause is another outage.
		return t.Code == cause.Code && t.Cause == cause.Cause
	}
	return !cause.MayStand // People know that the site is down, and to lose sight of it is no recovery.
}

// mayBeHiddenBy reports whether t may still hold while lasting does. That is so if t is lasting itself, or has come
// before it: the status shows only one cause for an address. A doubt that may stand counts as older than any other
// cause.
func (t toldCause) mayBeHiddenBy(lasting toldCause) bool {
	switch {
	case !t.Includes(lasting.OutageCause) && !lasting.Includes(t.OutageCause):
		return false
	case t.MayStand != lasting.MayStand:
		return t.MayStand
	}
	return !t.since.After(lasting.since)
}

// listCauses returns the causes of problems.
func listCauses(problems []view.OutageProblem) (causes []view.OutageCause) {
	for _, problem := range problems {
		causes = append(causes, problem.OutageCause)
	}
	return causes
}

// newToldCauses returns a copy of alert for the cause of each problem.
func newToldCauses(problems []view.OutageProblem, alert toldCause) (told []toldCause) {
	for _, problem := range problems {
		alert.OutageCause = problem.OutageCause
		told = append(told, alert)
	}
	return told
}
