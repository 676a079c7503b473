package probe

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// moveTimeout is the longest time for one move.
	moveTimeout = 3 * time.Minute
	// rateLimitDelay is the wait after an answer with status 429.
	rateLimitDelay = 5 * time.Second

	// actionUnknown is the state of an action that the API does not show: it has answered 403, 404, or twice 5xx.
	actionUnknown = "unknown"
)

// measureMove moves the address to a machine, and measures when each effect becomes visible.
func (p *Probe) measureMove(ctx context.Context, to int) error {
	if err := p.waitUnlocked(ctx); err != nil {
		return err
	}
	if err := p.api.waitUntilPostAllowed(ctx); err != nil {
		return err
	}
	m := &Move{To: to, from: p.otherMachine(to)}
	watchCtx, stop := context.WithCancel(ctx)
	defer stop()
	responses := p.service.watchResponses(watchCtx)
	holdCtx, stopHolding := context.WithCancel(ctx)
	defer stopHolding()
	outcomes := p.holdServiceConnections(holdCtx)
	var metadata atomic.Pointer[time.Time]
	if p.report.Here != 0 {
		go p.metadata.watchForChange(watchCtx, p.report.Here == to, &metadata)
	}
	err := p.assignAndFollow(ctx, m, &metadata)
	stop()
	m.addResponses(responses(), p.compareBaselines())
	if err != nil {
		return err
	}
	if changed := metadata.Load(); changed != nil {
		m.Metadata = m.elapsedUntil(*changed)
	}
	m.Held = outcomes()
	p.report.Moves = append(p.report.Moves, *m)
	return nil
}

// waitUnlocked waits until the address is unlocked. The API may still be working on a second assign.
func (p *Probe) waitUnlocked(ctx context.Context) error {
	deadline := time.Now().Add(moveTimeout)
	for {
		h := p.api.fetchAddressState(ctx)
		if h.isSuccess() && !h.locked {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is still moving: %s", p.options.IP, h)
		}
		if err := p.waitBetweenReads(ctx); err != nil {
			return err
		}
	}
}

func (p *Probe) assignAndFollow(ctx context.Context, m *Move, metadata *atomic.Pointer[time.Time]) error {
	a, err := p.api.assignAddress(ctx, m.To)
	if err != nil {
		return err
	}
	if !a.isSuccess() {
		return fmt.Errorf("the API refuses the move: %s", a.Answer)
	}
	if err := p.followMove(ctx, m, a); err != nil {
		return err
	}
	return p.waitServed(ctx, m.To, metadata)
}

// followMove reads the address and the action in turn until both show that the move is over.
func (p *Probe) followMove(ctx context.Context, m *Move, a assignment) error {
	m.begun = a.sentAt
	m.actionID = a.actionID
	m.Accept = a.Answer
	m.State = a.state
	m.Accepted = m.elapsedUntil(a.receivedAt)
	deadline := time.Now().Add(moveTimeout)
	for turn := 0; ; turn++ {
		if err := clock.Sleep(ctx, p.options.Poll); err != nil {
			return err
		}
		answer := p.pollMove(ctx, m, turn%2 == 0)
		switch answer.Status {
		case http.StatusTooManyRequests:
			_ = clock.Sleep(ctx, rateLimitDelay) // If ctx ends, the next sleep returns the error.
		case http.StatusUnauthorized:
			return fmt.Errorf("the token is no longer accepted: %s", answer)
		}
		if m.isFinished() {
			return nil
		}
		if m.State == "errored" || m.State == "error" {
			p.api.target = 0
			return fmt.Errorf("the action ended with status %s", m.State)
		}
		if err := p.assignAgain(ctx, m.To); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("not finished after %v; the action is %q, the last answer: %s", moveTimeout, m.State, cmp.Or(m.lastState, "nothing"))
		}
	}
}

// pollMove reads the address if address is set, and otherwise the action. If the action has ended or has no ID, it always
// reads the address.
func (p *Probe) pollMove(ctx context.Context, m *Move, address bool) Answer {
	if address || m.Completed != nil || m.actionID == 0 {
		h := p.api.fetchAddressState(ctx)
		if h.isSuccess() {
			m.addView(h)
		}
		return h.Answer
	}
	answer, status := p.api.fetchActionStatus(ctx, m.actionID)
	m.setAction(answer, status)
	return answer
}

// assignAgain records, once, how the API answers a second assign while the first move is under way. The second assign names
// the same machine, so it does no harm.
func (p *Probe) assignAgain(ctx context.Context, to int) error {
	if to == p.report.Home || p.report.Second != nil || len(p.report.Moves) > 0 || time.Since(p.api.lastPostAt) < minPostInterval {
		return nil
	}
	a, err := p.api.assignAddress(ctx, to)
	if err == nil {
		p.report.Second = &a.Answer
	}
	return err
}

