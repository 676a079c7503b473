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
	line, err := readLine(ctx, t.In.(*os.File))
	if err != nil { // Ctrl-C or Ctrl-D
		fmt.Fprintln(t.Out)
	}
	return strings.TrimSpace(line), err
}

// Secret asks for a line, and turns off the terminal's echo while the person types it.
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

// pollInterval is how often a waiting question tests whether its context has ended.
const pollInterval = 50 * time.Millisecond

// readLine reads one line from in. It reads byte by byte, because what follows the line is the answer to the next question.
func readLine(ctx context.Context, in *os.File) (string, error) {
	var line []byte
	wanted := []unix.PollFd{{Fd: int32(in.Fd()), Events: unix.POLLIN}}
	b := make([]byte, 1)
	for {
		ready, err := unix.Poll(wanted, int(pollInterval/time.Millisecond))
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		if ready == 0 || errors.Is(err, unix.EINTR) {
			continue
		}
		n, err := in.Read(b)
		switch {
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
