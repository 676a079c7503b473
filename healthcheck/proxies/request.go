package proxies

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// The processor time that HAProxy spends on a request, as `make -C test measure TABLE=limits` measures it.
const (
	proxyCost  = 15 * time.Microsecond // for the line of a frontend or backend, or the heading of a table
	serverCost = 10 * time.Microsecond
	searchCost = 120 * time.Nanosecond // for each frontend and backend, because each command iterates over them all
)

const (
	// Interval is the shortest time between two regular readings. It is a little under a second, so that a check which runs five
	// times a second reads every fifth time.
	Interval = 950 * time.Millisecond
	// quickInterval applies instead to backends that are about to break. Such a check then reads them every time.
	quickInterval = 150 * time.Millisecond
	// maxCPUShare is the part of one core that HAProxy may spend on the table, of which the overview may take
	// maxOverviewShare. Together with the other queries of the health check, the load stays below 1 %.
	maxCPUShare      = 0.005
	maxOverviewShare = 0.0025
	// spareCost is how much the details may cost in all if they include backends that no client uses. It is half as much if
	// the overview takes its full share.
	spareCost = 2 * time.Millisecond
	// maxNewlyUsed is how many backends with new requests are read after each overview, whatever the cost.
	maxNewlyUsed = 16
	// maxUrgent is how many backends are read out of turn at once.
	maxUrgent = 8
)

// Request is one line of commands for the statistics socket.
type Request struct {
	Overview, Details bool

	ids []int // the IDs of the backends whose servers are requested; without Details, they are read out of turn
	pid int   // the process in which these IDs are valid
	// warned says that clients have starved at some member, according to the log.
	warned bool
}

// String returns the commands. Their numbers select a proxy, then frontends (1), backends (2) and servers (4), then all
// servers.
func (r Request) String() string {
	var commands strings.Builder
	commands.WriteString("show info")
	if r.Overview {
		commands.WriteString(";show stat -1 3 -1")
	}
	for _, id := range r.ids {
		fmt.Fprintf(&commands, ";show stat %d 6 -1", id)
	}
	return commands.String()
}

// NextRequest returns the request to send to the process pid now. due is false if there is nothing to request yet.
func (h *History) NextRequest(pid int, demand fsm.Demand, now time.Time) (r Request, due bool) {
	if pid != h.pid {
		return Request{Overview: true}, true
	}
	r = Request{
		Overview: now.Sub(h.overviewAt) >= h.overviewInterval(),
		Details:  now.Sub(h.detailsAt) >= h.detailsInterval(),
		pid:      pid,
		warned:   len(demand.Starved) > 0,
	}
	var chosen []*backendHistory
	switch {
	case r.Details:
		chosen = h.selectBackendsToRead(demand, now)
	case h.detailsInterval() <= 2*Interval:
		chosen = h.selectBreakingBackends(now)
	case now.Sub(h.anyDetailsAt) >= Interval:
		chosen = h.selectUrgentBackends(demand)
	}
	for _, b := range chosen {
		r.ids = append(r.ids, b.line.id)
	}
	return r, r.Overview || r.Details || len(r.ids) > 0
}

func (h *History) overviewInterval() time.Duration {
	return intervalForCost(h.estimateOverviewCost(), maxOverviewShare)
}

// detailsInterval returns the time between two readings of the backends in use.
func (h *History) detailsInterval() time.Duration {
	return intervalForCost(h.detailsCost, maxCPUShare-h.estimateOverviewCost().Seconds()/h.overviewInterval().Seconds())
}

// selectBreakingBackends returns the backends that are about to break, if it is time to read them again. Without these readings,
// an outage would be found up to a second late, and the clients would wait that much longer.
func (h *History) selectBreakingBackends(now time.Time) (breaking []*backendHistory) {
	var cost time.Duration
	for _, b := range h.backends {
		if b.isAboutToBreak(now) && !b.internal {
			breaking = append(breaking, b)
			cost += h.estimateDetailsCost(b)
		}
	}
	if now.Sub(h.anyDetailsAt) < max(quickInterval, time.Duration(float64(cost)/maxCPUShare)) {
		return nil
	}
	return breaking
}

