package outside

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// probeTimeout is how long a probe waits for its answer.
const probeTimeout = quickInterval

// Each new result is an entry in the log. So a member with more than manyTargets reports only once in steadyNewsInterval that further
// probes have become steady. No other result waits.
const (
	manyTargets        = 32
	steadyNewsInterval = 2 * time.Minute
)

// sendDueProbes sends the probes that are due, and waits for their outcomes.
func (w *Watcher) sendDueProbes(ctx context.Context, now time.Time) {
	toMembers, toAPI := w.chooseMemberProbes(now), w.chooseAPIProbes(now)
	if len(toMembers)+len(toAPI) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, t := range toAPI {
		t.history.noteSent(now)
		wg.Go(func() { w.probeAPI(ctx, t) })
	}
	w.probeMembers(ctx, toMembers, now)
	wg.Wait()
}

// updateTargets finds the present targets, and gives each of them a history. A history begins anew when another run of a daemon is
// behind the address, unless the probe has never worked.
func (w *Watcher) updateTargets(now time.Time) {
	before := w.targets
	w.targets = w.findTargets(now)
	for _, p := range w.peers {
		p.targets = p.targets[:0]
	}
	for i := range w.targets {
		t := &w.targets[i]
		t.history = &probeHistory{unchecked: true}
		j := slices.IndexFunc(before, func(old target) bool {
			failedBeforeRestart := old.process.member == t.process.member && !old.mayWork()
			return old.destination == t.destination && (old.process == t.process || failedBeforeRestart)
		})
		// If the member now says that it does not listen there, the last refusals were answers.
		if j >= 0 && (!t.closed || !before[j].history.refused) {
			t.history = before[j].history
		}
		if t.port == 0 {
			continue
		}
		p := w.findPeer(t.process, now)
		p.targets = append(p.targets, *t)
		// The first probe shows whether a move has worked. Until packets have followed, its answer may come from the former holder.
		hasSettled := j >= 0 && before[j].settling && !t.settling
		isFirst := len(p.targets) == 1 && t.kind == fsm.ProbeFloatingIP && t.proven
		if isFirst && (j < 0 || hasSettled) {
			t.history.want(now)
		}
	}
	maps.DeleteFunc(w.peers, func(_ string, p *peer) bool { return len(p.targets) == 0 })
}

// findPeer returns what is known about the balancer on which this process runs.
func (w *Watcher) findPeer(process probedProcess, now time.Time) *peer {
	p := w.peers[process.member]
	if p != nil && p.boot == process.boot {
		return p
	}
	p = &peer{id: process.member, boot: process.boot}
	w.peers[p.id] = p
	if w.cluster.HasRunBefore() && now.Sub(w.startedAt) < budgetWindow && w.budget.countSpent(p.id, now) == 0 {
		// The daemon that ran here before may have used up the budget, if other daemons were restarted just before it.
		for _, ago := range []time.Duration{2 * restInterval, restInterval, 0, 0, 0} {
			w.budget.spend(p.id, w.startedAt.Add(-ago))
		}
	}
	return p
}

// probeMembers probes ports of other members, all at once, and records the outcomes. It must leave the API's histories to probeAPI.
func (w *Watcher) probeMembers(ctx context.Context, targets []target, now time.Time) {
	addresses := make([]netip.AddrPort, len(targets))
	for i, t := range targets {
		addresses[i] = netip.AddrPortFrom(t.ip, t.port)
	}
	anyRecovered := false
	for i, err := range w.network.HalfOpen(ctx, addresses) {
		t, refusal := targets[i], errors.Is(err, syscall.ECONNREFUSED)
		p, answered := w.peers[t.process.member], err == nil || (refusal && t.closed)
		if answered || !t.mayWork() {
			w.budget.spend(p.id, now)
		}
		if answered && p.noteAnswer(t, now) {
			anyRecovered = true
		}
		if t.mayWork() || !t.history.unchecked { // Otherwise it has shown nothing about the probes that have worked.
			p.sentAt = now
		}
		t.history.noteSent(now)
		t.history.recordOutcome(answered, refusal && !answered)
	}
	declareSilent(w.targets)
	for _, t := range w.targets {
		if anyRecovered && t.port != 0 && t.history.silent { // The same repair may have ended their silence too.
			t.history.want(now)
		}
	}
}

// addProbeResults adds the results to facts. It returns whether a probe should follow at once.
func (w *Watcher) addProbeResults(facts *fsm.Outside, now time.Time) (hurry bool) {
	holdsBackSteady := len(w.targets) > manyTargets && now.Sub(w.steadyNewsAt) < steadyNewsInterval
	if !holdsBackSteady {
		w.steadyNewsAt = now
	}
	for _, t := range w.targets {
		probe := fsm.Probe{Kind: t.kind, Member: t.process.member, IP: t.ip, Port: t.port}
		if t.port == 0 {
			probe.Result = t.findAPIResult()
			hurry = hurry || t.chooseAPIInterval(false) == quickInterval
		} else {
			p := w.peers[probe.Member]
			if probe.Result = p.findResult(t, now); probe.Result == fsm.ProbeSilent {
				probe.Cleared = p.cleared
			}
			if holdsBackSteady && probe.Result == fsm.ProbeSteady && t.history.reported == fsm.ProbeAnswered {
				probe.Result = fsm.ProbeAnswered
			}
			t.history.reported = probe.Result
			hurry = hurry || (t.mayWork() && t.history.isUndecided())
		}
		hurry = hurry || t.history.isWanted(now)
		if probe.Result != "" {
			facts.Probes = append(facts.Probes, probe)
		}
	}
	return hurry
}
