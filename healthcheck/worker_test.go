package healthcheck

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// lost says how the statistics socket of a HAProxy that serves gets lost.
var lost = map[string]func(*haproxy){
	"missing": func(h *haproxy) {
		if err := os.Remove(h.socket); err != nil {
			h.t.Fatal(err)
		}
	},
	"refused": func(h *haproxy) {
		old := h.socket + ".old"
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: old, Net: "unix"})
		if err != nil {
			h.t.Fatal(err)
		}
		l.SetUnlinkOnClose(false)
		l.Close()
		if err := os.Rename(old, h.socket); err != nil {
			h.t.Fatal(err)
		}
	},
}

// warns waits for the warning about the socket, and fails if there was a fault.
func (o *observed) warns() {
	o.t.Helper()
	s := o.becomes("a warning", func(s Status) bool { return s.Warn })
	if !s.OK || !strings.Contains(s.Output, "restart HAProxy") || o.count(isHard) > 0 {
		o.t.Errorf("got %+v after %+v, want a warning that names the remedy", s, o.hard())
	}
}

// TestSocketIsForbidden: buoy need not see which files HAProxy has open.
func TestSocketIsForbidden(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-db")
	known, restarted := NewHAProxy(h.socket, "", 0), NewHAProxy(h.socket, "", 0)
	defer known.Close()
	defer restarted.Close()
	if r := within(t, time.Minute, known); r.State != Healthy {
		t.Fatal(r)
	}
	if err := os.Chmod(h.socket, 0); err != nil {
		t.Fatal(err)
	}
	asUser(t, func() {
		for name, c := range map[string]*HAProxy{"known": known, "restarted": restarted} {
			r := within(t, time.Minute, c)
			if r.Cause != fsm.CauseSocket || !strings.Contains(r.Output, "permission denied: add buoy to the group") {
				t.Errorf("%s: got %+v, want a warning that names the remedy", name, r)
			}
		}
		worker := known.worker
		h.signal(worker.pid, syscall.SIGKILL)
		testutil.Eventually(t, "HAProxy has ended", func() bool { return !worker.isRunning() })
		for name, c := range map[string]*HAProxy{"known": known, "restarted": restarted} {
			if r := within(t, time.Minute, c); r.Cause != fsm.CauseGone {
				t.Errorf("%s: got %+v, want a fault", name, r)
			}
		}
	})
}

// TestWorkerThatEndsDuringACheckIsNotForgotten: the check has seen the worker, which is gone before the check can watch it again.
func TestWorkerThatEndsDuringACheckIsNotForgotten(t *testing.T) {
	t.Parallel()
	worker := exec.CommandContext(t.Context(), "sleep", "600")
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	h := NewHAProxy(t.TempDir()+"/missing.sock", "", 0)
	defer h.Close()
	h.watchWorker(worker.Process.Pid)
	if err := worker.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = worker.Wait() // It reports the signal.
	<-h.Events()

	h.watchWorker(worker.Process.Pid)
	if r := h.Check(t.Context()); !r.Certain {
		t.Errorf("the end of the worker is not certain: %+v", r)
	}
}
