// Package prompt asks a person questions at a terminal: yes or no, a line of text, or a secret. Without a terminal, a
// question fails with an error that names what to give instead, such as a flag.
package prompt

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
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
	// A terminal returns at most one line for each read, so the buffer never takes the answer to the next question.
	pending := startReading(func() ([]byte, error) { return bufio.NewReader(t.In).ReadBytes('\n') })
	line, err := awaitAnswer(ctx, pending)
	if err != nil { // Ctrl-C or Ctrl-D
		fmt.Fprintln(t.Out)
	}
	return line, err
}

// Secret asks for a line, and does not show it while the person types it. Only Ctrl-C cancels this question, because
// term.ReadPassword ignores Ctrl-D.
func (t Terminal) Secret(ctx context.Context, prompt, missing string) (string, error) {
	if !t.IsTerminal() {
		return "", &UnansweredError{missing}
	}
	fd := int(t.In.(*os.File).Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	pending := startReading(func() ([]byte, error) { return term.ReadPassword(fd) })
	// A program may answer as soon as it sees the prompt, so the echo must be off by then.
	for hasEcho(fd) && len(pending) == 0 {
		time.Sleep(time.Millisecond)
	}
	fmt.Fprint(t.Out, prompt)
	line, err := awaitAnswer(ctx, pending)
	fmt.Fprintln(t.Out) // The terminal has not shown the Enter.
	// After Ctrl-C, ReadPassword is still waiting, and has not restored the terminal.
	return line, errors.Join(err, term.Restore(fd, before))
}

// hasEcho reports whether the terminal fd shows what is typed.
func hasEcho(fd int) bool {
	state, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	return err == nil && state.Lflag&unix.ECHO != 0
}

// answer is the result of reading a line.
type answer struct {
	line []byte
	err  error
}

// startReading calls read in the background. A read from a terminal cannot be interrupted, so the goroutine of a
// cancelled question ends with the program.
func startReading(read func() ([]byte, error)) <-chan answer {
	pending := make(chan answer, 1)
	go func() {
		line, err := read()
		pending <- answer{line, err}
	}()
	return pending
}

// awaitAnswer returns the pending line without spaces at its ends. The end of the input counts as a cancellation.
func awaitAnswer(ctx context.Context, pending <-chan answer) (string, error) {
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case got := <-pending:
		if errors.Is(got.err, io.EOF) {
			return "", context.Canceled
		}
		// The context counts even if a line was typed in advance.
		return strings.TrimSpace(string(got.line)), cmp.Or(ctx.Err(), got.err)
	}
}
