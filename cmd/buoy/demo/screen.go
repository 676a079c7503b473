package demo

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
)

// screen prints the timeline. On a terminal it also keeps a table up to date below it. It is safe for
// concurrent use.
type screen struct {
	out   io.Writer
	width int // in columns; 0 if out is not a terminal, and then no table is shown
	begun time.Time

	mu   sync.Mutex
	rows []string // the rows of the table that is on the screen
}

func newScreen(out io.Writer) *screen {
	return &screen{out: out, width: output.Width(out), begun: time.Now()}
}

// printEvent adds a line to the timeline, with the time since the start.
func (s *screen) printEvent(format string, args ...any) {
	line := fmt.Sprintf("%6.2fs  %s\n", time.Since(s.begun).Seconds(), fmt.Sprintf(format, args...))
	s.printText(line)
}

// printText adds text to the timeline, without a time.
func (s *screen) printText(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redraw(text, s.rows)
}

// setTable replaces the table on the screen. With nil, it removes the table.
func (s *screen) setTable(rows []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redraw("", rows)
}

// redraw replaces the table with text and, below it, the new table. It writes only once, so the screen does not
// flicker.
func (s *screen) redraw(text string, rows []string) {
	var b strings.Builder
	if n := len(s.rows); n > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\x1b[J", n) // Move up to the table's first line, and clear the screen from there.
	}
	b.WriteString(text)
	s.rows = rows
	for _, row := range s.rows {
		// A row that wraps would take two lines, and the next redraw would not go up far enough.
		runes := []rune(row)
		b.WriteString(string(runes[:min(len(runes), s.width-1)]) + "\n")
	}
	_, _ = io.WriteString(s.out, b.String())
}

// buildStatusTable returns the rows of the table, from the status of the first daemon that answers.
func buildStatusTable(ctx context.Context, c *sandbox.Cluster) []string {
	rows := []string{"", fmt.Sprintf("  the cloud says: %s → %s", sandbox.Address, cmp.Or(c.Holder(), "no member"))}
	for _, n := range c.Nodes() {
		status, err := n.Status(ctx)
		if err != nil || len(status.Members) == 0 {
			continue
		}
		rows = append(rows, fmt.Sprintf("  %-7s %-12s %-9s %s", "member", "state", "priority", "why"))
		for _, m := range status.Members {
			rows = append(rows, fmt.Sprintf("  %-7s %-12s %-9d %s", m.ID, m.State, m.EffectivePriority, describeIneligibility(m)))
		}
		return rows
	}
	return append(rows, "  no daemon answers")
}

// describeIneligibility returns what keeps a member from holding the address, or "" if nothing does.
func describeIneligibility(m view.Member) string {
	for _, check := range m.Checks {
		if !check.OK {
			return check.Name + ": " + check.Output
		}
	}
	return m.Reason
}

// describeOutage returns how many requests failed, and how long the service was down.
func describeOutage(o sandbox.Outage) string {
	if o.Failed == 0 {
		return fmt.Sprintf("no request of %d failed", o.Requests)
	}
	return fmt.Sprintf("%d of %d requests failed, service down for %d ms", o.Failed, o.Requests, o.Down.Milliseconds())
}

// describeStages returns how long each stage of a move took.
func describeStages(t view.Transition) string {
	s := t.StagesMS
	bridge := ""
	if s.Bridge > 0 {
		bridge = fmt.Sprintf("bridge %.1f + ", s.Bridge)
	}
	return fmt.Sprintf("detect %.1f + elect %.1f + %sclaim %.1f + confirm %.1f = %.1f ms (%s)",
		s.Detect, s.Elect, bridge, s.Claim, s.Confirm, s.Total, t.Reason)
}

// printSuggestions prints what to try while --keep leaves the sandbox running.
func (d *demo) printSuggestions() {
	c, lb1, lb2 := d.cluster, d.cluster.Node("lb1"), d.cluster.Node("lb2")
	d.screen.printText(fmt.Sprintf(`
It keeps running until Ctrl-C; then everything is removed. Try, in another terminal:

  %[1]s
  %[6]s status --watch
  %[6]s transfer lb1
  curl -i %[3]s
  kill -9 %[4]d      # the HAProxy of lb2, which holds the address
  kill -9 %[5]d      # the daemon of lb1
  less %[2]s/lb1/buoy.log     # and buoy.yaml, haproxy.cfg of each node next to it

The status page, for a browser: http://%[7]s/
`, d.formatExportCommand(lb1), c.Dir, c.URL, lb2.HAProxy.PID(), lb1.Daemon.PID(), filepath.Base(d.binary), lb2.HTTPAddress))
}

// formatExportCommand returns the shell command that points all later buoy commands at the node n.
func (d *demo) formatExportCommand(n *sandbox.Node) string {
	line := "export BUOY_CONFIG=" + n.ConfigFile()
	if os.Getenv("BUOY_SOCKET") != "" { // This variable would override the configuration.
		line += " BUOY_SOCKET="
	}
	if found, err := exec.LookPath(filepath.Base(d.binary)); err != nil || found != d.binary {
		line += fmt.Sprintf(" PATH='%s':$PATH", filepath.Dir(d.binary))
	}
	return line
}
