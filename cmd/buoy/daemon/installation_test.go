package daemon

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// watchedSite is an installationWatcher beside a HAProxy with one frontend.
type watchedSite struct {
	installationWatcher
	process  int
	port     uint16
	file     string
	reported []*fsm.ClientPorts
	logged   bytes.Buffer
}

// watchSite starts HAProxy, and then adds size bytes of redirects to its file.
func watchSite(t *testing.T, size int) *watchedSite {
	t.Helper()
	at := testutil.FreePort(t)
	haproxy := testutil.StartHAProxy(t, "user", fmt.Sprintf(
		"defaults\n mode http\n timeout client 5s\nfrontend www\n bind %s\n http-request return status 200\n", at))
	s := &watchedSite{process: haproxy.Pid, port: at.Port()}
	s.file = filepath.Join(filepath.Dir(haproxy.Socket), "haproxy.cfg")
	text, err := os.ReadFile(s.file)
	if err == nil {
		err = os.WriteFile(s.file, append(text, testutil.ConfigShapes[0].Generate(size)...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg := &config.Config{Node: config.Node{ID: "lb1", Advertise: at}, FloatingIPs: []netip.Addr{at.Addr()}}
	s.installationWatcher = installationWatcher{
		config:      func() *config.Config { return cfg },
		status:      func(context.Context) view.Diagnosis { return view.Diagnosis{} },
		checks:      func() []healthcheck.Status { return []healthcheck.Status{{Process: s.process}} },
		reportPorts: func(ports *fsm.ClientPorts) { s.reported = append(s.reported, ports) },
		monitor:     &monitorTracker{log: hclog.NewNullLogger()}, sites: new(wiring.HAProxySites), hasRead: func() {},
		log: hclog.New(&hclog.LoggerOptions{Output: &s.logged}), arrivals: new(arrivalCache),
	}
	return s
}

func TestLargeFileIsWatchedUpToTheLimit(t *testing.T) {
	s := watchSite(t, 2<<20)
	s.findFaults(t.Context())
	if ports := s.reported[0]; ports == nil || len(ports.Served) != 1 || ports.Served[0][0] != s.port {
		t.Errorf("the ports of a large file: %+v", ports)
	}
	if err := os.Truncate(s.file, textfile.MaxHAProxy+1); err != nil {
		t.Fatal(err)
	}
	s.findFaults(t.Context())
	s.findFaults(t.Context())
	if log := s.logged.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "larger than 32 MiB") {
		t.Errorf("want one warning about the limit:\n%s", log)
	}
}

func TestDeathDuringTheParseKeepsThePorts(t *testing.T) {
	s := watchSite(t, 0)
	alive := []healthcheck.Status{{Process: s.process}}
	s.checks = func() (statuses []healthcheck.Status) {
		statuses, alive = alive, nil
		return statuses
	}
	if s.findFaults(t.Context()); len(s.reported) > 0 {
		t.Errorf("the ports of a dead HAProxy are reported: %+v", s.reported[0])
	}
}

// diesAt is a check that fails from this time on.
type diesAt time.Time

func (d diesAt) Check(context.Context) healthcheck.Result {
	if time.Now().Before(time.Time(d)) {
		return healthcheck.Result{State: healthcheck.Healthy}
	}
	return healthcheck.Result{}
}

func TestFaultEndsTheWaitForTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		death := time.Now().Add(100 * time.Millisecond)
		monitor := healthcheck.NewMonitor([]healthcheck.Spec{{
			Name: "haproxy", Interval: 10 * time.Millisecond, Timeout: time.Second, Rise: 1, Fall: 1,
			Checker: diesAt(death),
		}}, nil)
		go monitor.Run(t.Context())
		awaitDefaultPorts(t.Context(), nil, time.Now().Add(firstReadingTimeout), monitor)
		if late := time.Since(death); late < 0 || late > 10*time.Millisecond {
			t.Errorf("the wait ends %v after HAProxy's death", late)
		}
	})
}
