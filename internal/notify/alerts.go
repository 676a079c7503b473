package notify

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// Alerts sends alerts to each destination, on goroutines of its own.
type Alerts struct {
	log       hclog.Logger
	startedAt time.Time

	// The main loop calls Notify and Warnings, and must not wait for mu. So they take only briefMu, which is held for
	// a few assignments.
	briefMu sync.Mutex
	inbox   []timedEvent // the events that queue has yet to get
	verdict lastVerdict
	// wake tells Run that inbox has grown. It has room for one value.
	wake chan struct{}

	mu           sync.Mutex
	queue        *alertQueue
	outage       outageWatch
	saidServedAt time.Time      // when this node last sent an end of another kind that says that clients are served
	destinations []*destination // only Run changes them, with both locks
	// Run sets these. relay takes the alerts while there are no destinations.
	node  string
	relay *destination

	recent recentFacts

	// replacements passes the new destinations from Replace to Run. It has room for one value.
	replacements chan []*destination
}

// timedEvent is an event, and when Notify has got it.
type timedEvent struct {
	fsm.Event
	notifiedAt time.Time
}

// NewAlerts returns the Alerts for the entries of the configuration. An entry is an alert URL, or file:PATH for a file with
// one URL a line, which only the daemon's user may read. The error is an *Error.
func NewAlerts(entries []string, log hclog.Logger) (*Alerts, error) {
	targets, err := loadTargets(entries)
	if err != nil {
		return nil, err
	}
	return newAlerts(targets, log), nil
}

func newAlerts(targets []urlTarget, log hclog.Logger) *Alerts {
	a := &Alerts{
		log: log, startedAt: time.Now(), queue: newAlertQueue(),
		wake: make(chan struct{}, 1), replacements: make(chan []*destination, 1),
	}
	for _, t := range targets {
		a.destinations = append(a.destinations, newDestination(t, log))
	}
	return a
}

func newDestination(t urlTarget, log hclog.Logger) *destination {
	d := &destination{urlTarget: t, log: log.With("target", t.displayName()), wake: make(chan struct{}, 1)}
	if t.recipient != "" {
		d.log = d.log.With("to", t.recipient)
	}
	return d
}

// Replace switches to the destinations of next, which must not be running. Destinations that are in both keep their
// queues, and new destinations get the alerts that still wait for a removed destination.
func (a *Alerts) Replace(next *Alerts) {
	select {
	case <-a.replacements: // Drop an earlier replacement that Run has not received yet.
	default:
	}
	a.replacements <- next.destinations
}

// SetLastStop tells by when the previous daemon on this machine had stopped. Call it before the first Notify.
func (a *Alerts) SetLastStop(by time.Time) { a.queue.start.stoppedBy = by }

// Notify queues e, which is sent if it is worth an alert. It never waits while an alert is composed or sent.
func (a *Alerts) Notify(e fsm.Event) {
	now := time.Now()
	a.recent.recordEvent(e, now)
	a.briefMu.Lock()
	defer a.briefMu.Unlock()
	a.inbox = append(a.inbox, timedEvent{e, now})
	wakeup.Send(a.wake)
}

// readInbox passes the new events to the queue. The caller has the lock.
func (a *Alerts) readInbox() {
	a.briefMu.Lock()
	events := a.inbox
	a.inbox = nil
	a.briefMu.Unlock()
	for _, e := range events {
		a.queue.recordEvent(e.Event, e.notifiedAt)
	}
}

// Run sends alerts in the name of id until ctx ends. Then it logs the alerts that are not sent. An alert may be due minutes after its
// event, so it takes the present from cluster.
func (a *Alerts) Run(ctx context.Context, id Identity, cluster Cluster) {
	toMembers := newDestination(urlTarget{target: relay{cluster}}, a.log)
	a.withLock(func() { a.node, a.relay, a.queue.moves.isSpread = id.Node, toMembers, id.IsSpread })
	for _, d := range append(slices.Clone(a.destinations), a.relay) {
		d.start(ctx, &a.recent)
	}
	var watch sync.WaitGroup
	watch.Go(func() { a.watchOutages(ctx, id, cluster) })
	a.followEvents(ctx, id, cluster)
	watch.Wait()
	for _, d := range append(slices.Clone(a.destinations), a.relay) {
		for _, m := range d.stop() {
			d.log.Warn("the daemon is stopping: an alert was not sent", "title", m.Title)
		}
	}
}

// followEvents sends the alerts about events, and replaces the destinations, until ctx ends.
func (a *Alerts) followEvents(ctx context.Context, id Identity, cluster Cluster) {
	var timer <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		case <-timer:
		case next := <-a.replacements:
			a.replaceDestinations(ctx, next)
		}
		if next, ok := a.nextDueAt(); ok && !next.After(time.Now()) {
			if len(a.listDestinations()) == 0 && !hasOtherSender(cluster.View()) {
				a.withLock(a.queue.forgetPastEvents) // Only a problem that lasts matters when a member gets a target.
				timer = time.After(settleTime)
				continue
			}
			a.sendDueAlerts(ctx, id, cluster)
		}
		if next, ok := a.nextDueAt(); ok {
			timer = time.After(time.Until(next))
		}
	}
}

