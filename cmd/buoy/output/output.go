// Package output prints for people: status, history, findings and configurations, with colours and tables. A command
// whose result is a single line prints that line itself.
//
// The result of a command goes to stdout, alone, so that it can be piped. Progress, warnings and errors go to stderr
// and begin with "buoy: ". Only terminals get colours and redrawing; NO_COLOR turns colours off (https://no-color.org).
package output

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Error prints the error that ended a command. It prints nothing for an error without a text, which only sets the exit
// code.
func Error(w io.Writer, err error) {
	if err == nil || err.Error() == "" {
		return
	}
	if errors.Is(err, context.Canceled) {
		fmt.Fprintln(w, "buoy: interrupted")
		return
	}
	if strings.HasSuffix(err.Error(), context.DeadlineExceeded.Error()) {
		err = fmt.Errorf(`%w; try again, or run "sudo buoy doctor" to find the cause`, err)
	}
	Progress(w, "%v", err)
}

// contextErrors replaces Go's texts for the end of a context, which mean nothing to an operator.
var contextErrors = strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", context.Canceled.Error(), "interrupted")

// Progress prints one step of a command that takes a while, or a warning.
func Progress(w io.Writer, format string, args ...any) {
	Entry(w, "buoy: ", fmt.Sprintf(format, args...))
}

// IfSlow calls announce after delay, unless the returned function is called first. The caller calls that function when its wait is
// over, and before it prints anything.
func IfSlow(delay time.Duration, announce func()) (end func()) {
	printed := make(chan struct{})
	slow := time.AfterFunc(delay, func() {
		announce()
		close(printed)
	})
	return func() {
		if !slow.Stop() {
			<-printed // The notice must be complete before the caller prints more.
		}
	}
}

// Entry prints text beside its label. It removes control characters, because an error may quote a file or its name. On a
// terminal, it breaks long lines between words.
func Entry(w io.Writer, label, text string) {
	detectPalette(w).printEntry(w, label, oneline.CleanLines(text))
}

// Steps returns a function that prints each step with Progress.
func Steps(w io.Writer) func(step string) {
	return func(step string) { Progress(w, "%s", step) }
}

// JSON prints v, indented.
func JSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// IsTerminal reports whether stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Width returns how many letters fit on a line of w; 0 if that is unlimited or unknown.
func Width(w io.Writer) int { return detectPalette(w).width }

// palette says what a terminal can show. The zero value is for files and pipes.
type palette struct {
	colours bool
	width   int // in letters; 0 means unlimited
}

func detectPalette(w io.Writer) palette {
	if !IsTerminal(w) {
		return palette{}
	}
	width, _, _ := term.GetSize(int(w.(*os.File).Fd())) // 0 if unknown
	return palette{colours: os.Getenv("NO_COLOR") == "", width: width}
}

// applyStyle wraps s in the ANSI style with this code, if colours are on.
func (p palette) applyStyle(code, s string) string {
	if !p.colours || s == "" || code == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// printEntry prints text beside its label. Text that does not fit continues on indented lines.
func (p palette) printEntry(w io.Writer, label, text string) {
	fmt.Fprintf(w, "%s%s\n", label, wrapText(contextErrors.Replace(text), visibleWidth(label), p.width))
}

func (p palette) formatBold(s string) string { return p.applyStyle("1", s) }

// colours has the ANSI colour of each word that says how good or bad something is.
var colours = map[string]string{
	"ok": green, "MASTER": green,
	"warning": yellow, "CLAIMING": yellow, "DRAINED": yellow,
	"problem": red, "DEGRADED": red, "FAULT": red, "UNREACHABLE": red,
}

const red, green, yellow = "31", "32", "33"

// colourAs returns text in the colour of word, if that has one.
func (p palette) colourAs(word, text string) string { return p.applyStyle(colours[word], text) }

// printTable prints the lines of a table, the first in bold.
func (p palette) printTable(w io.Writer, lines []string) {
	lines[0] = p.formatBold(lines[0])
	fmt.Fprintln(w, strings.Join(lines, "\n"))
}
