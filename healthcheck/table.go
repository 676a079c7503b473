package healthcheck

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck/proxies"
	"github.com/buoy-lb/buoy/internal/network"
)

const (
	// tableTimeout bounds one reading of the table. It has nothing to do with the timeout of the check.
	tableTimeout = 10 * time.Second
	// tableWait is how long a check waits for a reading. A slower reading continues, and causes another check when it ends.
	tableWait = 20 * time.Millisecond
	// askTimeout bounds the balancer's requests to itself.
	askTimeout = 3 * time.Second
	// overdueAfter is how long readings may fail or take before the table counts as out of date.
	overdueAfter = 2 * time.Second
)

// Site is what the clients of this balancer use.
type Site struct {
	Demand fsm.Demand
	Ports  []uint16
	// Arrivals says where the ports have to be open. Host is the member's own address, at which a connection shows
	// whether a port is redirected.
	Arrivals Arrivals
	Host     netip.Addr
	// Monitor is the monitor URL of a check with FindsMonitor.
	Monitor FoundMonitor
	// IsStandby says that other members have all addresses.
	IsStandby bool
	// Ask sends requests for the site to this balancer, as a client would. It returns how many get no answer, or one with a status
	// of 500 or more. It may be nil.
	Ask func(context.Context) (unanswered int)
	// Certificate returns whether clients get a valid certificate from a HAProxy process that was first seen at loadedAt. It must
	// not block, and may be nil.
	Certificate func(loadedAt time.Time) fsm.CertificateState
	// ExpiredCertificates returns the value for fsm.Service.ExpiredCertificates. It must not block, and may be nil.
	ExpiredCertificates func() *int
}

// tableReader reads HAProxy's table of backends in the background, so that a slow reading does not delay the check. Only
// Check and Close use it.
type tableReader struct {
	history  proxies.History
	ports    portHistory
	isDirect bool // the result of Site.isDirect at the last probe of the ports
	sessions oldSessions
	pid      int       // the process that the history describes
	loadedAt time.Time // when that process was first seen

	asking       *task[int] // the requests in progress; nil if there are none
	running      *reading   // the reading in progress; nil if there is none
	waitingSince time.Time  // when the first reading began that has not succeeded yet; zero if there is none
	retryAt      time.Time  // the earliest time for the next reading after a failure

	// These fields are computed from the last reading.
	servers proxies.Servers
	service fsm.Service
	missing []string
}

// reading is one request for the table. Its goroutine sets the result, and then closes done.
type reading struct {
	request proxies.Request
	site    Site
	// sessionPorts are the ports at which the reading lists the clients' connections; see oldSessions.
	sessionPorts []uint16
	cancel       context.CancelFunc
	done         chan struct{}
	late         atomic.Bool // no check waits for the reading any more

	table    proxies.Table
	ports    map[uint16]portProbe
	isDirect bool
	sessions []network.Connection
	at       time.Time
	err      error
}

