package demo

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	refreshInterval = 100 * time.Millisecond
	// maxSilence is how long the timeline may stand still before it says what the demo waits for.
	maxSilence = 2400 * time.Millisecond
)

// screen prints the timeline. On a terminal it also keeps a table up to date below it. It is safe for
// concurrent use.
type screen struct {
	out   io.Writer
	begun time.Time

	mu         sync.Mutex
	rows       []string  // the rows of the table that is on the screen
	lastLine   time.Time // when the last line was added to the timeline
	awaited    string    // what the demo waits for; "" outside the steps
	waitReason string    // why buoy delays a move; "" if it does not
}

func newScreen(out io.Writer) *screen {
	return &screen{out: out, begun: time.Now(), lastLine: time.Now()}
}

// printEvent adds a line that says what happens.
func (s *screen) printEvent(format string, args ...any) {
	s.printLine("", fmt.Sprintf(format, args...))
}

// printResult adds a line that says what the clients got.
func (s *screen) printResult(format string, args ...any) {
	s.printLine("→ ", fmt.Sprintf(format, args...))
}

// printNote adds an indented remark about the current step.
func (s *screen) printNote(text string) { s.printLine("  ", text) }

// printLine adds a line to the timeline, with the time since the start. On a terminal, a long line wraps between words.
func (s *screen) printLine(prefix, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastLine = time.Now()
	fmt.Fprint(s.out, s.formatErasure())
	output.Entry(s.out, fmt.Sprintf("%4.1fs  %s", time.Since(s.begun).Seconds(), prefix), text)
	fmt.Fprint(s.out, s.formatTable())
}

// printText adds text to the timeline as it is, so that commands can be copied.
func (s *screen) printText(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprint(s.out, s.formatErasure()+text+s.formatTable())
}

// setTable replaces the table on the screen. With nil, it removes the table. It writes only once, so the screen does not
// flicker.
func (s *screen) setTable(rows []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Equal(rows, s.rows) {
		return
	}
	erasure := s.formatErasure()
	s.rows = rows
	fmt.Fprint(s.out, erasure+s.formatTable())
}

// formatErasure returns the control characters that move up to the table's first line, and clear the screen from there.
func (s *screen) formatErasure() string {
	if len(s.rows) == 0 {
		return ""
	}
	return fmt.Sprintf("\r\x1b[%dA\x1b[J", len(s.rows))
}

// formatTable returns the rows, cut to the terminal's width. A row that wraps would take two lines, and the next erasure
// would not go up far enough.
func (s *screen) formatTable() string {
	width := max(output.Width(s.out)-1, 0)
	var b strings.Builder
	for _, row := range s.rows {
		fmt.Fprintf(&b, "%.*s\n", width, row)
	}
	return b.String()
}

func (s *screen) setAwaited(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaited = what
}

func (s *screen) setWaitReason(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitReason = reason
}

// reportWaits says what the demo waits for whenever the timeline has stood still for maxSilence, until ctx ends.
func (s *screen) reportWaits(ctx context.Context) {
	for clock.Sleep(ctx, refreshInterval) == nil {
		if text := s.describeLongWait(); text != "" {
			s.printNote(text)
		}
	}
}

// describeLongWait returns the line that explains the silence, or "" if none is due.
func (s *screen) describeLongWait() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.awaited == "" || time.Since(s.lastLine) < maxSilence:
		return ""
	case s.waitReason != "":
		return "buoy delays the move: " + s.waitReason
	default:
		return "waiting for " + s.awaited
	}
}
