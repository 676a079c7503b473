package notify

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// maxSummary leaves room for a fact and its remedy.
	maxSummary = 1000
	// maxStatement is how much of a finding goes into the title.
	maxStatement = 160

	timeStamp = "2006-01-02 15:04:05 MST"
)

// message is an alert as text for people and as data for programs.
type message struct {
	Title   string    `json:"title"`
	Text    string    `json:"message"`
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Kind    string    `json:"kind"`
	Code    string    `json:"code,omitempty"` // of the finding, which an alert about a role may stand for
	Subject string    `json:"subject,omitempty"`
	From    string    `json:"from,omitempty"`
	Over    bool      `json:"over"`
	Reason  string    `json:"reason"`
	State   string    `json:"state,omitempty"` // the node's state, if the alert is about a change of state
	Term    uint64    `json:"term"`
	Leader  string    `json:"leader"`
	Since   time.Time `json:"since"`
	At      time.Time `json:"at"`
	Times   int       `json:"times"`

	id     string    // the same in each attempt and for each recipient, so that a mailbox can drop copies
	madeAt time.Time // when the alert was due
	key    alertKey
	isEnd  bool // like Over, but also true for a partial end
	// tellsOfOutage says that the title says that clients are not served, or may not be.
	tellsOfOutage bool
	isMarkedLate  bool // by markIfLate
}

// newMessage returns the message for the alert a, as this node sends it.
func (id Identity) newMessage(a alert) message {
	e := a.event
	if isLeaderless(e) {
		e = asRoleEvent(e)
	}
	m := message{
		Cluster: id.Cluster, Node: id.Node, Kind: string(e.Kind), Code: a.event.Finding, Subject: e.Subject,
		From: e.From, Over: a.over && !a.isPartialEnd,
		Reason: oneline.Of(e.Reason), Term: e.Term, Leader: e.Leader,
		Since: a.since.UTC(), At: e.At.UTC(), Times: a.times,
		id: rand.Text(), madeAt: time.Now(), key: newAlertKey(a.event), isEnd: a.over,
		tellsOfOutage: len(a.problems) > 0,
	}
	if e.Kind == fsm.EventRole {
		m.State = string(e.State)
	}
	what := id.describeAlert(a)
	m.Title = fmt.Sprintf("buoy %s: %s", id.Cluster, what)
	var b strings.Builder
	if a.status.Self != "" { // A test has no status.
		fmt.Fprintf(&b, "Now: %.*s\n\n", maxSummary, oneline.CleanLines(a.status.Summarize()))
	}
	fmt.Fprintf(&b, "%s.\n", what)
	if !a.over {
		fmt.Fprintf(&b, "Why: %s.\n", m.Reason)
	}
	since := m.Since.Format(timeStamp)
	if a.mayBeOlder {
		since += ", or earlier"
	}
	fmt.Fprintf(&b, "Since: %s.\n", since)
	if a.over {
		fmt.Fprintf(&b, "Until: %s, %v later.\n", a.until.UTC().Format(timeStamp), a.length())
	}
	if a.times > 1 {
		fmt.Fprintf(&b, "It has happened %d times since the last alert about it.\n", a.times)
	}
	fmt.Fprintf(&b, "\nSent by %s of cluster %s; term %d, leader %s.\n", id.Node, id.Cluster, e.Term, cmp.Or(e.Leader, "unknown"))
	m.Text = b.String()
	return m
}

// describeAlert returns what has happened in one clause, for the title and the first line of a message.
func (id Identity) describeAlert(a alert) string {
	what := id.describeEvent(a)
	if a.isPartialEnd && isLeaderless(a.event) {
		what += ", but " + id.Node + " is still in FAULT"
	}
	if a.outages == 0 {
		return what
	}
	unit := "outage"
	if isLeaderless(a.event) && a.loss.Kind != view.LossCertain && a.event.From != id.Node { // A standby may only have been cut off.
		unit = "time"
	}
	return fmt.Sprintf("%s (%s since the last alert)", what, view.FormatCount(a.outages, unit))
}

// describeEvent returns the newest event of a in one clause.
func (id Identity) describeEvent(a alert) string {
	e := a.event
	either := func(now, over string) string {
		if a.over {
			return over
		}
		return now
	}
	switch {
	case e.Kind == kindTest:
		return "a test: nothing has happened"
	case newAlertKey(e) == outageKey:
		return describeOutage(a)
	case isAboutClients(e.Kind):
		return describeClientsAlert(a)
	case isLeaderless(e):
		return either(id.describeLeaderless(a), id.describeLeaderlessEnd(a))
	case e.Kind == fsm.EventRole:
		return id.Node + either(" is in FAULT", " is no longer in FAULT")
	case e.Kind == fsm.EventMoved:
		return id.describeMove(a)
	case e.Kind == fsm.EventNoneEligible:
		return either("no member can hold the address", "a member can hold the address again")
	case a.over && hasLeft(e.Subject, a.status): // That ends its problems without a repair.
		return e.Subject + " is no longer a member"
	case e.Kind == fsm.EventFinding:
		return either("", "resolved: ") + describeFinding(e.Subject, a.statement)
	}
	titles := view.MeaningOfAlert(e.Kind).Alert
	return fmt.Sprintf(either(titles.Began, titles.Over), e.Subject)
}

// describeMove returns which address this node has taken, and from whom.
func (id Identity) describeMove(a alert) string {
	switch e := a.event; {
	case e.From == "":
		return fmt.Sprintf("%s has taken %s, which no member held", id.Node, e.Subject)
	case e.From != id.Node:
		return fmt.Sprintf("%s has taken %s from %s", id.Node, e.Subject, e.From)
	case !a.downSince.IsZero() && a.status.OnOwnNetwork():
		return fmt.Sprintf("%s has taken %s back, after an outage of at least %v", id.Node, e.Subject, a.since.Sub(a.downSince).Round(time.Second))
	default:
		return fmt.Sprintf("%s has taken %s back", id.Node, e.Subject)
	}
}

// describeFinding returns the statement of a finding for a title, which must name the member.
func describeFinding(member, statement string) string {
	// One character outside of ASCII would encode the whole subject, and hide it from simple filters.
	statement = strings.ReplaceAll(oneline.Within(statement, maxStatement), "…", "...")
	if !strings.Contains(statement, member) {
		return member + ": " + statement
	}
	return statement
}

// hasLeft reports whether the subject of an alert is the name of a member that status no longer has.
func hasLeft(subject string, status view.Diagnosis) bool {
	_, notAddress := netip.ParseAddr(subject)
	_, isMember := status.Member(subject)
	return subject != "" && notAddress != nil && !isMember && len(status.Members) > 0
}
