package healthcheck

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

func checkPatiently(t *testing.T, c Checker) Result {
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Patience)
	defer cancel()
	return c.Check(ctx)
}

func TestUnknownPathIsTolerated(t *testing.T) {
	t.Parallel()
	wanted := map[int]string{
		200: "", 302: fsm.CauseMonitorURL, 404: fsm.CauseMonitorURL, 500: fsm.CauseDataPath, 502: fsm.CauseDataPath,
	}
	rules := "frontend www"
	for status := range wanted {
		rules += fmt.Sprintf("\n  http-request return status %d if { path /%[1]d }", status)
	}
	h := startHAProxy(t, rules, "-W")
	for status, cause := range wanted {
		c := NewHAProxy(h.socket, fmt.Sprintf("http://%s/%d", h.www, status), -20)
		defer c.Close()
		c.MonitorOptional = TolerateUnknownPath
		if r := checkPatiently(t, c); r.Cause != cause || (r.State == HardFailure) != (status >= 500) {
			t.Errorf("status %d: %+v, want the cause %q", status, r, cause)
		}
	}
}

// TestFoundMonitorBelongsToOneProcess has a URL at which nothing listens, as after a reload that has moved a frontend.
func TestFoundMonitorBelongsToOneProcess(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-W")
	var site Site
	c := NewHAProxy(h.socket, "", -20)
	defer c.Close()
	c.FindsMonitor, c.Site = true, func() Site { return site }
	first := checkPatiently(t, c)
	if first.State != Healthy {
		t.Fatalf("without a URL: %+v", first)
	}
	closed := "http://" + testutil.FreePort(t).String() + "/buoy-health"
	site.Monitor = FoundMonitor{URL: closed, Process: first.Process + 1}
	if r := checkPatiently(t, c); r.State != Healthy {
		t.Errorf("with the URL of another process: %+v", r)
	}
	site.Monitor.Process = first.Process
	if r := checkPatiently(t, c); r.Cause != fsm.CauseDataPath {
		t.Errorf("with the URL of this process: %+v", r)
	}
	site.Ports = []uint16{netip.MustParseAddrPort(h.www).Port()}
	if r := checkPatiently(t, c); r.State != Healthy {
		t.Errorf("while clients use only another port: %+v", r)
	}
	for _, ports := range [][]uint16{{parseMonitorAddress(closed).Port()}, site.Ports} {
		site.Ports = ports
		if r := checkPatiently(t, c); r.Cause != fsm.CauseDataPath {
			t.Errorf("clients have used the URL's port, and now use %v: %+v", ports, r)
		}
	}
}

// TestAnotherProgramAtTheMonitorURL has a web server that has taken the port of a dead HAProxy.
func TestAnotherProgramAtTheMonitorURL(t *testing.T) {
	t.Parallel()
	for status, findsMonitor := range map[int]bool{http.StatusNotFound: false, http.StatusOK: true} {
		answer := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
		server := httptest.NewServer(http.HandlerFunc(answer))
		defer server.Close()
		c := NewHAProxy(filepath.Join(t.TempDir(), "admin.sock"), server.URL, 0)
		defer c.Close()
		c.MonitorOptional, c.FindsMonitor, c.processName = TolerateUnknownPath, findsMonitor, "no-such-program"
		c.Site = func() Site { return Site{Monitor: FoundMonitor{URL: server.URL}} }
		if r := checkPatiently(t, c); r.State != HardFailure {
			t.Errorf("status %d: %+v, want a hard failure", status, r)
		}
	}
}