// readTable brings the table of the process pid up to date, if that is due. After a reload it takes two readings.
func (h *HAProxy) readTable(ctx context.Context, pid int) {
	t := &h.table
	wait := tableWait
	if t.pid == 0 { // The first reading gets more time, because some callers run a check only once.
		wait = tableTimeout
		if deadline, ok := ctx.Deadline(); ok {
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
		t.finishReading(ctx)
	}
}

// startReading starts the next reading if it is due, and reports whether it did. The reading outlives ctx: Close ends it.
func (h *HAProxy) startReading(ctx context.Context, pid int) bool {
	t := &h.table
	now := time.Now()
	site := h.Site()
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
	if request.Details && slices.ContainsFunc(t.service.Backends, fsm.Backend.FailsUnchecked) {
		r.sessionPorts = slices.DeleteFunc(slices.Clone(site.Ports), h.hasMonitorURIAt)
	}
	t.running = r
	t.noteWaiting(now)
	listeners := h.listeners
	go func() {
		r.run(ctx, h.socket, listeners)
		close(r.done)
		if r.late.Load() {
			h.signal()
		}
	}()
	return true
}

// run queries HAProxy for the table, and probes the clients' ports. listeners is where HAProxy is known to listen.
func (r *reading) run(ctx context.Context, socket string, listeners []netip.AddrPort) {
	r.err = sendCommands(ctx, socket, r.request.String(), func(answer io.Reader) (err error) {
		r.table, err = proxies.Parse(answer, r.request.Overview)
		return err
	})
	r.at = time.Now()
	if r.err == nil && r.table.PID == 0 {
		r.err = errNotHAProxy
	}
	if r.err == nil && r.request.Details {
		r.ports, r.isDirect = probePorts(ctx, r.site, listeners), r.site.isDirect()
	}
	if r.err == nil && len(r.sessionPorts) > 0 {
		r.sessions = listSessions(r.sessionPorts)
	}
}

// await waits until the reading or ctx ends, and reports whether the reading has ended. Once a call has given up, later
// calls do not wait.
func (r *reading) await(ctx context.Context) bool {
	if !r.late.Load() {
		select {
		case <-r.done:
		case <-ctx.Done():
			r.late.Store(true)
		}
	}
	return isClosed(r.done)
}

// finishReading stores the result of the reading that has ended.
func (t *tableReader) finishReading(ctx context.Context) {
	r := t.running
	t.running = nil
	r.cancel()
	if r.err != nil {
		t.retryAt = r.at.Add(proxies.Interval)
		return
	}
	t.waitingSince = time.Time{}
	t.history.Update(r.request, r.table, r.at)
	if r.request.Overview && t.pid != r.table.PID {
		t.pid, t.loadedAt = r.table.PID, r.at
	}
	if r.request.Details {
		t.isDirect = r.isDirect
		t.ports = t.ports.withProbes(r.ports, r.isDirect, r.at)
	}
	t.askSite(ctx, r.site)
	t.servers = t.history.Servers(r.site.Demand, r.at)
	t.missing = t.history.Missing()
	t.service = t.history.Service(r.site.Demand, r.at)
	if !slices.ContainsFunc(t.service.Backends, fsm.Backend.FailsUnchecked) {
		t.sessions = oldSessions{}
	} else if len(r.sessionPorts) > 0 {
		t.sessions.update(r.sessions, r.at)
	}
	t.service.ServesOldSessions = t.sessions.areServed(r.at)
	if r.site.Certificate != nil {
		t.service.Certificate = r.site.Certificate(t.loadedAt)
	}
	if r.site.ExpiredCertificates != nil {
		t.service.ExpiredCertificates = r.site.ExpiredCertificates()
	}
	t.service.Backends = append(t.service.Backends, t.ports.toBackends(r.at)...)
	if binds := t.ports.toBinds(r.at); len(binds) > 0 {
		t.service.Binds = fsm.Binds{Checksum: r.site.Arrivals.Checksum, IsDirect: t.isDirect, Ports: binds}
	}
}

// askSite notes the result of the last requests of the balancer to itself, and starts new ones if the history wants them.
func (t *tableReader) askSite(ctx context.Context, site Site) {
	if t.asking != nil && isClosed(t.asking.done) {
		t.history.NoteRequests(t.asking.result, time.Now())
		t.asking = nil
	}
	if t.asking == nil && site.Ask != nil && t.history.WantsRequests(site.IsStandby, time.Now()) {
		t.asking = startTask(ctx, askTimeout, site.Ask)
	}
}

// noteWaiting notes that the table is wanted, and has not come yet.
func (t *tableReader) noteWaiting(now time.Time) { t.waitingSince = fsm.Earliest(t.waitingSince, now) }

// isOverdue reports whether HAProxy has not listed its backends for too long.
func (t *tableReader) isOverdue(now time.Time) bool {
	return !t.waitingSince.IsZero() && now.Sub(t.waitingSince) >= overdueAfter
}

// close ends a reading and requests that are running.
func (t *tableReader) close() {
	t.asking.stop()
	t.asking = nil
	if t.running != nil {
		t.running.cancel()
		<-t.running.done
		t.running = nil
	}
}

// refreshTable reads the table if HAProxy has answered on the socket. It returns the servers of the answering process, or
// the zero value if they are not known.
func (h *HAProxy) refreshTable(ctx context.Context, s socketResult) proxies.Servers {
	if h.LifeOnly {
		return proxies.Servers{}
	}
	if s.answer != answered || s.info.stopping {
		h.table.noteWaiting(time.Now())
		return proxies.Servers{}
	}
	h.readTable(ctx, s.info.pid)
	if h.table.pid != s.info.pid || h.table.isOverdue(time.Now()) {
		return proxies.Servers{}
	}
	return h.table.servers
}

// addBackends returns r with the facts about the backends. A healthy result becomes a soft failure if the table is overdue
// or too large, or shows errors that one visitor may have caused.
func (h *HAProxy) addBackends(r Result, s socketResult, monitorFails bool) Result {
	t := &h.table
	service := t.service
	replaced := s.answer == answered && !s.info.stopping && s.info.pid != t.pid
	service.Overdue = t.pid == 0 || replaced || t.isOverdue(time.Now())
	service.SoftWeight = h.softWeight
	service.MonitorFails = monitorFails
	service.MayListen = s.mayListen && r.Cause == fsm.CauseGone
	r.Service = &service
	r.Missing = t.missing[:min(len(t.missing), fsm.MaxNames)]
	r.MissingTotal = len(t.missing)
	switch {
	case r.State == Healthy && t.isOverdue(time.Now()):
		r.State, r.Cause = SoftFailure, fsm.CauseTable
		r.Output = "backends: HAProxy does not list them in time, so buoy does not notice a lost one; see whether it is overloaded"
	case r.State == Healthy && t.servers.TooMany():
		r.State, r.Cause = SoftFailure, fsm.CauseTable
		r.Output = fmt.Sprintf("backends: %d with %d servers are beyond buoy's limit of %d and %d, so it notices a lost one late; divide the sites among several clusters",
			t.servers.Backends, t.servers.Count, proxies.MaxBackends, proxies.MaxServers)
	case r.State == Healthy && t.history.HasOnlyErrors() && !service.Starved && !service.Stopped:
		r.State, r.Cause = SoftFailure, fsm.CauseOnlyErrors
		r.Output = "only errors: all recent requests have failed, and buoy's own requests get their usual answers"
	case r.State != HardFailure && s.answer == answered && len(t.missing) > 0:
		r.Output += "; no working server for " + formatMissing(t.missing, maxOutput-len(r.Output))
	}
	return r
}

// formatMissing lists as many of the names as fit into room bytes of output, and says how many more there are.
func formatMissing(names []string, room int) string {
	room -= len("; no working server for ")
	shown := min(len(names), fsm.MaxNames)
	for shown > 1 && len(fsm.ListNames(names[:shown], len(names))) > room {
		shown--
	}
	return fsm.ListNames(names[:shown], len(names))
}
