package proxies

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// A balancer reports on the backends of the demand, and on a limited number of other backends.
const (
	maxFailing    = 32 // backends whose requests fail, because they may have to enter the demand
	maxBusy       = 16 // the busiest backends, for the same reason
	maxUnusedDown = 16 // backends that have no working server, and no clients
)

// partitionByUse separates the backends that are read each time from the others. A backend is read each time if it is in
// the demand, or if clients use it on this balancer.
func (h *History) partitionByUse(demand fsm.Demand, now time.Time) (used, others []*backendHistory) {
	chosen := map[*backendHistory]bool{}
	for _, u := range demand.Backends {
		chosen[h.byName[u.Name]] = true
	}
	choose := func(limit int, wanted func(*backendHistory) bool) {
		var found []*backendHistory
		for _, b := range h.backends {
			if !chosen[b] && wanted(b) {
				found = append(found, b)
			}
		}
		slices.SortStableFunc(found, func(a, b *backendHistory) int { return int(b.size) - int(a.size) })
		for _, b := range found[:min(len(found), limit)] {
			chosen[b] = true
		}
	}
	choose(maxFailing, func(b *backendHistory) bool { return b.failures.count+b.stall.errors.count > 0 || b.hasErrors() })
	choose(maxUnusedDown, h.starving.mayBeExplainedBy)
	choose(maxBusy, func(b *backendHistory) bool { return isWithin(fsm.UsedFor, b.usedAt, now) })
	for _, b := range h.backends {
		if chosen[b] {
			used = append(used, b)
		} else {
			others = append(others, b)
		}
	}
	return used, others
}

// Service returns the facts about the backends. The caller adds the facts about the ports, the process and the monitor URL.
func (h *History) Service(demand fsm.Demand, now time.Time) fsm.Service {
	var s fsm.Service
	for _, b := range h.backends {
		if b.servesClients() {
			s.BackendCount++
		}
	}
	s.Empty = h.pid != 0 && s.BackendCount == 0
	used, others := h.partitionByUse(demand, now)
	for _, b := range used {
		facts := b.collectFacts(now)
		if h.starving.isExplainedBy(b) {
			facts.Used, facts.Missed, facts.Size = true, true, max(facts.Size, h.starving.answers.answers)
		}
		if !b.isCurrent(h.pid) || b.readAt.Before(h.detailsAt) {
			facts.State = fsm.BackendUnknown
		}
		s.Backends = append(s.Backends, facts)
	}
	for _, b := range others {
		if len(s.Backends) < len(used)+maxUnusedDown && b.isCurrent(h.pid) && b.servesClients() && b.computeState() != fsm.BackendWorks {
			s.Backends = append(s.Backends, h.factsOfUnused(b, now))
		}
	}
	for _, u := range demand.Backends {
		if h.pid != 0 && h.byName[u.Name] == nil {
			s.Backends = append(s.Backends, fsm.Backend{Name: u.Name, State: fsm.BackendAbsent})
		}
	}
	h.starving.addFacts(&s, now)
	return s
}

// factsOfUnused returns the facts about a backend whose servers are read only occasionally. The overview shows whether the
// backend is still down.
func (h *History) factsOfUnused(b *backendHistory, now time.Time) fsm.Backend {
	facts := b.collectFacts(now)
	if facts.State == fsm.BackendUnknown && b.readAt.Before(h.detailsAt) && b.isLongDown() {
		facts.State = fsm.BackendBroken
	}
	return facts
}

// isLongDown reports whether the backend's own line shows that it has been down for fsm.BrokenAfter.
func (b *backendHistory) isLongDown() bool {
	return b.line.down && time.Duration(b.line.unchanged)*time.Second > fsm.BrokenAfter
}

// Missing returns the names of the backends that have been without a working regular server for some seconds, in order. A
// backend without servers is there to refuse clients, and is not among them.
func (h *History) Missing() []string {
	var names []string
	for _, b := range h.backends {
		if !b.servesClients() {
			continue
		}
		outageCounts := b.isCurrent(h.pid) || b.pid != h.pid
		if b.isLongDown() || (b.hasLongOutage() && outageCounts) {
			names = append(names, b.line.name)
		}
	}
	slices.Sort(names)
	return names
}
