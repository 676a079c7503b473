package proxies

import (
	"slices"
	"time"
)

// maxUnroutedGap is the longest gap between requests that find no backend, if these requests are to count as the site's
// clients.
const maxUnroutedGap = 4 * time.Second

// History is what the tables of one HAProxy have shown, across its reloads. The zero value is an empty history.
type History struct {
	pid      int               // the process that sent the last overview; 0 before the first overview
	backends []*backendHistory // the backends that serve clients, in the order of the configuration
	byName   map[string]*backendHistory
	proxies  int // how many lines the overview has

	overviewAt, detailsAt time.Time     // when each was last read
	detailsCost           time.Duration // the estimated time that HAProxy spent on the last details
	overviewIsNewer       bool          // no details were read since the overview

	totals requestCounts
	stall  stallDetector // of HAProxy as a whole
}

// requestCounts are sums over the overview. They count HTTP requests since the process started.
type requestCounts struct {
	unrouted int // requests for which no backend was chosen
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
	h.detailsAt = now
	h.overviewIsNewer = r.Overview
	h.detailsCost = 0
	for _, d := range t.details {
		if b := h.byName[d.line.name]; b != nil {
			b.recordDetails(d, t.PID, now)
			h.detailsCost += h.estimateDetailsCost(b)
		}
	}
}

// updateOverview adds and removes backends, and notes whether requests find a backend.
func (h *History) updateOverview(t Table, now time.Time) {
	first, reloaded := h.pid == 0, h.pid != t.PID
	// Without a frontend in TCP mode only HAProxy itself can use a backend in TCP mode, for example for a SPOE agent.
	lines := slices.DeleteFunc(slices.Clone(t.overview), func(l backendLine) bool { return l.internal || l.tcp && !t.Frontends.TCP })
	known := h.byName
	h.backends, h.byName = nil, make(map[string]*backendHistory, len(lines))
	sum := requestCounts{unrouted: t.Frontends.forwarded, errors: t.Frontends.errors}
	routed := 0
	for _, line := range lines {
		b := known[line.name]
		if h.stall.stopped && (b == nil || b.line.unpublished) && !line.unpublished { // a new backend may end the stall
			h.stall = stallDetector{}
		}
		if b == nil {
			b = newBackendHistory(line, first)
		}
		if !line.tcp {
			sum.unrouted -= line.requests
			routed += b.routedSinceOverview(line, reloaded)
		}
		b.line, b.overviewRequests = line, line.requests
		h.backends = append(h.backends, b)
		h.byName[line.name] = b
	}
	if !first {
		h.stall.recordReading(routed, sum.unroutedSince(h.totals, reloaded), maxUnroutedGap, now)
	}
	if reloaded {
		h.detailsAt = time.Time{}
	}
	h.pid = t.PID
	h.totals = sum
	h.overviewAt = now
	h.overviewIsNewer = true
	h.proxies = len(t.overview) + len(t.Frontends.Open) + len(t.Frontends.Shut)
}

// newBackendHistory returns the history of a backend that has just appeared. In the first overview its counters include old
// traffic, so they only serve as starting values.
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
	case !line.hasUsableServer() && !line.down:
		return 0
	case reloaded && line.requests < b.overviewRequests:
		return line.requests
	}
	return counterIncrease(b.overviewRequests, line.requests)
}

// unroutedSince returns how many requests have got an error since earlier, because no backend was chosen.
func (t requestCounts) unroutedSince(earlier requestCounts, reloaded bool) int {
	if reloaded && (t.unrouted < earlier.unrouted || t.errors < earlier.errors) {
		earlier = requestCounts{}
	}
	return min(counterIncrease(earlier.unrouted, t.unrouted), counterIncrease(earlier.errors, t.errors))
}
