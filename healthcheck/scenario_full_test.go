//go:build full

package healthcheck

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestHungAndAwake(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-W")
	o := h.observe()
	worker := h.worker()

	// A master that stands still serves nothing and harms nothing.
	o.undisturbed(func() { h.signal(h.cmd.Process.Pid, syscall.SIGSTOP) })
	h.signal(h.cmd.Process.Pid, syscall.SIGCONT)

	h.signal(worker, syscall.SIGSTOP)
	o.failsBy(fsm.CauseHung)
	h.signal(worker, syscall.SIGCONT)
	o.becomes("ok", ok)
	if n := o.count(because(fsm.CauseGone)); n > 0 {
		t.Errorf("%d runs have reported a death that was none", n)
	}
}

func TestSoftStop(t *testing.T) {
	t.Parallel()
	t.Run("idle", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "", "-db")
		o := h.observe()
		h.signal(h.worker(), syscall.SIGUSR1)
		o.dies()
	})
	t.Run("draining", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "", "-db")
		o := h.observe()
		h.hold(1, "tcp", h.www, "GET /hold HTTP/1.1\r\nHost: x\r\n\r\n")
		h.waitGood()
		h.signal(h.cmd.Process.Pid, syscall.SIGUSR1)
		o.failsBy(fsm.CauseGone)
		if err := syscall.Kill(h.cmd.Process.Pid, 0); err != nil {
			t.Errorf("the process was to drain, not to end: %v", err)
		}
	})
	t.Run("with grace it says so", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "grace 60s", "-db")
		o := h.observe()
		h.signal(h.cmd.Process.Pid, syscall.SIGUSR1)
		o.failsBy(fsm.CauseStopping)
	})
}

func TestFrontendTakenDown(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-W")
	o := h.observe()
	h.admin("disable frontend www") // refuses
	o.failsBy(fsm.CauseDataPath)
	h.admin("enable frontend www")
	o.becomes("ok", ok)
	h.admin("shutdown frontend www") // the master keeps the listener, but does not accept
	o.failsBy(fsm.CauseDataPath)
}

func TestE2ESixtyReloadsUnderLoad(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-W")
	o := h.observe()
	var served, failed atomic.Int64
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
			for {
				select {
				case <-stop:
					return
				default:
				}
				resp, err := client.Get("http://" + h.www + "/")
				if err != nil {
					failed.Add(1)
					continue
				}
				resp.Body.Close()
				served.Add(1)
			}
		})
	}
	o.undisturbed(func() {
		for range 60 {
			h.reload(h.reloadMaster)
		}
		close(stop)
		clients.Wait()
	})
	t.Logf("%d requests served, %d failed", served.Load(), failed.Load())
	if served.Load() == 0 {
		t.Error("there was no load")
	}
	testutil.Eventually(t, "the check knows the current worker", func() bool { return o.status().Process == h.worker() })
	// A signal that was repeated for a slow master may still cause another reload. HAProxy would then survive the end of this
	// worker, but no worker survives the master.
	h.signal(h.cmd.Process.Pid, syscall.SIGKILL)
	o.dies()
}

func TestReloadsInOtherModes(t *testing.T) {
	t.Parallel()
	t.Run("-sf", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "", "-db")
		o := h.observe()
		last := 0
		o.undisturbed(func() {
			for range 5 {
				h.reload(func(old int) {
					if old != last { // once: each process that is started serves on
						h.run("-db", "-x", h.socket, "-sf", fmt.Sprint(old))
					}
					last = old
				})
			}
		})
		newest := h.workers[len(h.workers)-1]
		testutil.Eventually(t, "the check knows the newest worker", func() bool { return o.status().Process == newest })
		h.signal(newest, syscall.SIGKILL)
		o.dies()
	})
	t.Run("-Ws", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "", "-Ws")
		o := h.observe()
		o.undisturbed(func() {
			for range 5 {
				h.reload(h.reloadMaster)
			}
		})
	})
	t.Run("broken configuration", func(t *testing.T) {
		t.Parallel()
		h := startHAProxy(t, "", "-W")
		o := h.observe()
		worker := h.worker()
		o.undisturbed(func() {
			h.configure("no such keyword")
			h.reloadMaster(worker)
			testutil.Eventually(h.t, "HAProxy names the line", func() bool { return strings.Contains(h.log.String(), filepath.Join(h.dir, "cfg")+":") })
		})
		if h.worker() != worker {
			t.Error("the old worker was to serve on")
		}
		o.undisturbed(func() {
			h.configure("")
			h.reload(h.reloadMaster)
		})
	})
}

// Load alone never moves the address, and a busy socket is no failure.
func TestExhaustion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit, cause string
		sessions     int
		network      string
	}{
		"global maxconn":     {"set maxconn global 10", fsm.CauseSaturated, 12, "tcp"},
		"frontend maxconn":   {"set maxconn frontend www 10", fsm.CauseSaturated, 12, "tcp"},
		"stats socket slots": {"", fsm.CauseSocket, 10, "unix"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := startHAProxy(t, "", "-db")
			o := h.observe()
			address := h.socket
			if c.network == "tcp" {
				address = h.www
				h.admin(c.limit)
			}
			o.undisturbed(func() {
				h.hold(c.sessions, c.network, address, "")
				testutil.Eventually(h.t, "the condition is seen", func() bool { return o.count(because(c.cause)) > 2 })
			})
			if n := o.count(isHard); n > 1 { // one: between the first connection and the last
				t.Errorf("%d hard runs", n)
			}
		})
	}
}

func TestNoBackendsLowersTheWeightAfterAWhile(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-db")
	o := h.observe()
	h.backend.Close()
	s := o.becomes("degraded", func(s Status) bool { return !s.OK })
	if s.Fault || !s.Warn || s.Weight != -20 || s.Detect < SoftDelay {
		t.Errorf("got %+v, want weight -20 after %s, no fault", s, SoftDelay)
	}
	h.startBackend()
	if s := o.becomes("ok", ok); s.Warn || s.Weight != 0 {
		t.Errorf("got %+v", s)
	}
}