// selectUrgentBackends returns the backends that a move may be waiting for: those that clients miss and that do not count as broken
// yet, and those that have entered the demand since the last details.
func (h *History) selectUrgentBackends(demand fsm.Demand) (urgent []*backendHistory) {
	for _, b := range h.backends {
		isMissed := (!b.line.hasUsableServer() && b.unreadFailures() > 0) || b.isMissedByClients()
		if isMissed && !b.hasLongOutage() && !b.internal {
			urgent = append(urgent, b)
		}
	}
	for _, u := range slices.Backward(demand.Backends) { // A backend that is in the demand only because it is missed comes last.
		if b := h.byName[u.Name]; b != nil && b.readAt.Before(h.detailsAt) && !slices.Contains(urgent, b) {
			urgent = append(urgent, b)
		}
	}
	return urgent[:min(len(urgent), maxUrgent)]
}

// intervalForCost returns the time between two requests of this cost, so that they take the given share of one core.
func intervalForCost(cost time.Duration, share float64) time.Duration {
	return max(Interval, time.Duration(float64(cost)/share))
}

// FrontendsInterval returns the interval between two requests for the frontends alone. It grows with the number of frontends
// in f.
func FrontendsInterval(f Frontends) time.Duration {
	return intervalForCost(time.Duration(len(f.Open)+len(f.Shut))*proxyCost, maxCPUShare/10)
}

// estimateOverviewCost returns what HAProxy spends on the overview.
func (h *History) estimateOverviewCost() time.Duration { return time.Duration(h.proxies) * proxyCost }

// estimateDetailsCost returns what HAProxy spends on the details of b.
func (h *History) estimateDetailsCost(b *backendHistory) time.Duration {
	return 2*proxyCost + time.Duration(h.proxies)*searchCost + time.Duration(b.serverCount())*serverCost
}

// selectBackendsToRead returns the backends whose servers are to be read: the backends in use, the backends with new
// requests, and as many others as spareCost allows. It selects at least one backend, so that a balancer without clients
// learns whether its servers work.
func (h *History) selectBackendsToRead(demand fsm.Demand, now time.Time) []*backendHistory {
	chosen, others := h.partitionByUse(demand, now)
	slices.SortStableFunc(others, func(a, b *backendHistory) int {
		return cmp.Or(
			b.unreadFailures()-a.unreadFailures(),
			b.unreadRequests()-a.unreadRequests(),
			a.readAt.Compare(b.readAt),
			min(b.line.active, 1)-min(a.line.active, 1),
		)
	})
	cost, limit := time.Duration(0), spareCost
	if h.overviewInterval() > Interval {
		limit /= 2
	}
	for _, b := range chosen {
		cost += h.estimateDetailsCost(b)
	}
	for i, b := range others {
		newlyUsed := h.overviewIsNewer && i < maxNewlyUsed && b.unreadRequests() > 0
		if newlyUsed || len(chosen) == 0 || cost+h.estimateDetailsCost(b) <= limit {
			chosen = append(chosen, b)
			cost += h.estimateDetailsCost(b)
		}
	}
	return chosen
}

// unreadRequests returns how many requests the overview has shown since the last details.
func (b *backendHistory) unreadRequests() int {
	return counterIncrease(b.baseline.requests, b.line.requests)
}

// unreadFailures returns how many of the unreadRequests have failed at a backend that has servers, or has had some.
func (b *backendHistory) unreadFailures() int {
	if !b.hasServers() && b.provenAt.IsZero() {
		return 0
	}
	return min(counterIncrease(b.baseline.failures, b.line.failures), b.unreadRequests())
}

// serverCount returns how many servers the backend has, as far as is known.
func (b *backendHistory) serverCount() int {
	return max(b.details.regular.count+b.details.backup.count, b.line.active+b.line.backups)
}
