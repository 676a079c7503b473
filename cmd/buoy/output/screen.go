package output

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/buoy-lb/buoy/internal/view"
	"golang.org/x/term"
)

// Control sequences of terminals.
const (
	cursorHome  = "\x1b[H"
	clearScreen = "\x1b[2J"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

// StatusScreen shows the status repeatedly: in place on a terminal, else as a new block whenever something has changed.
type StatusScreen struct {
	out   io.Writer
	shown string // the last block, without ages
}

// NewStatusScreen returns an empty screen.
func NewStatusScreen(out io.Writer) *StatusScreen {
	if IsTerminal(out) {
		fmt.Fprint(out, clearScreen)
	}
	return &StatusScreen{out: out}
}

// Show shows s, or err if that is not nil.
func (sc *StatusScreen) Show(s view.Status, err error) {
	text := sc.format(s, err)
	if IsTerminal(sc.out) {
		redrawFrame(sc.out.(*os.File), text)
		return
	}
	s.Time = time.Time{} // All ages are then 0.
	if withoutAges := sc.format(s, err); withoutAges != sc.shown {
		sc.shown = withoutAges
		fmt.Fprintf(sc.out, "%s\n%s\n", time.Now().Format(time.RFC3339), text)
	}
}

// format returns what Show shows.
func (sc *StatusScreen) format(s view.Status, err error) string {
	var text strings.Builder
	if err != nil {
		Error(&text, err)
	} else {
		printStatus(&text, detectPalette(sc.out), s)
	}
	return text.String()
}

// redrawFrame replaces the previous frame.
func redrawFrame(terminal *os.File, frame string) {
	if width, height, err := term.GetSize(int(terminal.Fd())); err == nil && width > 0 {
		frame = truncateFrame(frame, width, height)
	}
	fmt.Fprint(terminal, cursorHome, strings.ReplaceAll(frame, "\n", clearLine+"\n"), clearBelow)
}

var colourCode = regexp.MustCompile("\x1b\\[[0-9]*m")

// visibleWidth returns how many letters text takes on the screen. Colour codes do not count.
func visibleWidth(text string) int {
	return utf8.RuneCountInString(colourCode.ReplaceAllString(text, ""))
}

// truncateFrame cuts a frame that has more rows than the screen, and adds a note, because text that scrolls cannot be
// redrawn in place. Long lines take several rows.
func truncateFrame(frame string, width, height int) string {
	lines := slices.Collect(strings.Lines(frame))
	rows, keep := 0, 0 // keep counts the lines that leave one row for the note and one for the cursor
	for _, line := range lines {
		rows += max(1, (visibleWidth(line)-1+width-1)/width)
		if rows <= height-2 {
			keep++
		}
	}
	if rows < height {
		return frame
	}
	return strings.Join(lines[:keep], "") + fmt.Sprintf("… and %d more lines\n", len(lines)-keep)
}
