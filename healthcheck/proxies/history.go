package proxies

import (
	"slices"
	"time"
)

// unroutedPatience is the longest pause between requests that find no backend, if they are to count as the site's clients.
const unroutedPatience = 4 * time.Second

// History is what the tables of one HAProxy have shown, across its reloads. The zero value has seen none.
type History struct {
	pid      int               // of the last overview; 0 before the first
	backends []*backendHistory // those for clients, in the order of the configuration
	byName   map[string]*backendHistory
	proxies  int // how many lines the overview has

	overviewAt, detailsAt time.Time // when each was last read
	detailsCost           time.Duration
	newsDue               bool // no details were read since the overview

	totals totals
	stall  stall // of HAProxy as a whole
}

// totals are sums over the overview, of HTTP requests since the process started.
type totals struct {
	unrouted int // no backend was chosen
	errors   int // answers of frontends with a status of 5xx
}

// Update notes the answer t to the request r.
func (h *History) Update(r Request, t Table, now time.Time) {
	if r.Overview {
		h.updateOverview(t, now)
	}
	if !r.Details || t.PID != h.pid || t.PID != r.pid { // after a reload, the IDs may mean other backends
		return
	}
	h.detailsAt, h.newsDue = now, r.Overview
	h.detailsCost = 0
	for _, d := range t.details {
		if b := h.byName[d.line.name]; b != nil {
			b.update(d, t.PID, now)
			h.detailsCost += h.costOf(b)
		}
	}
}

// updateOverview adds and removes backends, and notes whether requests find a backend.
func (h *History) updateOverview(t Table, now time.Time) {
	first, reloaded := h.pid == 0, h.pid != t.PID
	// Without a frontend in TCP mode only HAProxy itself uses such a backend, as for a SPOE agent.
	lines := slices.DeleteFunc(slices.Clone(t.overview), func(l backendLine) bool { return l.internal || l.tcp && !t.Frontends.TCP })
	known := h.byName
	h.backends, h.byName = nil, make(map[string]*backendHistory, len(lines))
	sum, routed := totals{t.Frontends.forwarded, t.Frontends.errors}, 0
	for _, line := range lines {
		b := known[line.name]
		if h.stall.stopped && (b == nil || b.line.unpublished) && !line.unpublished { // this may be the repair
			h.stall = stall{}
		}
		if b == nil {
			b = newBackendHistory(line, first)
		}
		if !line.tcp {
			sum.unrouted -= line.requests
			routed += b.routedSinceOverview(line, reloaded)
		}
		b.line, b.overviewRequests = line, line.requests
		h.backends, h.byName[line.name] = append(h.backends, b), b
	}
	if !first {
		h.stall.add(routed, sum.unroutedSince(h.totals, reloaded), unroutedPatience, now)
	}
	if reloaded {
		h.detailsAt = time.Time{}
	}
	h.pid, h.totals, h.overviewAt, h.newsDue = t.PID, sum, now, true
	h.proxies = len(t.overview) + len(t.Frontends.Open) + len(t.Frontends.Shut)
}

// newBackendHistory returns the history of a backend that has just appeared. In the first overview, its counters are of long ago.
func newBackendHistory(line backendLine, first bool) *backendHistory {
	if first {
		return &backendHistory{details: backendDetails{line: line}, overviewRequests: line.requests}
	}
	return &backendHistory{}
}

// routedSinceOverview returns how many requests have found this backend since the last overview. A backend without
// servers is there to refuse clients, and does not count.
func (b *backendHistory) routedSinceOverview(line backendLine, reloaded bool) int {
	switch {
	case !line.usable() && !line.down:
		return 0
	case reloaded && line.requests < b.overviewRequests:
		return line.requests
	}
	return rise(b.overviewRequests, line.requests)
}

// unroutedSince returns how many requests have got an error since earlier, because no backend was chosen.
func (t totals) unroutedSince(earlier totals, reloaded bool) int {
	if reloaded && (t.unrouted < earlier.unrouted || t.errors < earlier.errors) {
		earlier = totals{}
	}
	return min(rise(earlier.unrouted, t.unrouted), rise(earlier.errors, t.errors))
}
