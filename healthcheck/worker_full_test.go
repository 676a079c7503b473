//go:build full

package healthcheck

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestSocketIsLost: HAProxy serves on, so this is a warning. Its end is noticed at once, also after a reload and by a
// check that has never had an answer.
func TestSocketIsLost(t *testing.T) {
	t.Parallel()
	for name, lose := range lost {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := startHAProxy(t, "", "-W")
			h.monitor = ""
			o := h.observe()
			o.undisturbed(func() { lose(h) })
			o.warns()

			worker := o.status().Process
			o.undisturbed(func() {
				h.reloadMaster(worker)
				testutil.Eventually(h.t, "the new worker is watched", func() bool { return o.status().Process != worker })
			})
			restarted := h.observe()
			restarted.warns()
			if a, b := o.status().Process, restarted.status().Process; a != b {
				t.Errorf("the checks watch the processes %d and %d", a, b)
			}

			worker = o.status().Process
			h.signal(worker, syscall.SIGSTOP)
			o.becomes("fault", fault)
			h.signal(worker, syscall.SIGCONT)
			o.becomes("ok", ok)
			restarted.becomes("ok", ok)

			h.signal(worker, syscall.SIGKILL)
			o.dies()
			restarted.dies()
			h.run("-W")
			o.becomes("ok after a restart", ok)
		})
	}
}

// TestWorkerThatStartsDuringTheSearch: a reload that the check has to follow without the statistics socket does not look like the
// end of HAProxy.
func TestWorkerThatStartsDuringTheSearch(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-W")
	old := h.observe().status().Process

	worker := 0
	for p := range NewHAProxy(h.socket, "", 0).findCandidateWorkers(true) {
		if worker == 0 { // The processes have been listed.
			h.reloadMaster(old)
			testutil.Eventually(t, "a new worker answers", func() bool {
				worker = checkSocket(t.Context(), h.socket, showInfo).info.pid
				return worker != old && worker != 0
			})
		}
		if p.ID() == worker {
			return
		}
	}
	t.Errorf("the new worker %d was not found", worker)
}

// TestSocketIsNoLongerConfigured: after the reload, another process serves, and the old file refuses connections.
func TestSocketIsNoLongerConfigured(t *testing.T) {
	t.Parallel()
	h := startHAProxy(t, "", "-db")
	h.monitor = ""
	o := h.observe()
	old := o.status().Process
	o.undisturbed(func() {
		h.edit("stats socket", "#")
		h.run("-db", "-sf", fmt.Sprint(old))
		testutil.Eventually(h.t, "the new process is watched", func() bool { return o.status().Process != old })
	})
	h.hold(1, "tcp", h.www, "GET /hold HTTP/1.1\r\nHost: x\r\n\r\n")
	after := checkMonitor(t.Context(), "http://"+h.www+"/buoy-health", RequestOptions{})
	if after.answer != answered {
		t.Fatal(after)
	}
	worker := o.status().Process
	h.signal(worker, syscall.SIGUSR1)
	o.failsBy(fsm.CauseGone)
	if err := syscall.Kill(worker, 0); err != nil {
		t.Errorf("the process was to serve its last client, not to end: %v", err)
	}
}
