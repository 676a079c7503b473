package healthcheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck/proxies"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// FuzzShowInfo: any answer to `show info` is either refused, or gives a result in printable text.
func FuzzShowInfo(f *testing.F) {
	f.Add("Name: HAProxy\nPid: 7\nStopping: 0\nMaxconn: 100\nCurrConns: 3\n")
	f.Add("Pid: 7\r\nStopping: 1\r\n")
	f.Add("Pid: 99999999999999999999\nSslRate: 5\nSslRateLimit: 5\n")
	f.Add("Pid: -1\n")
	f.Add("Unknown command\x1b[2J\xff")
	f.Fuzz(func(t *testing.T, reply string) {
		info, err := parseInfo(reply)
		if err != nil {
			if !errors.Is(err, errNotHAProxy) {
				t.Errorf("got %v, want errNotHAProxy", err)
			}
			return
		}
		if info.pid <= 0 {
			t.Errorf("the PID %d is accepted", info.pid)
		}
		expectPrintableResults(t, NewHAProxy("", "", -20), info)
	})
}

// FuzzStatistics: any series of answers to `show stat` passes through the history to results that a member can report. A zero
// byte separates the answers, and seconds is the time between two readings.
func FuzzStatistics(f *testing.F) {
	for _, mode := range []string{"http", "tcp"} {
		working := formatStatistics(7, mode, "UP", 0, 0) + "\x00" + formatStatistics(7, mode, "UP", 50, 0) + "\x00"
		f.Add(working+formatStatistics(7, mode, "DOWN", 50, 50), uint8(1))
		f.Add(working+formatStatistics(8, mode, "MAINT", 0, 0), uint8(200))
		f.Add(working+formatStatistics(7, mode, "UP", math.MaxInt, math.MinInt), uint8(3))
	}
	f.Add(strings.ReplaceAll(formatStatistics(7, "http", "DOWN", 0, 9), "app", "\"a,\n\x1b"+strings.Repeat("é", 40)+`"`), uint8(9))
	f.Fuzz(func(t *testing.T, answers string, seconds uint8) {
		h := NewHAProxy("", "", -20)
		site := Site{Demand: fsm.Demand{Backends: []fsm.Usage{{Name: "app", Size: 5}}}}
		now := time.Unix(1e9, 0)
		for answer := range strings.SplitSeq(answers, "\x00") {
			table, err := proxies.Parse(strings.NewReader(answer), true)
			if err != nil || table.PID == 0 {
				continue
			}
			for range 2 { // The first reading of a process has no details.
				now = now.Add(time.Duration(seconds) * time.Second)
				request, _ := h.table.history.NextRequest(table.PID, site.Demand, now)
				h.table.running = &reading{request: request, site: site, cancel: func() {}, table: table, at: now}
				h.table.finishReading(t.Context())
				if h.table.history.WantsRequests(false, now) {
					h.table.history.NoteRequests(1, now)
				}
			}
			expectPrintableResults(t, h, processInfo{pid: table.PID, limitReached: table.Frontends.Full, servers: h.table.servers})
		}
	})
}

// expectPrintableResults evaluates info with each kind of answer of the monitor URL.
func expectPrintableResults(t *testing.T, h *HAProxy, info processInfo) {
	t.Helper()
	socket := socketResult{answer: answered, info: info}
	for _, monitor := range []monitorResult{{}, {requested: true, answer: silent}, {requested: true, answer: answered, status: 503}} {
		result := h.addBackends(evaluateAnswers(socket, monitor, h.softWeight), socket, monitor.status == 503)
		text := result.Output + strings.Join(result.Missing, " ")
		for _, backend := range result.Service.Backends {
			text += backend.Name
		}
		if text != oneline.Clean(text) {
			t.Errorf("%q is not printable", text)
		}
		if _, err := json.Marshal(result.Service); err != nil {
			t.Errorf("the result cannot be reported: %v", err)
		}
	}
}

// formatStatistics returns the overview and the details of a HAProxy with one server, after so many good and failed requests.
// proxies/columns.go names the columns.
func formatStatistics(pid int, mode, status string, good, failed int) string {
	active := 0
	if status == "UP" {
		active = 1
	}
	formatLine := func(name, status string, kind, active int) string {
		columns := make([]string, 84)
		for i, value := range map[int]any{
			0: name, 4: 1, 6: 9, 7: good + failed, 9: good, 13: failed, 17: status, 18: 1, 19: active, 21: 0, 23: 60, 27: 3,
			32: kind, 36: "L4OK", 40: good, 43: failed, 48: good + failed, 75: mode,
		} {
			columns[i] = fmt.Sprint(value)
		}
		return strings.Join(columns, ",") + "\n"
	}
	frontend := formatLine("web", "OPEN", 0, 0)
	backend := formatLine("app", status, 1, active)
	server := formatLine("app", status, 2, 1)
	return fmt.Sprintf("Pid: %d\n# pxname\n%s%s# pxname\n%s%s", pid, frontend, backend, server, backend)
}
