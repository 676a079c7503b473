package proxies

import (
	"time"
)

// History is what the tables of one HAProxy have shown, across its reloads. The zero value is an empty history.
type History struct {
	pid      int               // the process that sent the last overview; 0 before the first overview
	backends []*backendHistory // in the order of the configuration
	byName   map[string]*backendHistory
	proxies  int // how many lines the overview has

	overviewAt, detailsAt time.Time     // when each was last read
	detailsCost           time.Duration // the estimated time that HAProxy spent on the last details
	overviewIsNewer       bool          // no details were read since the overview
	anyDetailsAt          time.Time     // when details were last read, even out of turn
	unnoted               detailsSum    // what the readings out of turn have shown since detailsAt

	frontends   Frontends // in the last overview
	unroutedTCP int       // the clients in TCP mode for which no backend has been chosen yet
	totals      requestCounts
	starving    starving
	askingAt    time.Time // when the balancer's own requests may last have been under way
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
	if (!r.Details && len(r.ids) == 0) || t.PID != h.pid || t.PID != r.pid { // after a reload, the IDs may mean other backends
		return
	}
	if h.WantsRequests(false, h.anyDetailsAt) { // The caller has begun these requests after the last reading.
		h.askingAt = now
	}
	h.anyDetailsAt = now
	cost, interval := time.Duration(0), h.detailsInterval()
	for _, d := range t.details {
		if b := h.byName[d.line.name]; b != nil {
			mayBeOwn := !d.line.tcp && h.askingAt.After(b.readAt) // The balancer sends itself only HTTP requests.
			found := b.recordDetails(d, t.PID, now)
			if b.hasServed(found) && !mayBeOwn {
				b.servedAt = now
			}
			h.unnoted.add(b, found, now)
			b.noteTimeForOthers(interval, now)
			cost += h.estimateDetailsCost(b)
		}
	}
	if !r.Details {
		return
	}
	h.detailsAt, h.detailsCost, h.overviewIsNewer = now, cost, r.Overview
	h.starving.noteDetails(h.unnoted, r.warned, now)
	h.unnoted = detailsSum{}
}

// updateOverview notes the overview in t. The first counters of a process only serve as starting values, because they may include
// old traffic: a `stats-file` carries them over from some time before a reload.
func (h *History) updateOverview(t Table, now time.Time) {
	isNewProcess := h.pid != t.PID
	if !isNewProcess {
		h.scoreTCPBackends(t)
		h.starving.noteOverview(h.frontends, t)
	}
	routed, totals := h.updateBackends(t, isNewProcess)
	if isNewProcess {
		h.detailsAt = time.Time{}
	} else {
		unrouted := min(counterIncrease(h.totals.unrouted, totals.unrouted), counterIncrease(h.totals.errors, totals.errors))
		h.starving.routing.recordReading(routed, unrouted, maxClientGap, now)
	}
	h.pid, h.frontends, h.totals = t.PID, t.Frontends, totals
	h.overviewAt = now
	h.overviewIsNewer = true
	h.proxies = len(t.overview) + len(t.Frontends.Open) + len(t.Frontends.Shut)
}

// updateBackends adds and removes backends. It returns how many HTTP requests have found a backend since the last overview. A
// backend without servers is there to refuse clients, and does not count.
func (h *History) updateBackends(t Table, isNewProcess bool) (routed int, totals requestCounts) {
	known := h.byName
	h.backends, h.byName = nil, make(map[string]*backendHistory, len(t.overview))
	totals = requestCounts{unrouted: t.Frontends.forwarded, errors: t.Frontends.errors}
	for _, line := range t.overview {
		b := known[line.name]
		if h.starving.routing.stopped && (b == nil || b.line.unpublished) && !line.unpublished { // a new backend may end the stall
			h.starving.routing = stallDetector{}
		}
		if b == nil {
			b = &backendHistory{}
		}
		if isNewProcess {
			b.baseline = line
		}
		b.line, b.internal = b.withWeightless(line), b.isUsedByHAProxy(line, t.Frontends)
		if !line.tcp && !line.internal {
			totals.unrouted -= line.requests
			if b.hasServers() {
				routed += counterIncrease(b.overview.requests, line.requests)
			}
		}
		b.overview = line
		h.backends = append(h.backends, b)
		h.byName[line.name] = b
	}
	return routed, totals
}
