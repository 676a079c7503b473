// Package output prints for people: status, history, findings and configurations, with colours and tables. A command
// whose result is one line has its wording itself.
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

	"golang.org/x/term"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Error prints the error that ended a command. An error without a text speaks through the exit code alone.
func Error(w io.Writer, err error) {
	switch {
	case err == nil || err.Error() == "":
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(w, "buoy: interrupted")
	default:
		Progress(w, "%v", err)
	}
}

// Progress prints one step of a command that takes a while, or a warning.
func Progress(w io.Writer, format string, args ...any) {
	Entry(w, "buoy: ", fmt.Sprintf(format, args...))
}

// Entry prints text beside its label, without control characters: an error may quote a file or its name. On a terminal, it
// breaks the lines between words.
func Entry(w io.Writer, label, text string) { paletteFor(w).entry(w, label, oneline.CleanLines(text)) }

// Steps returns a function that prints steps as Progress.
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
func Width(w io.Writer) int { return paletteFor(w).width }

// palette says what a terminal can show. The zero value is for files and pipes.
type palette struct {
	colours bool
	width   int // in letters; 0: unlimited
}

func paletteFor(w io.Writer) palette {
	if !IsTerminal(w) {
		return palette{}
	}
	width, _, _ := term.GetSize(int(w.(*os.File).Fd())) // 0 if unknown
	return palette{colours: os.Getenv("NO_COLOR") == "", width: width}
}

func (p palette) paint(code, s string) string {
	if !p.colours || s == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// entry prints text beside its label, and the lines that do not fit there below it.
func (p palette) entry(w io.Writer, label, text string) {
	fmt.Fprintf(w, "%s%s\n", label, wrap(text, letters(label), p.width))
}

func (p palette) bold(s string) string   { return p.paint("1", s) }
func (p palette) green(s string) string  { return p.paint("32", s) }
func (p palette) yellow(s string) string { return p.paint("33", s) }
func (p palette) red(s string) string    { return p.paint("31", s) }
