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

// screen prints the timeline. On a terminal it also keeps a table up to date below it. Safe for concurrent use.
type screen struct {
	out   io.Writer
	width int // in letters; 0: no terminal, and therefore no table
	begun time.Time

	mu   sync.Mutex
	rows []string // of the table on the screen
}

func newScreen(out io.Writer) *screen {
	return &screen{out: out, width: output.Width(out), begun: time.Now()}
}

// say adds a line to the timeline.
func (s *screen) say(format string, args ...any) {
	line := fmt.Sprintf("%6.2fs  %s\n", time.Since(s.begun).Seconds(), fmt.Sprintf(format, args...))
	s.print(line)
}

// print adds text without a time.
func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redraw(text, s.rows)
}

// table replaces the table; nil removes it.
func (s *screen) table(rows []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redraw("", rows)
}

// redraw replaces the table with text and, below it, the new table. It writes only once, so the screen does not
// flicker.
func (s *screen) redraw(text string, rows []string) {
	var b strings.Builder
	if n := len(s.rows); n > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\x1b[J", n) // up to its first line, then clear to the end
	}
	b.WriteString(text)
	s.rows = rows
	for _, row := range s.rows {
		// Cut, because a row that wraps takes two lines, and the next redraw would not go up far enough.
		runes := []rune(row)
		b.WriteString(string(runes[:min(len(runes), s.width-1)]) + "\n")
	}
	_, _ = io.WriteString(s.out, b.String())
}

// statusTable shows the status that the first daemon to answer reports.
func statusTable(ctx context.Context, c *sandbox.Cluster) []string {
	rows := []string{"", fmt.Sprintf("  the cloud says: %s → %s", sandbox.Address, cmp.Or(c.Holder(), "no member"))}
	for _, n := range c.Nodes() {
		status, err := n.Status(ctx)
		if err != nil || len(status.Members) == 0 {
			continue
		}
		rows = append(rows, fmt.Sprintf("  %-7s %-12s %-9s %s", "member", "state", "priority", "why"))
		for _, m := range status.Members {
			rows = append(rows, fmt.Sprintf("  %-7s %-12s %-9d %s", m.ID, m.State, m.EffectivePriority, why(m)))
		}
		return rows
	}
	return append(rows, "  no daemon answers")
}

// why returns what keeps a member from holding the address; "" if nothing does.
func why(m view.Member) string {
	for _, check := range m.Checks {
		if !check.OK {
			return check.Name + ": " + check.Output
		}
	}
	return m.Reason
}

// outageText returns how the service worked for its users.
func outageText(o sandbox.Outage) string {
	if o.Failed == 0 {
		return fmt.Sprintf("no request of %d failed", o.Requests)
	}
	return fmt.Sprintf("%d of %d requests failed, service down for %d ms", o.Failed, o.Requests, o.Down.Milliseconds())
}

// stagesText returns how long each stage of a move took.
func stagesText(t view.Transition) string {
	s := t.StagesMS
	bridge := ""
	if s.Bridge > 0 {
		bridge = fmt.Sprintf("bridge %.1f + ", s.Bridge)
	}
	return fmt.Sprintf("detect %.1f + elect %.1f + %sclaim %.1f + confirm %.1f = %.1f ms (%s)",
		s.Detect, s.Elect, bridge, s.Claim, s.Confirm, s.Total, t.Reason)
}

// explain prints what to try while --keep leaves the sandbox running.
func (d *demo) explain() {
	c, lb1, lb2 := d.cluster, d.cluster.Node("lb1"), d.cluster.Node("lb2")
	d.screen.print(fmt.Sprintf(`
It keeps running until Ctrl-C; then everything is removed. Try, in another terminal:

  %[1]s
  %[6]s status --watch
  %[6]s transfer lb1
  curl -i %[3]s
  kill -9 %[4]d      # the HAProxy of lb2, which holds the address
  kill -9 %[5]d      # the daemon of lb1
  less %[2]s/lb1/buoy.log     # and buoy.yaml, haproxy.cfg of each node next to it

The status page, for a browser: http://%[7]s/
`, d.export(lb1), c.Dir, c.URL, lb2.HAProxy.PID(), lb1.Daemon.PID(), filepath.Base(d.binary), lb2.HTTPAddress))
}

// export returns the shell command after which all commands of buoy are about the node n.
func (d *demo) export(n *sandbox.Node) string {
	line := "export BUOY_CONFIG=" + n.ConfigFile()
	if os.Getenv("BUOY_SOCKET") != "" { // it has priority over the configuration
		line += " BUOY_SOCKET="
	}
	if found, err := exec.LookPath(filepath.Base(d.binary)); err != nil || found != d.binary {
		line += fmt.Sprintf(" PATH='%s':$PATH", filepath.Dir(d.binary))
	}
	return line
}
