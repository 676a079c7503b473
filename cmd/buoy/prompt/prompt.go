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

// Secret asks for a line, and does not show it while the person types it.
//
// term.ReadPassword has no context, so the goroutine of a cancelled question ends only with the program. It also
// ignores the end of the input: Ctrl-D does not cancel the question, and neither does a hang-up whose SIGHUP is
// ignored.
func (t Terminal) Secret(ctx context.Context, prompt, missing string) (string, error) {
	if !t.IsTerminal() {
		return "", &UnansweredError{missing}
	}
	fd := int(t.In.(*os.File).Fd())
	before, err := term.GetState(fd)
	// If another program has left the terminal non-blocking, ReadPassword would fail, and the secret would be shown.
	if err := errors.Join(err, unix.SetNonblock(fd, false)); err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = term.ReadPassword(fd)
		done <- err
	}()
	// A program may answer as soon as it sees the prompt, so the echo must be off by then.
	for deadline := time.Now().Add(time.Second); hasEcho(fd) && len(done) == 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	fmt.Fprint(t.Out, prompt)
	defer fmt.Fprintln(t.Out) // The terminal does not show the Enter.
	select {
	case err := <-done:
		return strings.TrimSpace(string(line)), err
	case <-ctx.Done(): // ReadPassword is still waiting, and has not restored the terminal.
		return "", errors.Join(ctx.Err(), term.Restore(fd, before))
	}
}

// hasEcho reports whether the terminal fd shows what is typed.
func hasEcho(fd int) bool {
	state, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	return err == nil && state.Lflag&unix.ECHO != 0
}

// pollInterval is how often a waiting question tests whether its context has ended.
const pollInterval = 50 * time.Millisecond

// readLine reads one line from in. It reads byte by byte, because what follows the line is the answer to the next question.
// It polls first, because a read would stop a background job, which could then not act on SIGTERM.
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
