package healthcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck/proxies"
)

// TestTableOnScheduleIsNotOverdue: a large table is read seldom, and one failure of the socket in between changes nothing.
func TestTableOnScheduleIsNotOverdue(t *testing.T) {
	h := NewHAProxy("unused", "", -20)
	later := time.Now().Add(time.Hour) // so no reading is due, however slow this machine is
	h.table.history.Update(proxies.Request{Overview: true}, proxies.Table{PID: 7}, later)
	details, _ := h.table.history.NextRequest(7, h.Site().Demand, later)
	h.table.history.Update(details, proxies.Table{PID: 7}, later)
	h.table.pid = 7
	h.table.noteWaiting(time.Now().Add(-time.Minute))
	if !h.table.isOverdue(time.Now()) {
		t.Error("not overdue while the socket fails")
	}
	h.refreshTable(t.Context(), socketResult{answer: answered, info: processInfo{pid: 7}})
	if h.table.isOverdue(time.Now()) {
		t.Error("overdue although no reading is due")
	}
}

// TestListOfMissingBackendsFits: the output is never cut before it says how many more there are.
func TestListOfMissingBackendsFits(t *testing.T) {
	h := NewHAProxy("unused", "", -20)
	h.table.pid = 7
	for range 2000 {
		h.table.missing = append(h.table.missing, strings.Repeat("n", 64))
	}
	r := h.addBackends(Result{State: Healthy, Output: "process 7 answers"}, socketResult{answer: answered, info: processInfo{pid: 7}}, false)
	if !strings.HasSuffix(formatOneLine(r.Output), " and 1,997 more") || r.MissingTotal != 2000 {
		t.Errorf("%+v", r)
	}
}

// TestCertificateInTheService: the state is that of the present process, and does not change the state of port 443.
func TestCertificateInTheService(t *testing.T) {
	var table tableReader
	start := time.Now()
	for second, step := range []struct {
		pid, loadedAfter int
		state            fsm.CertificateState
	}{
		{1, 0, fsm.CertificateValid},
		{1, 0, fsm.CertificateExpired},
		{2, 2, fsm.CertificateUnchecked},
		{2, 2, fsm.CertificateExpired},
	} {
		var loadedAt time.Time
		certificate := func(at time.Time) fsm.CertificateState { loadedAt = at; return step.state }
		table.running = &reading{
			request: proxies.Request{Overview: true, Details: true}, site: Site{IsStandby: true, Certificate: certificate},
			cancel: func() {}, table: proxies.Table{PID: step.pid},
			ports: map[uint16]portProbe{80: {state: portOpen}, 443: {state: portOpen}},
			at:    start.Add(time.Duration(second) * time.Second),
		}
		table.finishReading(t.Context())
		http, _ := table.service.FindBackend("port 80")
		https, _ := table.service.FindBackend(fsm.HTTPSPort)
		if table.service.Certificate != step.state || https.State != fsm.BackendWorks || https.Failing || http.Failing {
			t.Errorf("%+v: %+v", step, table.service)
		}
		if got := loadedAt.Sub(start); got != time.Duration(step.loadedAfter)*time.Second {
			t.Errorf("%+v: the process counts as loaded after %v", step, got)
		}
	}
}
