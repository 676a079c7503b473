package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// address is what a leader knows about one floating IP.
type address struct {
	target string // ID of the member at which it belongs
	sighting
	// late is the last order that was given up; the cloud may carry it out until lateUntil.
	late      fsm.Order
	lateUntil time.Time

	memory *assigner.Memory // what the last claim has left for the next one; nil before memoryOf has read the log
	run    *run             // under way
	due    time.Time        // the next run, unless the address is to be moved at once
	checks int              // how many of checksAfterMove were planned
	doubt  doubt
	// bridgedSince is since when it stays because the bridge serves its clients; zero if it does not.
	bridgedSince time.Time
	external     externalChanges

	failures     int
	failingSince time.Time
	lastError    string
	missing      bool // the cloud does not know it
}

// sighting is what the cloud last said about an address. A new target ends member.
type sighting struct {
	instance string    // where the address is
	member   string    // ID of the member that it has reached; "" if it was found elsewhere
	at       time.Time // when a check has shown that; zero if the provider cannot tell the holder
	known    bool      // the cloud has answered in this term
}

// confirmed reports whether the address is where it belongs.
func (a *address) confirmed() bool { return a.target != "" && a.member == a.target }

// open returns the order for the address that the cloud may have carried out without an answer. One that was given up
// counts while the address stays at its holder.
func (a *address) open(p fsm.Placement, state fsm.State, now time.Time) fsm.Order {
	o, open := state.OpenOrder(p.IP)
	if !open && a.lateUntil.After(now) && p.Member == state.Claims[p.IP].Holder {
		return a.late
	}
	return o
}

// lateFor is how long the cloud may take to carry out a request that it has not answered.
const lateFor = 45 * time.Second

// run is one use of the Claimer for an address.
type run struct {
	to     string // the member that is to get it; "" for a mere check
	cancel context.CancelFunc
}

// mayWrite reports whether this node may carry out p: the holder is known, no other member can do it better, and the
// cluster has its ID, because before that it may yet begin with a pause.
func (l *loop) mayWrite(p fsm.Placement, state fsm.State, leaders []fsm.Candidate) bool {
	self := l.cfg.Member.ID
	holder, _ := state.HolderOf(p.IP)
	known := state.ClusterID != "" && (holder != "" || l.lead.addresses[p.IP].known)
	able := l.reachesCloud() || len(leaders) > 0 && leaders[0].Member.ID == self
	return l.cfg.Claimer != nil && !p.Leave && known && able && (!l.cfg.Local || p.Member == self)
}

// pursue moves an address to where it belongs or, if this node may not write, checks where it is. It returns when the
// next run is due; zero while one is under way.
func (l *loop) pursue(p fsm.Placement, state fsm.State, mayWrite bool, now time.Time) time.Time {
	a, o := l.lead.addresses[p.IP], state.Orders[p.IP]
	holder, moving := state.HolderOf(p.IP)
	if why := p.Reason.Code; why == fsm.ReasonBridged {
		a.bridgedSince = fsm.Earliest(a.bridgedSince, now)
	} else if why == fsm.ReasonHolding || why == fsm.ReasonMoving {
		a.bridgedSince = time.Time{}
	}
	if a.target != p.Member {
		a.target, a.member, a.failures, a.due = p.Member, "", 0, now // it may have left that member meanwhile
	}
	to, due := "", a.due
	if mayWrite && fsm.NextStep(p.Member, a.open(p, state, now).To, false, "") == fsm.StepMove {
		to = p.Member
		if !a.confirmed() && a.failures == 0 {
			due = now
		}
	}
	switch {
	case l.cfg.Claimer == nil:
	case a.run != nil && a.run.to != to:
		a.run.cancel() // the step after its end starts the next run
	case a.run != nil:
	case l.lead.handingOver: // the other member must have the last entry
	case len(l.lead.unlogged) > 0: // p was decided without that
	case moving && holder != p.Member && !p.Leave && o.Accepted.IsZero(): // a transfer whose target is no longer eligible
		l.giveUp(a, o)
	case a.doubt.next(due).After(now):
		return a.doubt.next(due)
	case to == "":
		l.check(p, state, now)
	default:
		l.claim(p, state, now)
	}
	return time.Time{}
}

