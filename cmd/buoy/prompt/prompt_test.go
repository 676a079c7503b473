package prompt

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/testutil"
)

// screen is a terminal with somebody in front of it.
type screen struct {
	t        *testing.T
	keyboard *os.File
	terminal Terminal
	shown    *strings.Builder
}

func newScreen(t *testing.T) *screen {
	t.Helper()
	keyboard, in := testutil.Terminal(t)
	shown := &strings.Builder{}
	return &screen{t, keyboard, Terminal{In: in, Out: shown}, shown}
}

func (s *screen) types(text string) {
	s.t.Helper()
	if _, err := s.keyboard.WriteString(text); err != nil {
		s.t.Fatal(err)
	}
}

// echoes reports whether the terminal shows what is typed.
func (s *screen) echoes() bool {
	s.t.Helper()
	state, err := unix.IoctlGetTermios(int(s.terminal.In.(*os.File).Fd()), unix.TCGETS)
	if err != nil {
		s.t.Fatal(err)
	}
	return state.Lflag&unix.ECHO != 0
}

func TestConfirm(t *testing.T) {
	for typed, want := range map[string]struct{ yes, no bool }{
		"\n": {true, false}, "y\n": {true, true}, " Yes \n": {true, true}, "n\n": {false, false}, "what?\nn\n": {false, false},
	} {
		for _, enterIsYes := range []bool{true, false} {
			s := newScreen(t)
			s.types(typed)
			got, err := s.terminal.Confirm(t.Context(), "Go on?", enterIsYes, "--yes")
			if expected := map[bool]bool{true: want.yes, false: want.no}[enterIsYes]; err != nil || got != expected {
				t.Errorf("%q, where Enter means %v: %v, %v", typed, enterIsYes, got, err)
			}
			if again := strings.Contains(s.shown.String(), "answer y or n"); again != strings.Contains(typed, "?") {
				t.Errorf("%q: shown %q", typed, s.shown)
			}
		}
	}
}

// TestAnswersInAdvance: what is typed after a line answers the next question, also if that is for a secret.
func TestAnswersInAdvance(t *testing.T) {
	s := newScreen(t)
	s.types("lb1\nhunter2\nlast\n")
	name, err1 := s.terminal.Line(t.Context(), "Name: ", "--name")
	secret, err2 := s.terminal.Secret(t.Context(), "Token: ", "--token-file")
	last, err3 := s.terminal.Line(t.Context(), "Last: ", "--last")
	if err := errors.Join(err1, err2, err3); err != nil || name != "lb1" || secret != "hunter2" || last != "last" {
		t.Errorf("%q, %q, %q, %v", name, secret, last, err)
	}
	if !s.echoes() {
		t.Error("the terminal hides what is typed after a secret")
	}
}

// TestInterrupted: after Ctrl-C in front of a secret, the terminal shows again what is typed.
func TestInterrupted(t *testing.T) {
	s := newScreen(t)
	running := goleak.IgnoreCurrent()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := s.terminal.Secret(ctx, "Token: ", "--token-file")
		done <- err
	}()
	testutil.Eventually(t, "the terminal hides what is typed", func() bool { return !s.echoes() })
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) || !s.echoes() {
		t.Errorf("%v; it echoes: %v", err, s.echoes())
	}
	s.types("\n") // That ends the abandoned read, which must not outlive its terminal.
	goleak.VerifyNone(t, running)
}

// promptWatcher is an output that calls onText when a text appears.
type promptWatcher struct{ onText func() }

func (w promptWatcher) Write(b []byte) (int, error) {
	w.onText()
	return len(b), nil
}

// TestEchoIsOffWhenThePromptAppears answers at once, as a program would.
func TestEchoIsOffWhenThePromptAppears(t *testing.T) {
	s := newScreen(t)
	s.terminal.Out = promptWatcher{sync.OnceFunc(func() {
		if s.echoes() {
			t.Error("the terminal still shows what is typed")
		}
		s.types(" hunter3\x7f2 \r")
	})}
	if secret, err := s.terminal.Secret(t.Context(), "Token: ", "--token-file"); err != nil || secret != "hunter2" {
		t.Errorf("%q, %v", secret, err)
	}
}

// TestSecretAtANonBlockingTerminal: if the question failed, the shell would show the secret that is pasted next.
func TestSecretAtANonBlockingTerminal(t *testing.T) {
	s := newScreen(t)
	fd, err := unix.Dup(int(s.terminal.In.(*os.File).Fd()))
	if err != nil {
		t.Fatal(err)
	}
	stdin := os.NewFile(uintptr(fd), "stdin") // Like the real one, it does not make the terminal blocking by itself.
	defer stdin.Close()
	if err := unix.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	s.terminal.In, s.terminal.Out = stdin, promptWatcher{sync.OnceFunc(func() { s.types("hunter2\n") })}
	if secret, err := s.terminal.Secret(t.Context(), "Token: ", "--token-file"); err != nil || secret != "hunter2" {
		t.Errorf("%q, %v", secret, err)
	}
}

func TestEndOfInputCancelsALine(t *testing.T) {
	s := newScreen(t)
	s.types("\x04")
	if _, err := s.terminal.Line(t.Context(), "Name: ", "--name"); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestNobodyIsThere(t *testing.T) {
	terminal := Terminal{In: strings.NewReader("y\n"), Out: new(strings.Builder)}
	_, err := terminal.Confirm(t.Context(), "Go on?", true, "--yes")
	if missing, ok := errors.AsType[*UnansweredError](err); !ok || missing.Error() != "--yes is needed without a terminal" {
		t.Error(err)
	}
}
