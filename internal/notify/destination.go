package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

const (
	// sendTimeout bounds one call of a webhook, and the connection to a mail server.
	sendTimeout = 10 * time.Second
	// maxAlerts is how many alerts may wait for one destination that does not answer.
	maxAlerts = 32
	// refusalDelay is the time from a permanent refusal to the next attempt. fail2ban bans a machine after a few
	// refusals, and no recipient would get mail then.
	refusalDelay = 5 * time.Minute
)

// retryDelays are the delays after each failure in a row. The last delay repeats: an outage may take hours, and its
// alerts must still arrive.
var retryDelays = []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute, 5 * time.Minute}

// target sends messages by one protocol.
type target interface {
	// sendMessage makes one attempt, which has a timeout, and returns the server's answer. Neither the answer nor the error holds a secret.
	sendMessage(ctx context.Context, m message) (answer string, err error)
	// displayName returns the scheme and the host, without secrets, for the log.
	displayName() string
}

// destination is a target with its own queue, so that a target that does not answer does not delay the others.
type destination struct {
	urlTarget
	log    hclog.Logger
	recent *recentFacts // shared by all destinations

	wake    chan struct{} // signals that waiting or refusedUntil has changed; has room for one value
	mu      sync.Mutex
	waiting []message // messages of the same kind, code and subject keep their order
	// refusedUntil is when the wait after a permanent refusal ends. Only a test is sent earlier.
	refusedUntil time.Time

	cancel  context.CancelFunc
	running sync.WaitGroup

	failure atomic.Pointer[error] // why the last attempt failed; nil if it did not
}

// start starts the goroutine that sends the queued messages, until ctx ends or stop is called.
func (d *destination) start(ctx context.Context, recent *recentFacts) {
	d.recent = recent
	ctx, d.cancel = context.WithCancel(ctx)
	d.running.Go(func() { d.sendQueued(ctx) })
}

// stop ends the goroutine, and returns the messages that were not sent.
func (d *destination) stop() []message {
	d.cancel()
	d.running.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.waiting)
}

// wants reports whether m is severe enough for d. The caller has the lock of the Alerts.
func (d *destination) wants(m message) bool { return m.isForAll || !m.Severity.IsBelow(d.least) }

// enqueueMessage queues m, if d wants it. It never blocks: if too many messages wait, it drops the oldest of the least
// severe ones. The caller has the lock of the Alerts.
func (d *destination) enqueueMessage(m message) {
	if !d.wants(m) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting = append(d.waiting, m)
	if len(d.waiting) > maxAlerts {
		rank := func(each message) int { return slices.Index(view.Severities, each.Severity) }
		dropped := slices.MinFunc(d.waiting, func(a, b message) int {
			return cmp.Or(rank(a)-rank(b), a.At.Compare(b.At))
		})
		d.log.Error("too many alerts are waiting: the oldest is dropped", "title", dropped.Title)
		d.waiting = slices.DeleteFunc(d.waiting, dropped.isSame)
	}
	wakeup.Send(d.wake)
}

// peekMessage returns the next message to send, and leaves it in the queue. ok is false if the queue is empty.
func (d *destination) peekMessage() (m message, ok bool) {
	return d.findWaiting(func(message) bool { return true })
}

// removeMessage removes m from the queue.
func (d *destination) removeMessage(m message) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.waiting, m.isSame); i >= 0 { // enqueueMessage may have dropped m.
		d.waiting = slices.Delete(d.waiting, i, i+1)
	}
}

// postponeMessage moves m, and all messages that must keep their order with it, to the end of the queue. The target may
// refuse only m, which must not hold up the other messages.
func (d *destination) postponeMessage(m message) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var others, related []message
	for _, w := range d.waiting {
		isSameSubject := w.Subject == m.Subject || len(w.Addresses)+len(m.Addresses) > 2 || m.Code == codeOutage
		isRole := m.Kind == string(fsm.EventRole) // All those are about one state.
		if w.Kind == m.Kind && (isRole || (w.Code == m.Code && isSameSubject)) {
			related = append(related, w)
		} else {
			others = append(others, w)
		}
	}
	d.waiting = slices.Concat(others, related)
}

// sendQueued sends the queued messages until ctx ends. A message stays in the queue until the target has accepted it.
func (d *destination) sendQueued(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		m, ok := d.peekMessage()
		reopens := d.watchRefusal()
		if !ok || reopens != nil {
			select {
			case <-d.wake:
			case <-reopens:
			case <-ctx.Done():
			}
			continue
		}
		_, err := d.sendOnce(ctx, d.markIfLate(m, time.Now()))
		failures++
		switch {
		case err == nil:
			d.log.Info("alert sent", "title", m.Title, "attempt", failures)
			d.removeMessage(m)
			failures = 0
		case ctx.Err() == nil:
			d.log.Warn("cannot send an alert", "title", m.Title, "attempt", failures, "error", err)
			if isPermanentRefusal(err) { // The refusal is not about m, and has a delay of its own.
				failures = 0
				continue
			}
			d.postponeMessage(m)
			failures = d.waitBeforeRetry(ctx, failures)
		}
	}
}

// recordRefusal starts the wait after a permanent refusal, if result is one. If a test succeeds during that wait, the
// messages that wait are sent at once.
func (d *destination) recordRefusal(result error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch refusal, isRefused := errors.AsType[permanentRefusalError](result); {
	case isRefused:
		d.refusedUntil = refusal.retryAt()
	case result == nil && time.Now().Before(d.refusedUntil):
		d.refusedUntil = time.Time{}
		wakeup.Send(d.wake)
	}
}

// watchRefusal returns a channel that fires when the wait after a permanent refusal ends, or nil if there is none.
func (d *destination) watchRefusal() <-chan time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if rest := time.Until(d.refusedUntil); rest > 0 {
		return time.After(rest)
	}
	return nil
}

// waitBeforeRetry waits for the delay that follows this number of failures in a row, and returns the number to count on
// from. A new message cuts the wait short, though not below the first delay, and sets the number back to 1.
func (d *destination) waitBeforeRetry(ctx context.Context, failures int) int {
	end := time.After(retryDelays[min(failures, len(retryDelays))-1])
	_ = clock.Sleep(ctx, retryDelays[0]) // Even a new message waits this long.
	select {
	case <-d.wake:
		return 1
	default:
	}
	select {
	case <-d.wake:
		return 1
	case <-end:
	case <-ctx.Done():
	}
	return failures
}