// waitServed waits until the new holder answers and the metadata shows the move, at most as long as the options allow. If
// the new holder has no baseline yet, it stores the holder's answers as the baseline.
func (p *Probe) waitServed(ctx context.Context, to int, metadata *atomic.Pointer[time.Time]) error {
	deadline := time.Now().Add(p.options.EffectTimeout)
	for {
		sample := p.service.takeSample(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		served := false
		late := time.Now().After(deadline)
		if p.baseline[to] != nil {
			d := p.compareBaselines()
			served = d == nil || !slices.ContainsFunc(sample, func(r response) bool { return d.identifyMachine(r) != to })
		} else {
			// A machine without an HTTP answer may only be slow, so its failures become the baseline only after the
			// deadline.
			served = !slices.ContainsFunc(sample, response.hasFailed) &&
				findDifference(p.report.Home, p.baseline[p.report.Home], to, sample) != nil
			if served || late {
				p.baseline[to] = sample
			}
		}
		if late || (served && (p.report.Here == 0 || metadata.Load() != nil)) {
			return nil
		}
	}
}

// compareBaselines returns how the answers of the two machines differ. It returns nil if they do not differ, or if that is
// not known yet.
func (p *Probe) compareBaselines() *difference {
	a, b := p.options.Between[0], p.options.Between[1]
	return findDifference(a, p.baseline[a], b, p.baseline[b])
}

// elapsedUntil returns the time from the beginning of the POST to t, or nil if t is zero.
func (m *Move) elapsedUntil(t time.Time) *MS {
	if t.IsZero() {
		return nil
	}
	ms := MS(t.Sub(m.begun).Round(100*time.Microsecond).Microseconds()) / 1000
	return &ms
}

// addView records the state of the address.
func (m *Move) addView(h addressState) {
	m.lastState = h.String()
	at := m.elapsedUntil(h.receivedAt)
	name := m.describeHolder(h.holder)
	if n := len(m.Views) - 1; n >= 0 && m.Views[n].Droplet == name && m.Views[n].Locked == h.locked {
		m.Views[n].Last = *at
	} else {
		m.Views = append(m.Views, View{name, h.locked, *at, *at})
	}
	if h.holder != m.To || h.locked {
		m.Holder = nil // If an earlier answer showed the new holder, it did so too soon.
	} else if m.Holder == nil {
		m.Holder = at
	}
}

// describeHolder returns the name of a machine in a View.
func (m *Move) describeHolder(machine int) string {
	switch machine {
	case m.To:
		return "new"
	case m.from:
		return "old"
	case 0:
		return "null"
	}
	return strconv.Itoa(machine)
}

// setAction records the status of the action.
func (m *Move) setAction(answer Answer, status string) {
	switch {
	case answer.Status == http.StatusNotFound, answer.Status == http.StatusForbidden:
		// The error may be temporary or permanent (terraform-provider-digitalocean #1557), or the token may lack a scope.
		m.State = actionUnknown
	case status != "":
		m.State = status
		if hasActionEnded(status) && m.Completed == nil {
			m.Completed = m.elapsedUntil(time.Now())
		}
	case answer.Status >= http.StatusInternalServerError:
		// For IPv6, the API has been seen to answer 5xx long after the address had arrived.
		m.actionReadErrors++
		if m.actionReadErrors >= 2 {
			m.State = actionUnknown
		}
	}
}

// isFinished reports whether the address has arrived and the action, if it can be seen, has ended.
func (m *Move) isFinished() bool {
	return m.Holder != nil && (m.actionID == 0 || m.State == actionUnknown || m.Completed != nil)
}

// addResponses records how the service answered during the move. d may be nil.
func (m *Move) addResponses(responses []response, d *difference) {
	m.Requests = len(responses)
	var lastOld, firstNew time.Time // when these answers ended
	for _, r := range responses {
		if r.hasFailed() {
			// Failures also occur while neither machine has the address.
			m.Failed++
			continue
		}
		switch d.identifyMachine(r) {
		case m.from:
			if r.ended.After(lastOld) && r.ended.After(m.begun) {
				lastOld = r.ended
			}
		case m.To:
			if r.begun.After(m.begun) && (firstNew.IsZero() || r.ended.Before(firstNew)) {
				firstNew = r.ended
			}
		}
	}
	m.LastOld, m.FirstNew = m.elapsedUntil(lastOld), m.elapsedUntil(firstNew)
	if m.LastOld != nil && m.FirstNew != nil {
		m.ServiceGap = new(max(*m.FirstNew-*m.LastOld, 0))
	}
}
