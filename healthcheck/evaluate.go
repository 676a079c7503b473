package healthcheck

import (
	"context"
	"fmt"
	"net/http"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/redact"
)

// monitorResult is the answer of the monitor URL.
type monitorResult struct {
	requested   bool // false without a monitor URL
	answer      outcome
	status      int // 0 without an answer
	text        string
	unconnected bool // the timeout has passed without a connection
	uriLost     bool // HAProxy answers at the URL, but the optional monitor-uri is gone
	onlyCloses  bool // uriLost rests on a connection that was closed without an answer
}

// checkMonitor requests url. For tcp://host:port, an open port counts as if there were no monitor URL, because the port of
// a hung process is open too.
func checkMonitor(ctx context.Context, url string, o RequestOptions) monitorResult {
	status, err := o.fetchStatus(ctx, url)
	m := monitorResult{requested: status != 0 || err != nil, answer: classifyError(err), status: status}
	switch m.answer {
	case answered:
		m.text = fmt.Sprintf("GET %s: status %d", redact.URL(url), status)
	case silent:
		m.text, m.unconnected = fmt.Sprintf("GET %s: no answer", redact.URL(url)), !wasConnected(err)
	default:
		m.text = err.Error()
		if wasConnected(err) {
			m.answer = cut
		}
	}
	return m
}

// evaluateAnswers returns the result for the two answers. The first line that matches counts:
//
//	socket            monitor            result
//	stopping          any                hard: stopping
//	ok, a server up   503                soft: monitor fail
//	any               503                soft: no backends (the event loop runs)
//	ok, no server up  200, none, lost    soft: no backends
//	ok, none checked  200, none, lost    soft: no checked server (only servers without a check are up)
//	ok                200, none          healthy
//	ok                lost               soft: monitor URL
//	failed            200, lost          soft: stats socket
//	refused, serves   none               soft: stats socket
//	ok, and busy      silent, cut        soft: saturated or, with no server up, no backends
//	ok                failed             hard: data path
//	failed            another status     hard: data path
//	refused, serves   refused            hard: data path
//	refused           refused, none      hard: gone
//	otherwise                            hard: hung
//
// "none" means that there is no monitor URL, and "lost" that the optional monitor-uri is gone.
// Without a monitor URL a socket whose slots are all in use cannot be told from a hung process, and counts as hung.
func evaluateAnswers(s socketResult, m monitorResult, softWeight int) Result {
	ok := s.answer == answered
	if m.onlyCloses && s.answer == refused && !s.serves {
		m.uriLost = false // The published port of a container accepts and closes connections even if HAProxy is dead.
	}
	monitorOK := !m.requested || m.status == http.StatusOK || m.uriLost
	saturated := s.info.limitReached != "" && (m.answer == silent || m.answer == cut)
	switch {
	case ok && s.info.stopping:
		return Result{Cause: fsm.CauseStopping, Inconclusive: s.info.reloading, Output: fmt.Sprintf("stopping: process %d accepts no new work", s.info.pid)}
	case ok && m.status == http.StatusServiceUnavailable && s.info.servers.Up: // clients may not need the backend that `monitor fail` tests
		return Result{
			State: SoftFailure, Cause: fsm.CauseMonitorFail, Weight: softWeight,
			Output: "monitor fail: " + m.text + ", although servers are up: see this line of haproxy.cfg",
		}
	case m.status == http.StatusServiceUnavailable:
		return Result{State: SoftFailure, Cause: fsm.CauseNoBackends, Weight: softWeight, Output: "no backends: " + m.text}
	case ok && (monitorOK || saturated) && s.info.servers.None():
		return Result{State: SoftFailure, Cause: fsm.CauseNoBackends, Weight: softWeight, Output: fmt.Sprintf("no backends: none of the servers (%d) is up", s.info.servers.Count)}
	case ok && (monitorOK || saturated) && s.info.servers.CheckedDown:
		return Result{State: SoftFailure, Cause: fsm.CauseNoChecked, Weight: softWeight, Output: "no backends: none of the servers that HAProxy checks is up"}
	case ok && m.uriLost:
		return Result{State: SoftFailure, Cause: fsm.CauseMonitorURL, Output: "monitor URL: " + m.text +
			", although HAProxy serves: another tool may have removed monitor-uri from haproxy.cfg"}
	case ok && monitorOK:
		return Result{State: Healthy, Output: s.text}
	case m.requested && monitorOK:
		return Result{State: SoftFailure, Cause: fsm.CauseSocket, Output: s.text + "; until this is fixed, a full HAProxy looks hung"}
	case monitorOK && s.serves:
		return Result{State: SoftFailure, Cause: fsm.CauseSocket, Output: s.text + "; until this is fixed, a hang goes unnoticed"}
	case ok && saturated:
		return Result{State: SoftFailure, Cause: fsm.CauseSaturated, Output: "saturated: " + s.info.limitReached}
	case ok, m.requested && m.answer == answered, m.requested && m.answer == refused && s.serves:
		r := Result{Cause: fsm.CauseDataPath, Output: "data path: " + m.text, TimedOut: m.answer == silent}
		if m.answer == silent || (!ok && m.answer == refused) {
			r.RetryAfter = confirmDelay
		}
		return r
	}
	text := s.text
	if m.requested {
		text += "; " + m.text
	}
	r := Result{Cause: fsm.CauseHung, Output: "hung: " + text, TimedOut: true, RetryAfter: confirmDelay}
	if s.answer != silent && (!m.requested || m.answer != silent) {
		r.Cause, r.Output, r.TimedOut = fsm.CauseGone, "gone: "+text, false
	}
	return r
}