func (a *Alerts) withLock(do func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	do()
}

func (a *Alerts) nextDueAt() (time.Time, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.readInbox()
	return a.queue.nextDueAt()
}

// listDestinations returns the present destinations. It does not wait for mu.
func (a *Alerts) listDestinations() []*destination {
	a.briefMu.Lock()
	defer a.briefMu.Unlock()
	return a.destinations
}

// listOutlets returns the destinations that get this node's alerts. The caller has the lock.
func (a *Alerts) listOutlets() []*destination {
	if len(a.destinations) == 0 && a.relay != nil {
		return []*destination{a.relay}
	}
	return a.destinations
}

// sendDueAlerts sends the alerts about events that are due.
func (a *Alerts) sendDueAlerts(ctx context.Context, id Identity, cluster Cluster) {
	now := time.Now() // Fetching the status may take a second. An event in that time waits for the next status.
	status := newLook(cluster.Status(ctx))
	var mustAsk bool
	a.withLock(func() { mustAsk = a.queue.needsOthersAlerts(now) })
	if mustAsk {
		for _, answer := range askMembers(ctx, cluster, status.Diagnosis) {
			for _, told := range setBeginnings(answer.ToldOtherwise, time.Now()) {
				status.toldByOthers[told.Address] = told
			}
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.readInbox()
	for _, alert := range a.queue.takeDueAlerts(now, status) {
		if alert.over && isAboutClients(alert.event.Kind) {
			whole := a.outage.history.findOutage(alert.addresses[0], alert.since, alert.until)
			for _, addr := range alert.addresses[1:] {
				span := a.outage.history.findOutage(addr, alert.since, alert.until)
				whole.began, whole.ended = earlier(whole.began, span.began), later(whole.ended, span.ended)
			}
			alert.outageSince, alert.until = whole.began, whole.ended
			if len(alert.problems) == 0 {
				a.saidServedAt = time.Now()
			}
		}
		a.enqueueAlert(id, alert)
	}
}

// enqueueAlert passes an alert to each destination that wants it. The caller has the lock, so that no Answer takes
// the alert for one that has arrived.
func (a *Alerts) enqueueAlert(id Identity, due alert) {
	m := id.newMessage(due)
	a.log.Debug("alert", "kind", m.Kind, "over", m.Over, "title", m.Title, "reason", m.Reason)
	for _, d := range a.listOutlets() {
		d.enqueueMessage(m)
	}
}

// replaceDestinations stops the destinations that are not in next, and starts the new destinations.
func (a *Alerts) replaceDestinations(ctx context.Context, next []*destination) {
	var added []*destination
	removed := slices.Clone(a.destinations)
	for i, d := range next {
		isSame := func(old *destination) bool { return old.isSameAs(d.urlTarget) }
		if k := slices.IndexFunc(removed, isSame); k >= 0 {
			next[i] = removed[k]
			a.withLock(func() { next[i].least = d.least })
			removed = slices.Delete(removed, k, k+1)
		} else {
			for _, old := range a.destinations {
				d.joinAccount(old.urlTarget)
			}
			added = append(added, d)
		}
	}
	isFirst := len(a.destinations) == 0 && len(next) > 0
	if isFirst { // What has waited for another member no longer needs one.
		removed = append(removed, a.relay)
	}
	for _, old := range removed {
		old.stop() // That may take a moment, so it comes before the lock.
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, old := range removed {
		receivers := slices.DeleteFunc(slices.Clone(added), func(d *destination) bool { return !d.inherits(old, removed) })
		for _, m := range old.waiting {
			if len(receivers) == 0 {
				old.log.Warn("its target was removed: an alert was not sent", "title", m.Title)
			}
			for _, d := range receivers {
				if !slices.ContainsFunc(d.waiting, m.isSame) { // It may have waited for several of the removed.
					d.enqueueMessage(m)
				}
			}
		}
	}
	for _, d := range added {
		d.start(ctx, &a.recent)
	}
	if isFirst {
		a.queue.forgetMissedOutages() // Only a problem that lasts matters to the first destination.
		a.relay = newDestination(a.relay.urlTarget, a.log)
		a.relay.start(ctx, &a.recent)
	}
	a.briefMu.Lock()
	defer a.briefMu.Unlock()
	a.destinations = next
}

// inherits reports whether the new destination d gets the alerts that wait for old, which is one of the removed destinations. If the
// URL of a recipient was only edited, the recipient gets only its own queue: it has already received what waits for the others.
func (d *destination) inherits(old *destination, removed []*destination) bool {
	hasSameRecipient := func(other *destination) bool { return d.recipient != "" && other.recipient == d.recipient }
	return hasSameRecipient(old) || !slices.ContainsFunc(removed, hasSameRecipient)
}
