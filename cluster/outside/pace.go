package outside

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// This file chooses the probes of other balancers. At rest they are rare, because firewalls ban sources that connect often. They
// get frequent only to confirm a loss.

// restInterval is the time between two probes of a balancer at rest. Its targets take turns.
const restInterval = 10 * time.Second

// chooseMemberProbes returns the probes of other balancers that are to be sent now.
func (w *Watcher) chooseMemberProbes(now time.Time) (due []target) {
	failing := slices.DeleteFunc(slices.Clone(w.targets), func(t target) bool { return t.port == 0 || !t.isConfirming() })
	for _, p := range w.peers {
		due = append(due, w.chooseProbesOf(p, failing, now)...)
	}
	return due
}

// chooseProbesOf returns the probes of p that are to be sent now. failing are the targets, at any balancer, whose loss is being
// confirmed.
func (w *Watcher) chooseProbesOf(p *peer, failing []target, now time.Time) (due []target) {
	spent := w.budget.countSpent(p.id, now)
	var others []target
	// The families take turns, so that both are soon tried after a start.
	for _, t := range network.AlternateFamilies(p.targets, func(t target) bool { return t.ip.Is4() }) {
		switch {
		case !t.isConfirming():
			others = append(others, t)
		case t.history.isDue(quickInterval, now) && (!t.history.silent || t.history.isDue(roundInterval, now)):
			due = append(due, t)
			spent += boolToInt(t.history.failures == 1) // After a single loss, an answer is likely.
		}
	}
	slices.SortStableFunc(others, func(a, b target) int {
		return cmp.Or(p.findLimit(b, failing, now)-p.findLimit(a, failing, now), a.compareTurn(b, failing))
	})
	for _, t := range others {
		limit := p.findLimit(t, failing, now)
		isInTurn := len(due) == 0 && now.Sub(p.sentAt) >= restInterval-intervalTolerance
		if spent < limit && (limit > restLimit || t.history.unchecked || isInTurn) {
			due = append(due, t)
			spent++
		} else if t.history.unchecked && t.mayWork() && p.answers >= presumedAfter {
			t.history.presumeAnswered()
		}
	}
	return due
}

// findLimit returns below how many recent SYNs the balancer p may get a probe of t; 0 if it is to get none.
func (p *peer) findLimit(t target, failing []target, now time.Time) int {
	h := t.history
	mayShareLoss := t.mayWork() && slices.ContainsFunc(failing, func(f target) bool { return p.mayShareLoss(t, f) })
	switch {
	case mayShareLoss && p.failsAtSeveralPorts(failing):
		return maxTargets // No answer is to be expected.
	case mayShareLoss, h.isWanted(now):
		return urgentLimit
	case t.settling && !t.proven: // An answer may come from the former holder.
		return 0
	case h.unchecked && !t.holds: // A standby raises no suspicion, so it needs less room.
		return usefulLimit
	case !h.unchecked && !t.mayWork() && !h.isDue(neverAnsweredInterval, now):
		return 0
	}
	return restLimit
}

// mayShareLoss reports whether the target t of p is to be probed because f has begun to fail. That holds for the same port of the
// same balancer, for its other ports until one answers, and for one target of each other balancer, which shows whose fault it is.
func (p *peer) mayShareLoss(t, f target) bool {
	if t.ip.Is4() != f.ip.Is4() || !t.history.sentAt.Before(f.history.failingSince) || t.history.silent {
		return false
	}
	if f.process.member == p.id {
		return t.port == f.port || !p.answeredAt.After(f.history.failingSince)
	}
	return t.destination == p.findTarget(f.ip, f.port).destination
}

// failsAtSeveralPorts reports whether p has answered nothing since its probes began to fail at two ports.
func (p *peer) failsAtSeveralPorts(failing []target) bool {
	var port uint16
	for _, f := range failing {
		if f.process.member != p.id || p.answeredAt.After(f.history.failingSince) {
			continue
		}
		if port != 0 && f.port != port {
			return true
		}
		port = f.port
	}
	return false
}

// compareTurn orders targets that are equally urgent. A lost Proof comes first, then one that is unchecked, then a port at which
// nothing is failing yet, and then the target that has waited longest.
func (t target) compareTurn(other target, failing []target) int {
	isAtNewPort := func(t target) int {
		return boolToInt(!slices.ContainsFunc(failing, func(f target) bool { return f.port == t.port }))
	}
	isUncheckedLoss := func(t target) int { return boolToInt(t.lost && t.history.unchecked) }
	return cmp.Or(
		isUncheckedLoss(other)-isUncheckedLoss(t),
		boolToInt(other.history.unchecked)-boolToInt(t.history.unchecked),
		isAtNewPort(other)-isAtNewPort(t),
		t.history.sentAt.Compare(other.history.sentAt),
	)
}

// mayWork reports whether this probe, or the same probe of another member, has worked. Otherwise its silence means nothing.
func (t target) mayWork() bool { return t.proven || t.history.everAnswered }

// isConfirming reports whether the probe has begun to fail, and is repeated for that reason. It also is while packets may still be
// following a move.
func (t target) isConfirming() bool {
	h := t.history
	followsMove := t.settling && t.kind == fsm.ProbeFloatingIP
	return t.mayWork() && h.failures > 0 && (h.failures < confirmedAfter || followsMove)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
