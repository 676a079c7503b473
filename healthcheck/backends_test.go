package healthcheck

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck/proxies"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/testutil"
)

// names returns the backends in a status that match.
func names(s Status, match func(fsm.Backend) bool) (found []string) {
	for _, b := range cmp.Or(s.Service, &fsm.Service{}).Backends {
		if match(b) {
			found = append(found, b.Name)
		}
	}
	slices.Sort(found)
	return found
}

// awaitNames waits until exactly these backends match. Some facts change without a signal.
func (o *observed) awaitNames(what string, match func(fsm.Backend) bool, want ...string) {
	o.t.Helper()
	testutil.Eventually(o.t, fmt.Sprint(what, want), func() bool { return slices.Equal(names(o.status(), match), want) })
}

// askFor sends a request for each of these backends ten times a second, until stop is called.
func (h *haproxy) askFor(backends ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for _, name := range backends {
		clients.Go(func() {
			for clock.Sleep(ctx, 100*time.Millisecond) == nil {
				request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.www+"/to/"+name, http.NoBody)
				if resp, err := http.DefaultClient.Do(request); err == nil {
					resp.Body.Close()
				}
			}
		})
	}
	stop = func() { cancel(); clients.Wait() }
	h.t.Cleanup(stop)
	return stop
}

// TestRealBackends asks a real HAProxy about all kinds of servers.
func TestRealBackends(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	broken, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, and answers nothing
	if err != nil {
		t.Fatal(err)
	}
	defer broken.Close()
	go func() {
		for conn, err := broken.Accept(); err == nil; conn, err = broken.Accept() {
			conn.Close()
		}
	}()
	h := startHAProxy(t, `frontend www
  use_backend %[path,field(3,/)] if { path_beg /to/ }
backend checked
  server s OTHER check inter 100ms
backend tracking
  server s OTHER track checked/s
backend agent
  retries 0
  server s OTHER agent-check agent-port 1 agent-inter 100ms
backend maintenance
  server s OTHER check disabled
backend unchecked
  retries 0
  server s OTHER
backend empty
backend spare
  retries 0
  server s OTHER check inter 100ms
  server b OTHER backup
backend unused
  server s OTHER check inter 100ms
backend excused
  http-request return status 200
  server s OTHER check inter 100ms
backend broken
  server s `+broken.Addr().String()+` check inter 100ms`, "-db")
	o := h.observe()
	down := []string{"checked", "excused", "maintenance", "spare", "tracking", "unused"}
	missing := func(s Status) bool { return slices.Equal(s.Missing, down) }
	if s := o.becomes("missing "+strings.Join(down, ", "), missing); !s.OK || !strings.HasSuffix(s.Output, "; no working server for "+strings.Join(down, ", ")) {
		t.Errorf("%+v", s)
	}
	h.askFor("agent", "broken", "empty", "excused", "maintenance", "spare", "tracking", "unchecked")
	o.awaitNames("shut", func(b fsm.Backend) bool { return b.State == fsm.BackendShut }, "maintenance")
	o.awaitNames("lost", func(b fsm.Backend) bool { return b.State == fsm.BackendBroken && b.Missed }, "empty", "spare", "tracking")
	failing := func(b fsm.Backend) bool { return b.Failing }
	o.awaitNames("failing", failing, "agent", "empty", "maintenance", "spare", "tracking", "unchecked")
	o.awaitNames("proven", func(b fsm.Backend) bool { return b.Errors && b.Proven }, "broken")
	h.app = h.other
	h.startBackend()
	o.awaitNames("failing", failing, "empty", "maintenance")
}

// TestClientsPorts: if it is not known where clients arrive, a port counts as closed only if HAProxy listens there at
// none of its addresses.
func TestClientsPorts(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	h := startHAProxy(t, "frontend www\nfrontend second\n  bind OTHER\n  default_backend app", "-db")
	www, second := netip.MustParseAddrPort(h.www), netip.MustParseAddrPort(h.other)
	elsewhere := netip.MustParseAddr("127.0.0.9") // HAProxy does not listen at this address
	o := h.observeSite(Site{Host: elsewhere, Ports: []uint16{www.Port(), second.Port()}})
	both := slices.Sorted(slices.Values([]string{fmt.Sprint("port ", www.Port()), fmt.Sprint("port ", second.Port())}))
	open := func(b fsm.Backend) bool { return b.Port && b.State == fsm.BackendWorks }
	o.awaitNames("open", open, both...)
	h.admin("disable frontend second")
	o.awaitNames("closed", func(b fsm.Backend) bool { return b.Failing && b.Proven }, fmt.Sprint("port ", second.Port()))
	h.admin("enable frontend second")
	o.awaitNames("open", open, both...)
}

// TestTooManyBackends: beyond the limit the check warns, and moves nothing.
func TestTooManyBackends(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	h := startHAProxy(t, "", "-db")
	o := h.observe()
	var many strings.Builder
	for i := range proxies.MaxBackends {
		fmt.Fprintf(&many, "\nbackend site%d\n  server s 127.0.0.1:1", i)
	}
	h.edit("\nbackend app", many.String()+"\nbackend app")
	h.run("-db", "-sf", fmt.Sprint(h.worker()))
	if s := o.becomes("too many", func(s Status) bool { return s.Warn && strings.Contains(s.Output, "beyond buoy's limit") }); !s.OK || s.Weight != 0 {
		t.Errorf("%+v", s)
	}
}

// TestMonitorRule: clients do not get errors only because the monitor URL answers 503.
func TestMonitorRule(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	for name, test := range map[string]struct {
		rule    string
		missing []string
	}{
		"all backends work":         {"{ table_cnt(out) gt 0 }", nil},
		"a backend without clients": {"{ table_cnt(out) gt 0 } { nbsrv(unused) lt 1 }", []string{"unused"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unused := ""
			if test.missing != nil {
				unused = "\nbackend unused\n  server s OTHER check inter 100ms"
			}
			h := startHAProxy(t, "frontend www\n  monitor fail if "+test.rule+"\nbackend out\n  stick-table type string len 9 size 9"+unused, "-db")
			o := h.observe()
			h.admin("set table out key x")
			s := o.becomes("degraded", func(s Status) bool {
				return s.Warn && slices.Equal(s.Missing, test.missing)
			})
			if s.Weight != -20 || !s.Service.MonitorFails || s.AllServersDown || s.NoServer != (test.missing != nil) {
				t.Errorf("%+v", s)
			}
		})
	}
}