// claim makes sure that the address is at p.Member, and moves it there if it is not.
func (l *loop) claim(p fsm.Placement, state fsm.State, now time.Time) {
	a := l.lead.addresses[p.IP]
	o, record := l.orderFor(p, state, now), holding(state, p.IP)
	r := assigner.Request{
		IP: p.IP, Epoch: l.lead.term, Instance: state.Members[p.Member].Instance, Suspect: a.doubt.due(now), Before: l.memoryOf(p.IP, state),
	}
	if p.Member == l.cfg.Member.ID {
		r.Instance, r.Recorded = l.cfg.Member.Instance, l.recordedHere(p.IP, state, now)
	}
	if open := state.Orders[p.IP]; open.To == p.Member && open.Term < l.lead.term && open.Accepted.IsZero() {
		r.Unanswered = l.lead.readyAt
	}
	if record.Holder != p.Member && a.failures == 0 {
		r.RecordedHolder = record.Instance // the Claimer sends the order without a check
		l.lead.orderedAt = now
	} else {
		l.proveAgain()
	}
	l.start(a, p.Member, func(ctx context.Context, t *leaderState) func() {
		fence, released := l.fence(t, &o)
		r.Fence = fence
		out, err := l.cfg.Claimer.Ensure(ctx, r)
		released()
		return func() {
			a.memory = &out.After
			if err != nil {
				l.failed(a, o, out, err)
				return
			}
			l.arrived(a, o, out)
		}
	})
}

// start begins a run with work in a goroutine. The function that work returns runs on the loop, if the term lasts.
func (l *loop) start(a *address, to string, work func(ctx context.Context, t *leaderState) func()) {
	t := l.lead
	ctx, cancel := context.WithCancel(t.ctx)
	a.run = &run{to, cancel}
	l.wg.Go(func() {
		then := work(ctx, t)
		cancel()
		l.post(func(l *loop) {
			if a.run = nil; l.lead == t {
				then()
				return
			}
			// It may have claimed an address after endTerm released them.
			l.wg.Go(func() { l.release(t.term) })
		})
	})
}

// arrived notes that the address is where it belongs, and what the log lacks about that.
func (l *loop) arrived(a *address, o fsm.Order, out assigner.Outcome) {
	now, state := time.Now(), l.replica.State()
	s := sighting{instance: out.Instance, member: o.To, at: out.Confirmed, known: true}
	out.Confirmed = fsm.Earliest(out.Confirmed, now) // zero if the provider cannot tell
	record, open := state.Claims[o.IP], state.Orders[o.IP]
	accepted := open.To == o.To && !open.Accepted.IsZero() // perhaps by an earlier leader
	if accepted && out.Accepted.IsZero() {
		o = open.ByOurClock()
	}
	o.Accepted = fsm.Earliest(out.Accepted, o.Accepted, out.Confirmed)
	moved := out.Moved || accepted || record.Holder != "" && record.Holder != o.To
	if out.Moved {
		l.writeFailures = 0
	}
	if logged := open.To == o.To && state.HasLoggedMove(open); moved && !logged {
		// Before the claim, so that a member that becomes MASTER knows why.
		tr := o.Moved(l.replica.NameOf(o.To), out.Confirmed)
		l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Transition: &tr})
	}
	if moved || record.Holder != o.To || record.Instance != out.Instance || open.To == o.To {
		l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Claim: &fsm.Holding{
			IP: o.IP, Holder: o.To, Instance: out.Instance, Term: l.lead.term, Since: now, Silent: o.Silent && moved,
		}})
	}
	if !a.confirmed() || moved {
		a.checks, a.doubt = 0, doubt{} // hints lag behind a move
		l.logEvent("the address is at", "ip", o.IP, "member", l.replica.NameOf(o.To), "instance", out.Instance,
			"moved", moved, "verified", !out.Unverified, "term", l.lead.term)
	}
	a.sighting = s
	a.due = a.nextCheck(l.cfg.VerifyInterval) //lab:next-look
	a.succeeded()
}

// failed plans the next run after one that has failed.
func (l *loop) failed(a *address, o fsm.Order, out assigner.Outcome, err error) {
	now := time.Now()
	if errors.Is(err, context.Canceled) { // by pursue, which may have set another target already
		if a.target == o.To {
			a.due = now.Add(retryPause(0, 0, err))
		}
		return
	}
	if a.failures == 0 {
		a.failingSince = now
	}
	if out.Away {
		l.foundElsewhere(a, o.IP, out.From, now)
	}
	if ownFault(err) && l.self.fault(causeClaim) == "" { // of this node or of the target: a self-test tells
		l.selfTest.refusals[fsm.Refusal{IP: o.IP, Member: o.To}] = err
		l.selfTest.due = now
	}
	pause := retryPause(a.failures, now.Sub(a.failingSince), err)
	a.failures++
	a.due = now.Add(pause)
	if o.Code == fsm.MoveDrift && a.external.leaveUntil.After(a.due) {
		a.due = a.external.leaveUntil
	}
	if !a.doubt.recheck.IsZero() && a.doubt.recheck.Before(a.due) {
		a.doubt.recheck = a.due
	}
	was := a.lastError
	a.missing = errors.Is(err, assigner.ErrNoAddress)
	if a.lastError = oneline.Of(err.Error()); was == "" || oneline.WithoutNumbers(a.lastError) != oneline.WithoutNumbers(was) {
		l.log.Warn("cannot confirm the address", "ip", o.IP, "error", err, "own_fault", ownFault(err), "retry_in", pause)
	}
}

