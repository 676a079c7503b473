package notify

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// This file is what the Alerts of the members say to each other.

const (
	// askTimeout is the longest wait for the members' answers. A member that has not answered counts as one that has
	// sent nothing.
	askTimeout = time.Second
	// deliveryTime is how long the other members wait for an alert that is on its way.
	deliveryTime = 5 * time.Second
)

// Cluster is what Alerts needs of its node.
type Cluster interface {
	// View returns this node's own view, which may be a moment old. It is cheap.
	View() view.Diagnosis
	// Status returns what `buoy status` shows.
	Status(ctx context.Context) view.Diagnosis
	// WatchStatus is Status for the regular looks at the verdict, which one goroutine takes. It may reuse an answer of
	// the cloud. If the leader does not answer, it sets Others to the view of a member that has a leader.
	WatchStatus(ctx context.Context) view.Diagnosis
	// AskMember returns what Alerts.Answer returns on that member.
	AskMember(ctx context.Context, member view.Member, request Request) (Answer, error)
}

// Request asks a member what it knows to have been sent about outages, unless it has one of the fields. Those come from
// a member without targets, and their Answer has only IsSending.
type Request struct {
	// Send is an alert that the member is to send.
	Send *relayedMessage `json:"send,omitempty"`
	// Follow is the ID of such an alert. The member refuses the request if it has given that alert up.
	Follow string `json:"follow,omitempty"`
}

// Answer says what people have been told about outages, as far as one member knows.
type Answer struct {
	// LastAlert is nil if the member knows of no alert about an outage that has arrived.
	LastAlert *lastAlert `json:"last_alert,omitempty"`
	// ToldOtherwise has the causes of the member's own alerts of other kinds that say the same, and have arrived.
	ToldOtherwise []toldCause `json:"told_otherwise,omitempty"`
	// SaidServedAge is the age of the member's last end of such an alert, or nil if it has sent none.
	SaidServedAge *time.Duration `json:"said_served_age,omitempty"`
	// Uptime is how long the member's daemon has run. It has forgotten its alerts of other kinds from before.
	Uptime time.Duration `json:"uptime"`
	// IsSending says that an alert of either sort is on its way.
	IsSending bool `json:"sending,omitempty"`
}

// lastAlert is the newest alert about an outage, or about its end.
type lastAlert struct {
	Age  time.Duration `json:"age"`
	Told []toldCause   `json:"told,omitempty"` // the causes that were told, and not ended, with that alert or before it
}

// Answer answers the request of another member.
func (a *Alerts) Answer(request Request) (Answer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case request.Send != nil:
		return Answer{IsSending: true}, a.sendForMember(*request.Send)
	case request.Follow != "":
		isSending, err := a.followForMember(request.Follow)
		return Answer{IsSending: isSending}, err
	}
	var answer Answer
	hasArrived := func(key alertKey) bool {
		state := a.findDelivery(key)
		answer.IsSending = answer.IsSending || state == deliveryUnderWay
		return state == deliveryDone
	}
	now := time.Now()
	if hasArrived(outageKey) && !a.outage.toldAt.IsZero() {
		answer.LastAlert = &lastAlert{Age: now.Sub(a.outage.toldAt), Told: setAges(a.outage.told, now)}
	}
	a.addOtherAlerts(&answer, hasArrived)
	return answer, nil
}

// addOtherAlerts adds to answer what this node's alerts of other kinds have told, if counts holds for their key. The
// caller has the lock.
func (a *Alerts) addOtherAlerts(answer *Answer, counts func(alertKey) bool) {
	now := time.Now()
	answer.ToldOtherwise, answer.Uptime = setAges(a.queue.listToldCauses(a.node, counts), now), now.Sub(a.startedAt)
	if !a.saidServedAt.IsZero() {
		answer.SaidServedAge = new(now.Sub(a.saidServedAt))
	}
}

// askMembers returns the answers of the other members, by name.
func askMembers(ctx context.Context, cluster Cluster, status view.Diagnosis) map[string]Answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := map[string]Answer{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, m := range status.Members {
		if m.ID == status.Self || m.State == view.StateUnreachable {
			continue
		}
		all.Go(func() {
			if answer, err := cluster.AskMember(ctx, m, Request{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[m.ID] = answer
			}
		})
	}
	all.Wait()
	return answers
}

// setAges returns a copy of told for an Answer.
func setAges(told []toldCause, now time.Time) []toldCause {
	told = slices.Clone(told)
	for i, t := range told {
		told[i].Age, told[i].AlertAge = now.Sub(t.since), now.Sub(t.sentAt)
	}
	return told
}

// setBeginnings is the reverse of setAges.
func setBeginnings(told []toldCause, now time.Time) []toldCause {
	told = slices.Clone(told)
	for i, t := range told {
		told[i].since, told[i].sentAt = now.Add(-t.Age), now.Add(-t.AlertAge)
	}
	return told
}
