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

// sendDueProbes sends the probes that are due, and waits for their outcomes.
func (w *Watcher) sendDueProbes(ctx context.Context, now time.Time) {
	w.updateTargets(now)
	alarm := w.isAlarmed()
	var toMembers, toAPI []target
	for _, t := range w.targets {
		h := w.histories[t.destination]
		if now.Sub(h.sentAt) < h.chooseInterval(t, alarm)-intervalTolerance && !w.needsFreshResult(t) {
			continue
		}
		h.sentAt = now
		if t.port == 0 {
			toAPI = append(toAPI, t)
		} else {
			toMembers = append(toMembers, t)
		}
	}
	if len(toMembers)+len(toAPI) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, t := range toAPI {
		wg.Go(func() { w.probeAPI(ctx, t) })
	}
	w.probeMembers(ctx, toMembers)
	wg.Wait()
}

// updateTargets finds the present targets, and gives each of them a history.
func (w *Watcher) updateTargets(now time.Time) {
	before := w.targets
	w.targets = w.findTargets(now)
	for _, t := range w.targets {
		h := w.histories[t.destination]
		if h == nil {
			h = &probeHistory{}
			w.histories[t.destination] = h
		}
		isNew := !slices.ContainsFunc(before, func(old target) bool { return old.destination == t.destination })
		// If the member now says that it does not listen there, the last refusals were answers.
		if isNew || h.process != t.process || t.closed && h.refused {
			h.resetResults(t.process)
		}
	}
	// A history outlives its target for a while, so that a probe that has never worked stays rare.
	maps.DeleteFunc(w.histories, func(d destination, h *probeHistory) bool {
		return now.Sub(h.sentAt) > time.Hour && !slices.ContainsFunc(w.targets, func(t target) bool { return t.destination == d })
	})
}

// isAlarmed reports whether a proven probe of a holder has begun to fail. The standbys may have the same fault, so they are
// then probed more often.
func (w *Watcher) isAlarmed() bool {
	return w.hasProof(func(p fsm.Proof) bool { return p.Lost }) || slices.ContainsFunc(w.targets, func(t target) bool {
		return t.holds && t.proven && w.histories[t.destination].isUndecided()
	})
}

// needsFreshResult reports whether the last probe of t was sent before a watch for new clients began.
func (w *Watcher) needsFreshResult(t target) bool {
	h := w.histories[t.destination]
	if !h.everAnswered && !t.proven {
		return false
	}
	for _, watch := range w.clientWatches {
		if h.sentAt.Before(watch.startedAt) {
			return true
		}
	}
	return false
}

// areResultsFresh reports whether all results that matter were found after every watch for new clients began.
func (w *Watcher) areResultsFresh() bool {
	return !slices.ContainsFunc(w.targets, func(t target) bool {
		h := w.histories[t.destination]
		return w.needsFreshResult(t) || t.proven && t.port != 0 && h.isUndecided()
	})
}

// probeMembers probes the targets, which are ports of other members, all at once, and records the outcomes.
func (w *Watcher) probeMembers(ctx context.Context, targets []target) {
	addresses := make([]netip.AddrPort, len(targets))
	for i, t := range targets {
		addresses[i] = netip.AddrPortFrom(t.ip, t.port)
	}
	for i, err := range w.network.HalfOpen(ctx, addresses) {
		result := lost
		switch refusal := errors.Is(err, syscall.ECONNREFUSED); {
		case err == nil, refusal && targets[i].closed:
			result = answered
		case refusal:
			result = refused
		}
		w.histories[targets[i].destination].recordOutcome(result)
	}
}

// probeAPI connects to the API and records the outcome. After a failure, the next probe uses the API's next address.
func (w *Watcher) probeAPI(ctx context.Context, t target) {
	h, api := w.histories[t.destination], w.apiAddressesFor(t.ip)
	if len(api) > 0 && w.network.Connect(ctx, t.source, api[h.failures%len(api)]) == nil {
		h.recordOutcome(answered)
	} else {
		h.recordOutcome(lost)
	}
}

// addProbeResults adds the results to facts. It returns whether a probe should be repeated at once.
func (w *Watcher) addProbeResults(facts *fsm.Outside) (hurry bool) {
	for _, t := range w.targets {
		h := w.histories[t.destination]
		hurry = hurry || h.chooseInterval(t, false) == quickInterval
		result := h.result
		switch {
		case t.kind == fsm.ProbeAPIFromPublicAddress && h.answers >= reachesAPIAfter:
			result = fsm.ProbeAnswered
		case t.kind == fsm.ProbeAPIFromPublicAddress && h.failures < silentAfter, result == "":
			continue // There is no result yet.
		case !h.everAnswered && !t.proven:
			continue // The silence of a probe that has never worked means nothing.
		}
		facts.Probes = append(facts.Probes, fsm.Probe{Kind: t.kind, Member: t.process.member, IP: t.ip, Port: t.port, Result: result})
	}
	return hurry
}
