package notify

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

// A member without targets makes its alerts like any other, and passes them to a member that has targets. So it does
// not matter which member leads, or takes the address.

const (
	// followInterval is the time between two questions about an alert that another member is sending.
	followInterval = 250 * time.Millisecond
	// relayTimeout is the longest wait for that member. Its first attempt may wait for a mail that is under way.
	relayTimeout = 2*mailTimeout + deliveryTime
)

// relay is the target of a member that has no other.
type relay struct{ cluster Cluster }

// relayedMessage is a message on its way to another member.
type relayedMessage struct {
	Message message `json:"message"` // without its Text
	// Lines has the Text, because the members' port removes line ends from all that it receives.
	Lines []string `json:"lines"`
	// These are the fields of Message that are not encoded.
	ID            string `json:"id"`
	IsEnd         bool   `json:"end,omitempty"`
	TellsOfOutage bool   `json:"outage,omitempty"`
	IsMarkedLate  bool   `json:"late,omitempty"`
}

func (relay) displayName() string { return "another member" }

// sendMessage lets the other members try to send m, the best sender first, until one of them has.
func (r relay) sendMessage(ctx context.Context, m message) (string, error) {
	relayed := relayedMessage{
		Message: m, Lines: strings.Split(m.Text, "\n"),
		ID: m.id, IsEnd: m.isEnd, TellsOfOutage: m.tellsOfOutage, IsMarkedLate: m.isMarkedLate,
	}
	relayed.Message.Text = ""
	status := r.cluster.Status(ctx)
	failure := errors.New("none that has alerts answers")
	for _, sender := range rankSenders(status) {
		if sender.ID == status.Self {
			continue
		}
		err := r.sendThrough(ctx, sender, relayed)
		if err == nil {
			return sender.ID + " has sent it", nil
		}
		failure = fmt.Errorf("%s: %w", sender.ID, err)
	}
	return "", failure
}

// sendThrough passes a message to sender, and waits until one of its targets has accepted it.
func (r relay) sendThrough(ctx context.Context, sender view.Member, relayed relayedMessage) error {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	answer, err := r.cluster.AskMember(ctx, sender, Request{Send: &relayed})
	for err == nil && answer.IsSending {
		if err = clock.Sleep(ctx, followInterval); err == nil {
			answer, err = r.cluster.AskMember(ctx, sender, Request{Follow: relayed.ID})
		}
	}
	return err
}

// sendForMember queues the message of another member for each destination. It never passes the message on again. The
// caller has the lock.
func (a *Alerts) sendForMember(relayed relayedMessage) error {
	if len(a.destinations) == 0 {
		return fsm.Refusef("it has no target for alerts")
	}
	m := relayed.Message
	m.Text, m.id, m.madeAt = strings.Join(relayed.Lines, "\n"), relayed.ID, time.Now()
	m.isEnd, m.tellsOfOutage, m.isMarkedLate = relayed.IsEnd, relayed.TellsOfOutage, relayed.IsMarkedLate
	m.key = alertKey{kind: fsm.EventKind(m.Kind), subject: m.Subject, finding: m.Code, relayedFor: m.Node}
	if m.Severity == "" {
		m = addSeverity(m)
	}
	for _, d := range a.destinations {
		d.enqueueMessage(m)
	}
	return nil
}

// addSeverity returns m, which comes from a release that knows no severities, with one. The message does not say enough
// to be sure of it, so every target gets the result.
func addSeverity(m message) message {
	m.Severity, m.Addresses, m.isForAll = view.SeverityWarning, []netip.Addr{}, true
	if m.tellsOfOutage || m.Code == string(view.NoLeader) || isAboutClients(fsm.EventKind(m.Kind)) {
		m.Severity = view.SeverityCritical
	}
	if addr, err := netip.ParseAddr(m.Subject); err == nil {
		m.Addresses = append(m.Addresses, addr)
	}
	m.Title = formatTitle(m.Cluster, m.Severity, strings.TrimPrefix(m.Title, "buoy "+m.Cluster+": "))
	return m
}

// followForMember reports whether the message with this ID still waits for its first destination. If all that want it
// have failed, it drops the message and returns an error, so that the next member can send it. The caller has the lock.
func (a *Alerts) followForMember(id string) (isSending bool, err error) {
	var m message
	var done []*destination
	for _, d := range a.destinations {
		waiting, isWaiting := d.findWaiting(func(each message) bool { return each.id == id })
		if !isWaiting {
			done = append(done, d)
			continue
		}
		m, isSending = waiting, isSending || d.failure.Load() == nil || time.Since(waiting.madeAt) < deliveryTime
	}
	if m.id == "" || slices.ContainsFunc(done, func(d *destination) bool { return d.wants(m) }) {
		return false, nil
	}
	if isSending {
		return true, nil
	}
	for _, d := range a.destinations {
		d.removeMessage(m)
	}
	return false, fsm.Refusef("none of its targets has accepted the alert")
}

// hasOtherSender reports whether another member has targets for alerts, whether it answers or not.
func hasOtherSender(status view.Diagnosis) bool {
	return slices.ContainsFunc(status.Members, func(m view.Member) bool { return m.ID != status.Self && !m.LacksAlerts })
}
