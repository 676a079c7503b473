package prompt

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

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

// TestInterrupted: after a signal in front of a secret, the terminal shows again what is typed.
func TestInterrupted(t *testing.T) {
	s := newScreen(t)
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
}

// promptWatcher is an output that calls onPrompt when the first text appears.
type promptWatcher struct{ onPrompt func() }

func (w promptWatcher) Write(b []byte) (int, error) {
	w.onPrompt()
	return len(b), nil
}

// answerSecret types keys as soon as the prompt for a secret appears, as a program would, and returns the answer.
func (s *screen) answerSecret(keys string) (string, error) {
	s.t.Helper()
	terminal := s.terminal
	terminal.Out = promptWatcher{sync.OnceFunc(func() {
		if s.echoes() {
			s.t.Error("the terminal still shows what is typed when the prompt appears")
		}
		s.types(keys)
	})}
	secret, err := terminal.Secret(s.t.Context(), "Token: ", "--token-file")
	if !s.echoes() {
		s.t.Errorf("after %q, the terminal hides what is typed", keys)
	}
	return secret, err
}

func TestKeysAtASecret(t *testing.T) {
	for name, tc := range map[string]struct {
		keys, want string
		err        error
	}{
		"Enter":           {" hunter2 \r", "hunter2", nil},
		"Backspace":       {"hunter3\x7f2\r", "hunter2", nil},
		"Ctrl-U":          {"wrong\x15hunter2\r", "hunter2", nil},
		"a marked paste":  {"\x1b[200~hunter2\r", "hunter2", nil},
		"no-break spaces": {"hun\u00a0ter2\r", "hun\u00a0ter2", nil},
		"Ctrl-C":          {"hun\x03", "", context.Canceled},
		"Ctrl-D":          {"\x04", "", context.Canceled},
	} {
		if got, err := newScreen(t).answerSecret(tc.keys); got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// TestEndOfInputInAdvance: a program such as script(1) passes the end of its own input on at once.
func TestEndOfInputInAdvance(t *testing.T) {
	s := newScreen(t)
	s.types("lb1\n\x04")
	if _, err := s.terminal.Line(t.Context(), "Name: ", "--name"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.terminal.Secret(t.Context(), "Token: ", "--token-file"); !errors.Is(err, context.Canceled) || !s.echoes() {
		t.Errorf("%v; it echoes: %v", err, s.echoes())
	}
}

func TestAnswerThatIsPastedWithASecret(t *testing.T) {
	s := newScreen(t)
	secret, err1 := s.answerSecret("hunter2\rlb1\r")
	name, err2 := s.terminal.Line(t.Context(), "Name: ", "--name")
	if err := errors.Join(err1, err2); err != nil || secret != "hunter2" || name != "lb1" {
		t.Errorf("%q, %q, %v", secret, name, err)
	}
}

func TestNobodyIsThere(t *testing.T) {
	terminal := Terminal{In: strings.NewReader("y\n"), Out: new(strings.Builder)}
	_, err := terminal.Confirm(t.Context(), "Go on?", true, "--yes")
	if missing, ok := errors.AsType[*UnansweredError](err); !ok || missing.Error() != "--yes is needed without a terminal" {
		t.Error(err)
	}
}
