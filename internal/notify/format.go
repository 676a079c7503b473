package notify

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// maxSummary leaves room for a fact and its remedy.
const maxSummary = 1000

// message is an alert as text for people and as data for programs.
type message struct {
	Title   string    `json:"title"`
	Text    string    `json:"message"`
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Kind    string    `json:"kind"`
	Code    string    `json:"code,omitempty"` // of the finding, if the kind is finding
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
}

// newMessage returns the message for the alert a, as this node sends it.
func (id Identity) newMessage(a alert) message {
	e := a.event
	m := message{
		Cluster: id.Cluster, Node: id.Node, Kind: string(e.Kind), Code: e.Finding, Subject: e.Subject, From: e.From, Over: a.over,
		Reason: oneline.Of(e.Reason), Term: e.Term, Leader: e.Leader,
		Since: a.since.UTC(), At: e.At.UTC(), Times: a.times,
		id: rand.Text(), madeAt: time.Now(),
	}
	if e.Kind == fsm.EventRole {
		m.State = string(e.State)
	}
	what := id.describeAlert(a)
	m.Title = fmt.Sprintf("buoy %s: %s", id.Cluster, what)
	var b strings.Builder
	if a.summary != "" {
		fmt.Fprintf(&b, "Now: %.*s\n\n", maxSummary, oneline.CleanLines(a.summary))
	}
	fmt.Fprintf(&b, "%s.\n", what)
	if !a.over {
		fmt.Fprintf(&b, "Why: %s.\n", m.Reason)
	}
	const stamp = "2006-01-02 15:04:05 MST"
	fmt.Fprintf(&b, "Since: %s.\n", m.Since.Format(stamp))
	if a.over {
		fmt.Fprintf(&b, "Until: %s, %v later.\n", a.until.UTC().Format(stamp), a.until.Sub(a.since).Round(time.Second))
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
	e := a.event
	either := func(now, over string) string {
		if a.over {
			return over
		}
		return now
	}
	switch e.Kind {
	case kindTest:
		return "a test: nothing has happened"
	case fsm.EventRole:
		return id.Node + either(" is in FAULT", " is no longer in FAULT")
	case fsm.EventMoved:
		switch e.From {
		case "":
			return fmt.Sprintf("%s has taken %s, which no member held", id.Node, e.Subject)
		case id.Node:
			return fmt.Sprintf("%s has taken %s back", id.Node, e.Subject)
		}
		return fmt.Sprintf("%s has taken %s from %s", id.Node, e.Subject, e.From)
	case fsm.EventNoneEligible:
		return either("no member can hold the address", "a member can hold the address again")
	case fsm.EventFinding:
		return fmt.Sprintf(either("%s needs attention (%s)", "a problem of %s is over (%s)"), cmp.Or(e.Subject, "the cluster"), e.Finding)
	default:
		titles := view.MeaningOfAlert(e.Kind).Alert
		return fmt.Sprintf(either(titles.Began, titles.Over), e.Subject)
	}
}
