package proxies

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// A balancer reports on the backends of the demand, and on some others.
const (
	maxFailing = 32 // their requests fail, so they may have to enter the demand
	maxBusy    = 16 // the busiest, for the same reason
	maxOut     = 16 // they have no working server, and no clients
)

// inUse returns the backends that are read each time: those of the demand, and others that clients use here.
func (h *History) inUse(demand fsm.Demand, now time.Time) (used, others []*backendHistory) {
	chosen := map[*backendHistory]bool{}
	for _, u := range demand.Backends {
		chosen[h.byName[u.Name]] = true
	}
	choose := func(most int, wanted func(*backendHistory) bool) {
		var found []*backendHistory
		for _, b := range h.backends {
			if !chosen[b] && wanted(b) {
				found = append(found, b)
			}
		}
		slices.SortStableFunc(found, func(a, b *backendHistory) int { return int(b.size) - int(a.size) })
		for _, b := range found[:min(len(found), most)] {
			chosen[b] = true
		}
	}
	choose(maxFailing, func(b *backendHistory) bool { return b.failures.count+b.stall.errors.count > 0 || b.hasErrors() })
	choose(maxBusy, func(b *backendHistory) bool { return within(fsm.UsedFor, b.usedAt, now) })
	for _, b := range h.backends {
		if chosen[b] {
			used = append(used, b)
		} else {
			others = append(others, b)
		}
	}
	return used, others
}

// Service returns the facts about the backends. The caller adds those about the ports, the process and the monitor URL.
func (h *History) Service(demand fsm.Demand, now time.Time) fsm.Service {
	s := fsm.Service{Stopped: h.stall.stopped, Empty: h.pid != 0 && !slices.ContainsFunc(h.backends, (*backendHistory).hasServers)}
	used, others := h.inUse(demand, now)
	for _, b := range used {
		facts := b.facts(now)
		if !b.current(h.pid) || b.readAt.Before(h.detailsAt) {
			facts.State = fsm.BackendUnknown
		}
		s.Backends = append(s.Backends, facts)
	}
	for _, b := range others {
		if len(s.Backends) < len(used)+maxOut && b.current(h.pid) && b.hasServers() && b.state() != fsm.BackendWorks {
			s.Backends = append(s.Backends, h.factsOfUnused(b, now))
		}
	}
	for _, u := range demand.Backends {
		if h.pid != 0 && h.byName[u.Name] == nil {
			s.Backends = append(s.Backends, fsm.Backend{Name: u.Name, State: fsm.BackendAbsent})
		}
	}
	return s
}

// factsOfUnused returns the facts about a backend that is read only now and then. Whether it is still down, the overview says.
func (h *History) factsOfUnused(b *backendHistory, now time.Time) fsm.Backend {
	facts := b.facts(now)
	if facts.State == fsm.BackendUnknown && b.readAt.Before(h.detailsAt) && b.longDown() {
		facts.State = fsm.BackendBroken
	}
	return facts
}

// longDown reports whether the backend's own line shows that it has been down for fsm.BrokenAfter.
func (b *backendHistory) longDown() bool {
	return b.line.down && time.Duration(b.line.unchanged)*time.Second > fsm.BrokenAfter
}

// Missing returns the names of the backends that have had no working regular server for fsm.BrokenAfter, in order. A backend
// without servers is there to refuse clients, and is not among them.
func (h *History) Missing() []string {
	var names []string
	for _, b := range h.backends {
		if b.hasServers() && (b.longDown() || b.longOut() && (b.current(h.pid) || b.pid != h.pid)) {
			names = append(names, b.line.name)
		}
	}
	slices.Sort(names)
	return names
}
