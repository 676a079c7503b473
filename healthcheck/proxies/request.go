package proxies

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// What HAProxy spends on a request, as `make figures` measures it.
const (
	proxyCost  = 15 * time.Microsecond // the line of a frontend or backend, or the heading of a table
	serverCost = 10 * time.Microsecond
	searchCost = 120 * time.Nanosecond // each command passes all frontends and backends
)

const (
	// Interval is the shortest time between two readings. It is a little under a second, so that a check which runs five
	// times a second reads every fifth time.
	Interval = 950 * time.Millisecond
	// share is the part of one core that HAProxy may spend on the table, and overviewShare the most that goes to the overview.
	// With the checks of its life, that stays below 1 %.
	share         = 0.005
	overviewShare = 0.0025
	// spareCost is how much the details may cost in all if they include backends that no client uses. It is half as much if
	// the overview takes its full share.
	spareCost = 2 * time.Millisecond
	// maxNews is how many backends with new requests are read after each overview, whatever that costs.
	maxNews = 16
)

// Request is one line of commands for the statistics socket.
type Request struct {
	Overview, Details bool

	ids []int // of the backends whose servers it asks for
	pid int   // of the process that has these IDs
}

// String returns the commands. Their numbers select a proxy, then frontends (1), backends (2) and servers (4), then all servers.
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

// NextRequest returns what to ask the process pid now; due is false if nothing.
func (h *History) NextRequest(pid int, demand fsm.Demand, now time.Time) (r Request, due bool) {
	if pid != h.pid {
		return Request{Overview: true}, true
	}
	overviewCost := h.overviewCost()
	overviewPause := pauseAfter(overviewCost, overviewShare)
	detailsShare := share - overviewCost.Seconds()/overviewPause.Seconds()
	r = Request{
		Overview: now.Sub(h.overviewAt) >= overviewPause,
		Details:  now.Sub(h.detailsAt) >= pauseAfter(h.detailsCost, detailsShare),
		pid:      pid,
	}
	if r.Details {
		for _, b := range h.toRead(demand, now) {
			r.ids = append(r.ids, b.line.id)
		}
	}
	return r, r.Overview || r.Details
}

// pauseAfter returns the time between two requests of this cost, so that they take a share of one core.
func pauseAfter(cost time.Duration, share float64) time.Duration {
	return max(Interval, time.Duration(float64(cost)/share))
}

// FrontendsPause returns the time between two requests for the frontends alone, if there are as many as in f.
func FrontendsPause(f Frontends) time.Duration {
	return pauseAfter(time.Duration(len(f.Open)+len(f.Shut))*proxyCost, share/10)
}

// overviewCost returns what HAProxy spends on the overview.
func (h *History) overviewCost() time.Duration { return time.Duration(h.proxies) * proxyCost }

// costOf returns what HAProxy spends on the details of b.
func (h *History) costOf(b *backendHistory) time.Duration {
	return 2*proxyCost + time.Duration(h.proxies)*searchCost + time.Duration(b.serverCount())*serverCost
}

// toRead returns the backends whose servers are to be read: those in use, those with new requests, and as many others as
// cost little. There is at least one, so that a balancer without clients learns whether its servers work.
func (h *History) toRead(demand fsm.Demand, now time.Time) []*backendHistory {
	chosen, others := h.inUse(demand, now)
	slices.SortStableFunc(others, func(a, b *backendHistory) int {
		return cmp.Or(
			b.unreadFailures()-a.unreadFailures(),
			b.unreadRequests()-a.unreadRequests(),
			a.readAt.Compare(b.readAt),
			min(b.line.active, 1)-min(a.line.active, 1),
		)
	})
	cost, limit := time.Duration(0), spareCost
	if pauseAfter(h.overviewCost(), overviewShare) > Interval {
		limit /= 2
	}
	for _, b := range chosen {
		cost += h.costOf(b)
	}
	for i, b := range others {
		news := h.newsDue && i < maxNews && b.unreadRequests() > 0
		if news || len(chosen) == 0 || cost+h.costOf(b) <= limit {
			chosen = append(chosen, b)
			cost += h.costOf(b)
		}
	}
	return chosen
}

// unreadRequests returns how many requests the overview has shown since the last details.
func (b *backendHistory) unreadRequests() int {
	if b.line.requests < b.details.line.requests {
		return b.line.requests // a new process
	}
	return b.line.requests - b.details.line.requests
}

// unreadFailures returns how many of the unreadRequests have failed at a backend that has servers, or has had some.
func (b *backendHistory) unreadFailures() int {
	if !b.hasServers() && b.provenAt.IsZero() {
		return 0
	}
	return min(rise(b.details.line.failures, b.line.failures), b.unreadRequests())
}

// serverCount returns how many servers the backend has, as far as is known.
func (b *backendHistory) serverCount() int {
	return max(b.details.regular.count+b.details.backup.count, b.line.active+b.line.backups)
}