// succeeded resets what failed has counted.
func (a *address) succeeded() {
	a.failures, a.failingSince, a.lastError, a.missing = 0, time.Time{}, "", false
}

// retryPause returns how long to wait after a failed run: 0.25, 0.5, 1, 2 s, then 2 s for a minute, then up to 15 s,
// with jitter, but never less than the cloud has asked for.
func retryPause(failures int, failing time.Duration, err error) time.Duration {
	pause := 250 * time.Millisecond << min(failures, 3)
	if failing > time.Minute {
		pause = min(2*time.Second+(failing-time.Minute)/8, 15*time.Second)
	}
	if failures > 3 {
		pause = time.Duration(float64(pause) * (0.9 + 0.2*rand.Float64()))
	}
	var asked *assigner.Error
	if errors.As(err, &asked) {
		pause = max(pause, asked.RetryAfter)
	}
	return pause
}

// ownFault reports whether err is the fault of this node or of the order's target, not of the cloud.
func ownFault(err error) bool { return assigner.ClassOf(err) == assigner.Own }

// check asks the cloud who has the address, and writes nothing.
func (l *loop) check(p fsm.Placement, state fsm.State, now time.Time) {
	a, o := l.lead.addresses[p.IP], l.orderFor(p, state, now)
	open, last := a.open(p, state, now), l.memoryOf(p.IP, state).Move
	a.doubt.due(now)
	l.proveAgain()
	l.start(a, "", func(ctx context.Context, _ *leaderState) func() {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		h, err := l.cfg.Claimer.Holder(ctx, p.IP)
		return func() {
			switch {
			case a.target != p.Member: // it has changed during the request: pursue asks again
			case err != nil:
				l.failed(a, o, assigner.Outcome{}, err)
			default:
				l.checked(a, o, open, h, last)
			}
		}
	})
}

// checked acts on the cloud's answer h. o is the order that would bring the address to where it belongs, open is
// another one that the cloud has not answered, and last is the last one that it has accepted.
func (l *loop) checked(a *address, o, open fsm.Order, h assigner.Holding, last assigner.Move) {
	now, outdated := time.Now(), !h.Unknown && last.Outdated(h.Instance)
	if outdated {
		h.Instance = last.To
	}
	at := l.replica.State().MemberWith(h.Instance).ID
	step := fsm.NextStep(o.To, open.To, true, at)
	if step == fsm.StepGiveUp {
		step = fsm.NextStep(o.To, "", true, at)
		l.giveUp(a, open)
	}
	out := assigner.Outcome{Instance: h.Instance, Confirmed: now}
	switch {
	case step == fsm.StepAdopt:
		a.lateUntil = time.Time{}
		l.arrived(a, open.ByOurClock(), out)
	case h.Unknown: // so the log counts
		a.sighting = sighting{instance: l.replica.State().Claims[o.IP].Instance, known: true}
		a.lateUntil, a.due = time.Time{}, a.nextCheck(l.cfg.VerifyInterval)
	case step == fsm.StepRest && outdated:
		a.due = now.Add(outdatedPause)
		a.succeeded()
	case step == fsm.StepRest:
		l.arrived(a, o, out)
	default:
		l.foundElsewhere(a, o.IP, h.Instance, now)
		a.lateUntil, a.due = time.Time{}, a.nextCheck(l.cfg.VerifyInterval)
		a.succeeded()
	}
}

// giveUp deletes the order o from the log: the cloud has not carried it out, and the address belongs elsewhere by now.
func (l *loop) giveUp(a *address, o fsm.Order) {
	if o.Refused { // it was given up before
		return
	}
	o.Refused = true
	a.late, a.lateUntil = o, time.Now().Add(lateFor)
	l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Release: &fsm.Ticket{Order: &o}})
}

// checksAfterMove are the pauses before the checks that follow a move: a write of a former leader may still be on its
// way, or in the cloud's queue.
var checksAfterMove = []time.Duration{2 * time.Second, 3 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second}

// nextCheck returns when to check the address again.
func (a *address) nextCheck(interval time.Duration) time.Time {
	interval = time.Duration(float64(interval) * (0.8 + 0.4*rand.Float64()))
	if a.confirmed() && a.checks < len(checksAfterMove) {
		interval = min(interval, checksAfterMove[a.checks])
		a.checks++
	}
	return time.Now().Add(interval)
}
