// Package prompt asks a person questions at a terminal: yes or no, a line of text, or a secret. Without a terminal, a
// question fails with an error that names what to give instead, such as a flag.
package prompt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Terminal is where questions are asked and answered.
type Terminal struct {
	In  io.Reader // questions fail unless In is a terminal
	Out io.Writer
}

// IsTerminal reports whether questions can be answered.
func (t Terminal) IsTerminal() bool {
	in, ok := t.In.(*os.File)
	return ok && term.IsTerminal(int(in.Fd()))
}

// UnansweredError is returned for a question when there is no terminal to answer it.
type UnansweredError struct {
	Missing string // what is needed instead of an answer, such as a flag
}

func (e *UnansweredError) Error() string { return e.Missing + " is needed without a terminal" }

// Confirm asks a question whose answer is yes or no. An empty answer means defaultYes. missing names what is needed instead
// of an answer if there is no terminal.
func (t Terminal) Confirm(ctx context.Context, question string, defaultYes bool, missing string) (bool, error) {
	choices := " [y/N] "
	if defaultYes {
		choices = " [Y/n] "
	}
	for {
		answer, err := t.Line(ctx, question+choices, missing)
		if err != nil {
			return false, err
		}
		switch strings.ToLower(answer) {
		case "":
			return defaultYes, nil
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
		question = "Please answer y or n."
	}
}

// Line asks for a line, and returns it without spaces at its ends.
func (t Terminal) Line(ctx context.Context, prompt, missing string) (string, error) {
	if !t.IsTerminal() {
		return "", &UnansweredError{missing}
	}
	fmt.Fprint(t.Out, prompt)
	line, err := awaitAnswer(ctx, func() (string, error) { return readLine(t.In) })
	if err != nil { // Ctrl-C or Ctrl-D
		fmt.Fprintln(t.Out)
	}
	return line, err
}

// Secret asks for a line, and does not show it while the person types it.
//
// It uses the ReadPassword of a term.Terminal. The function term.ReadPassword would ignore Ctrl-D, and would turn the echo
// off only after the prompt has appeared.
func (t Terminal) Secret(ctx context.Context, prompt, missing string) (string, error) {
	if !t.IsTerminal() {
		return "", &UnansweredError{missing}
	}
	fd := int(t.In.(*os.File).Fd())
	before, err := term.MakeRaw(fd)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	fmt.Fprint(t.Out, prompt)
	editor := term.NewTerminal(keyboard{t.In}, "")
	line, err := awaitAnswer(ctx, func() (string, error) { return editor.ReadPassword("") })
	if errors.Is(err, term.ErrPasteIndicator) { // The line is valid, and has been pasted.
		err = nil
	}
	err = errors.Join(err, term.Restore(fd, before))
	fmt.Fprintln(t.Out) // The terminal has not shown the Enter.
	return line, err
}

// awaitAnswer returns the line that read returns, without spaces at its ends. The end of the input counts as a cancellation.
// A read from a terminal cannot be interrupted. So if ctx ends first, read stays blocked until the program exits.
func awaitAnswer(ctx context.Context, read func() (string, error)) (string, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	var line string
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case err := <-done:
		if errors.Is(err, io.EOF) {
			return "", context.Canceled
		}
		return strings.TrimSpace(line), err
	}
}

// keyboard is a terminal's input for a term.Terminal. It shows nothing.
type keyboard struct{ in io.Reader }

// Read reads one byte, because what follows a line is the answer to the next question.
func (k keyboard) Read(b []byte) (int, error) {
	n, err := k.in.Read(b[:min(len(b), 1)])
	if n == 1 && b[0] == 0 { // Linux makes this of a Ctrl-D that was typed before the terminal was in raw mode.
		return 0, io.EOF
	}
	return n, err
}

func (keyboard) Write(b []byte) (int, error) { return len(b), nil }

// readLine reads one line from in, and nothing after it. A line that was pasted together with a secret ends with \r,
// because the terminal was in raw mode then.
func readLine(in io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; line = append(line, b[0]) {
		if _, err := io.ReadFull(in, b); err != nil || b[0] == '\n' || b[0] == '\r' {
			return string(line), err
		}
	}
}
