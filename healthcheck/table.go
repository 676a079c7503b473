package healthcheck

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck/proxies"
)

const (
	// tableTimeout bounds one reading of the table. It has nothing to do with the timeout of the check.
	tableTimeout = 10 * time.Second
	// tableWait is how long a check waits for a reading. A longer one goes on, and causes another check when it ends.
	tableWait = 20 * time.Millisecond
	// overdueAfter is how long readings may fail or last until the table counts as out of date.
	overdueAfter = 2 * time.Second
)

// Site is what the clients of this balancer use.
type Site struct {
	Demand fsm.Demand
	Ports  []uint16
	Host   netip.Addr // an address of this machine at which HAProxy is expected to listen
}

// tableReader reads HAProxy's table of backends beside the checks of its life. Only Check and Close use it.
type tableReader struct {
	history proxies.History
	ports   portHistory
	pid     int // the process that the history describes

	running      *reading  // nil if none is
	waitingSince time.Time // when the first reading began that has not succeeded yet; zero if there is none
	retryAt      time.Time // after a reading that has failed

	// What follows from the last reading.
	servers proxies.Servers
	service fsm.Service
	missing []string
}

// reading is one request for the table. Its goroutine sets the result, and then closes done.
type reading struct {
	request proxies.Request
	site    Site
	cancel  context.CancelFunc
	done    chan struct{}
	late    atomic.Bool // no check waits for it any more

	table proxies.Table
	ports map[uint16]portState
	at    time.Time
	err   error
}

// readTable brings the table of the process pid up to date, if that is due. After a reload it takes two readings.
func (h *HAProxy) readTable(ctx context.Context, pid int) {
	t := &h.table
	wait := tableWait
	if deadline, limited := ctx.Deadline(); t.pid == 0 { // some callers run a check only once
		wait = tableTimeout
		if limited {
			wait = time.Until(deadline) / 2
		}
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for range 2 {
		if t.running == nil && !h.startReading(ctx, pid) {
			return
		}
		if !t.running.await(ctx) {
			return
		}
		t.finish()
	}
}

// startReading starts the next reading, and reports whether one was due. The reading outlives ctx: Close ends it.
func (h *HAProxy) startReading(ctx context.Context, pid int) bool {
	t, now, site := &h.table, time.Now(), h.Site()
	request, due := t.history.NextRequest(pid, site.Demand, now)
	if !due { // the last reading is recent enough, even if the socket has failed since
		t.waitingSince = time.Time{}
		return false
	}
	if now.Before(t.retryAt) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tableTimeout)
	r := &reading{request: request, site: site, cancel: cancel, done: make(chan struct{})}
	t.running = r
	t.noteWaiting(now)
	listeners := h.ports
	go func() {
		r.run(ctx, h.socket, listeners)
		close(r.done)
		if r.late.Load() {
			h.wake()
		}
	}()
	return true
}

// run asks HAProxy for the table, and the kernel about the clients' ports. listeners is where HAProxy is known to listen.
func (r *reading) run(ctx context.Context, socket string, listeners []netip.AddrPort) {
	r.err = send(ctx, socket, r.request.String(), func(answer io.Reader) (err error) {
		r.table, err = proxies.Parse(answer, r.request.Overview)
		return err
	})
	r.at = time.Now()
	if r.err == nil && r.table.PID == 0 {
		r.err = errReply
	}
	if r.err == nil && r.request.Details {
		r.ports = lookAtPorts(ctx, r.site, listeners)
	}
}

// await reports whether the reading has ended. Only the first call waits for that, until ctx ends.
func (r *reading) await(ctx context.Context) bool {
	if !r.late.Load() {
		select {
		case <-r.done:
		case <-ctx.Done():
			r.late.Store(true)
		}
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// finish notes the result of the reading that has ended.
func (t *tableReader) finish() {
	r := t.running
	t.running = nil
	r.cancel()
	if r.err != nil {
		t.retryAt = r.at.Add(proxies.Interval)
		return
	}
	t.waitingSince = time.Time{}
	t.history.Update(r.request, r.table, r.at)
	if r.request.Overview {
		t.pid = r.table.PID
	}
	if r.request.Details {
		t.ports = t.ports.next(r.ports, r.at)
	}
	t.servers, t.missing = t.history.Servers(r.site.Demand, r.at), t.history.Missing()
	t.service = t.history.Service(r.site.Demand, r.at)
	t.service.Backends = append(t.service.Backends, t.ports.facts(r.at)...)
}

// noteWaiting notes that the table is wanted, and has not come yet.
func (t *tableReader) noteWaiting(now time.Time) { t.waitingSince = fsm.Earliest(t.waitingSince, now) }

// overdue reports whether HAProxy has not listed its backends for too long.
func (t *tableReader) overdue(now time.Time) bool {
	return !t.waitingSince.IsZero() && now.Sub(t.waitingSince) >= overdueAfter
}

// close ends a reading that is running.
func (t *tableReader) close() {
	if t.running != nil {
		t.running.cancel()
		<-t.running.done
		t.running = nil
	}
}

// refreshTable reads the table if HAProxy has answered, and returns the servers of the process that has.
func (h *HAProxy) refreshTable(ctx context.Context, s socketResult) proxies.Servers {
	if h.LifeOnly {
		return proxies.Servers{}
	}
	if s.answer != answered || s.info.stopping {
		h.table.noteWaiting(time.Now())
		return proxies.Servers{}
	}
	h.readTable(ctx, s.info.pid)
	if h.table.pid != s.info.pid || h.table.overdue(time.Now()) {
		return proxies.Servers{}
	}
	return h.table.servers
}

// addBackends adds the facts about the backends to r, the result for these answers.
func (h *HAProxy) addBackends(r Result, s socketResult, monitorFails bool) Result {
	t := &h.table
	service := t.service
	replaced := s.answer == answered && !s.info.stopping && s.info.pid != t.pid
	service.Overdue = t.pid == 0 || replaced || t.overdue(time.Now())
	service.SoftWeight, service.MonitorFails = h.softWeight, monitorFails
	r.Service, r.Missing, r.MissingTotal = &service, t.missing[:min(len(t.missing), fsm.MaxNames)], len(t.missing)
	switch {
	case r.State == Healthy && t.overdue(time.Now()):
		r.State, r.Cause = SoftFailure, fsm.CauseTable
		r.Output = "backends: HAProxy does not list them in time, so buoy does not notice a lost one; see whether it is overloaded"
	case r.State == Healthy && t.servers.TooMany():
		r.State, r.Cause = SoftFailure, fsm.CauseTable
		r.Output = fmt.Sprintf("backends: %d with %d servers are beyond buoy's limit of %d and %d, so it notices a lost one late; divide the sites among several clusters",
			t.servers.Backends, t.servers.Count, proxies.MaxBackends, proxies.MaxServers)
	case r.State != HardFailure && s.answer == answered && len(t.missing) > 0:
		r.Output += "; no working server for " + listMissing(t.missing, maxOutput-len(r.Output))
	}
	return r
}

// listMissing returns as many of the names as fit into an output with this much room, and how many more there are.
func listMissing(names []string, room int) string {
	room -= len("; no working server for ")
	shown := min(len(names), fsm.MaxNames)
	for shown > 1 && len(fsm.ListNames(names[:shown], len(names))) > room {
		shown--
	}
	return fsm.ListNames(names[:shown], len(names))
}
