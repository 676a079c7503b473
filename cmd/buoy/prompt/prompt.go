// Package prompt asks a person at a terminal.
package prompt

import (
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
	In  io.Reader // a question needs a terminal here
	Out io.Writer
}

// IsTerminal reports whether questions can be answered.
func (t Terminal) IsTerminal() bool {
	in, ok := t.In.(*os.File)
	return ok && term.IsTerminal(int(in.Fd()))
}

// UnansweredError is returned without a terminal.
type UnansweredError struct {
	Missing string // what is needed instead of an answer, such as a flag
}

func (e *UnansweredError) Error() string { return e.Missing + " is needed without a terminal" }

// Confirm asks a question whose answer is yes or no. Enter means yes if yes is set.
func (t Terminal) Confirm(ctx context.Context, question string, yes bool, missing string) (bool, error) {
	choices := " [y/N] "
	if yes {
		choices = " [Y/n] "
	}
	for {
		answer, err := t.Line(ctx, question+choices, missing)
		if err != nil {
			return false, err
		}
		switch strings.ToLower(answer) {
		case "":
			return yes, nil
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
	line, err := readLine(ctx, t.In.(*os.File))
	if err != nil { // Ctrl-C or Ctrl-D
		fmt.Fprintln(t.Out)
	}
	return strings.TrimSpace(line), err
}

// Secret asks for a line that is not shown.
func (t Terminal) Secret(ctx context.Context, prompt, missing string) (string, error) {
	if !t.IsTerminal() {
		return "", &UnansweredError{missing}
	}
	fd := int(t.In.(*os.File).Fd())
	shown, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	hidden := *shown
	hidden.Lflag &^= unix.ECHO
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &hidden); err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	line, err := t.Line(ctx, prompt, missing)
	if err == nil {
		fmt.Fprintln(t.Out) // the terminal has not shown the Enter
	}
	return line, errors.Join(err, unix.IoctlSetTermios(fd, unix.TCSETS, shown))
}

// pollInterval is how long it may take until a question ends with its context.
const pollInterval = 50 * time.Millisecond

// readLine reads byte by byte: what follows the line is the answer to the next question.
func readLine(ctx context.Context, in *os.File) (string, error) {
	var line []byte
	wanted := []unix.PollFd{{Fd: int32(in.Fd()), Events: unix.POLLIN}}
	for b := make([]byte, 1); ; {
		if n, err := unix.Poll(wanted, int(pollInterval/time.Millisecond)); ctx.Err() != nil {
			return "", ctx.Err()
		} else if n == 0 || errors.Is(err, unix.EINTR) {
			continue
		}
		switch n, err := in.Read(b); {
		case errors.Is(err, io.EOF):
			return "", context.Canceled
		case err != nil:
			return "", err
		case n > 0 && b[0] == '\n':
			return string(line), nil
		case n > 0:
			line = append(line, b[0])
		}
	}
}
