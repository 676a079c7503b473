package program

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func sh(script string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", script, "sh"}, args...)
}

func TestRunPassesArgumentsAndEnvironment(t *testing.T) {
	t.Setenv("INHERITED", "yes")
	out, err := Run(t.Context(), sh(`printf '%s|' "$@" "$ADDED" "$INHERITED"; echo problem >&2`, "a b", `"c"`), []string{"ADDED=x y"})
	if want := `a b|"c"|x y|yes|`; err != nil || out.Stdout != want || out.Stderr != "problem\n" {
		t.Errorf("%q, %v, want %q", out, err, want)
	}
}

func TestRunReturnsTheExitStatus(t *testing.T) {
	_, err := Run(t.Context(), sh("exit 3"), nil)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("got %v", err)
	}
	if _, err := Run(t.Context(), []string{"/no/such/program"}, nil); !errors.Is(err, os.ErrNotExist) || !errors.Is(err, ErrNotStarted) {
		t.Errorf("got %v", err)
	}
}

func TestRunLimitsTheOutput(t *testing.T) {
	out, err := Run(t.Context(), sh("head -c 1000000 /dev/zero | tr '\\0' x"), nil)
	if err != nil || len(out.Stdout) != maxOutput {
		t.Errorf("%d bytes, %v", len(out.Stdout), err)
	}
}
