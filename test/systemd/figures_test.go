//go:build machines

package systemd

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/lab/report"
)

// requireMeasuring skips the test unless test/measure runs it. A measurement needs an idle machine, and may rewrite the manual.
func requireMeasuring(t *testing.T) {
	t.Helper()
	if os.Getenv("BUOY_TESTS") != "figures" {
		t.Skip("run it with: make -C test measure")
	}
}

// TestFiguresOfAMonth measures what clients notice of an ordinary month, and writes the table into docs/benchmarks.md.
func TestFiguresOfAMonth(t *testing.T) {
	requireMeasuring(t)
	load, _, _ := strings.Cut(string(read(t, "/proc/loadavg")), " ")
	s, _ := onDigitalOcean(t, 5*time.Second)
	s.setUp()
	var b bytes.Buffer
	b.WriteString("| Operations | Failed requests | Longest gap | Moves | Downloads cut |\n| --- | --: | --: | --: | --: |\n")
	for _, r := range mergeAlikeRows(s.month()) {
		cut := 0
		if r.cut {
			cut = 1
		}
		fmt.Fprintf(&b, "| %s | %d | %d ms | %d | %d |\n", r.operation, r.failed, r.gap.Round(time.Millisecond).Milliseconds(), r.moves, cut)
	}
	fmt.Fprintf(&b, "\nMeasured on %s on %d cores, load %s, by `make -C test measure TABLE=month`.\n",
		time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), load)
	t.Logf("\n%s", &b)
	publish(t, "docs/benchmarks.md", "month", b.Bytes())
}

// mergeAlikeRows returns one row for all operations whose results differ only in the gap. That row has the longest gap.
func mergeAlikeRows(rows []row) (merged []row) {
	for _, r := range rows {
		i := slices.IndexFunc(merged, func(m row) bool { return m.failed == r.failed && m.moves == r.moves && m.cut == r.cut })
		if i < 0 {
			merged = append(merged, r)
			continue
		}
		merged[i].operation += "; " + r.operation
		merged[i].gap = max(merged[i].gap, r.gap)
	}
	return merged
}

// publish writes figures into a block of a page.
func publish(t *testing.T, page, block string, figures []byte) {
	t.Helper()
	text, err := report.Update(read(t, page), block, figures)
	if err == nil {
		err = os.WriteFile(page, text, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// haproxy returns the process ID, as this host sees it, of m's oldest or newest HAProxy process.
func (m *machine) haproxy(which string) int {
	m.t.Helper()
	out, err := exec.Command("pgrep", which, "--ns", strconv.Itoa(m.systemd.PID()), "--nslist", "pid", "haproxy").Output()
	m.must(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
	m.must(err)
	return pid
}
