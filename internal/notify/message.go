package notify

import (
	"crypto/rand"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// message is an alert as text for people and as data for programs.
type message struct {
	Title     string        `json:"title"`
	Text      string        `json:"message"`
	Severity  view.Severity `json:"severity"`
	Cluster   string        `json:"cluster"`
	Node      string        `json:"node"`
	Kind      string        `json:"kind"`
	Code      string        `json:"code,omitempty"` // of the finding, which an alert about a role may stand for
	Subject   string        `json:"subject,omitempty"`
	Addresses []netip.Addr  `json:"addresses"`
	From      string        `json:"from,omitempty"`
	Over      bool          `json:"over"`
	Reason    string        `json:"reason"`
	State     string        `json:"state,omitempty"` // the node's state, if the alert is about a change of state
	Term      uint64        `json:"term"`
	Leader    string        `json:"leader"`
	Since     time.Time     `json:"since"`
	At        time.Time     `json:"at"`
	Times     int           `json:"times"`

	id     string    // the same in each attempt and for each recipient, so that a mailbox can drop copies
	madeAt time.Time // when the alert was due
	key    alertKey
	isEnd  bool // like Over, but also true for a partial end
	// tellsOfOutage says that the title says that clients are not served, or may not be.
	tellsOfOutage bool
	isMarkedLate  bool // by markIfLate
	isForAll      bool // every target gets it, whatever its severity
}

// newMessage returns the message for the alert a, as this node sends it.
func (id Identity) newMessage(a alert) message {
	e, what := a.event, id.describeAlert(a)
	if isLeaderless(e) {
		e = asRoleEvent(e)
	}
	m := message{
		Title: formatTitle(id.Cluster, a.severity, what), Text: id.composeText(a, what), Severity: a.severity,
		Cluster: id.Cluster, Node: id.Node, Kind: string(e.Kind), Code: a.event.Finding,
		Subject: a.nameSubject(), Addresses: append([]netip.Addr{}, a.addresses...),
		From: e.From, Over: a.over && !a.isPartialEnd,
		Reason: oneline.Of(e.Reason), Term: e.Term, Leader: e.Leader,
		Since: a.since.UTC(), At: e.At.UTC(), Times: a.times,
		id: rand.Text(), madeAt: time.Now(), key: newAlertKey(a.event), isEnd: a.over,
		tellsOfOutage: len(a.problems) > 0,
	}
	if len(a.stillFailing) > 0 { // The message is not Over for these.
		m.Addresses = a.stillFailing
	}
	if e.Kind == fsm.EventRole {
		m.State = string(e.State)
	}
	return m
}

// nameSubject returns the member that a is about, or else its first address. It is empty if a has neither.
func (a alert) nameSubject() string {
	switch {
	case a.event.Subject != "" && !isLeaderless(a.event):
		return a.event.Subject
	case len(a.addresses) > 0 && !a.hasNoSubject:
		return a.addresses[0].String()
	}
	return ""
}

// isSame reports whether m and other are the same alert.
func (m message) isSame(other message) bool { return m.id == other.id }
