package program

import (
	"fmt"
	"strings"
	"testing"
)

func TestRedactDropsOnlyASplitWord(t *testing.T) {
	for _, c := range []struct {
		room       int // for the text, before the limit
		text, want string
	}{
		{12, "failed: overload", "failed:"},
		{16, "failed: overload", "failed: overload"},
		{16, "failed: overload again", "failed: overload"},
		{11, "failed: größer", "failed:"},
	} {
		script := fmt.Sprintf("print() { printf '%%%ds%%s' '' '%s'; }; print; print >&2", maxOutput-c.room, c.text)
		out, err := Run(t.Context(), sh(script), nil)
		stdout, stderr := out.Redact()
		if err != nil || strings.TrimSpace(stdout) != c.want || stderr != stdout {
			t.Errorf("%+v: got %q and %q, %v", c, strings.TrimSpace(stdout), strings.TrimSpace(stderr), err)
		}
	}
}

func TestRedactFollowsASecretIntoTheOtherOutput(t *testing.T) {
	out, err := Run(t.Context(), sh("a=4f9a b=07c1; set -x; token=$a$b; echo $token is refused"), nil)
	stdout, stderr := out.Redact()
	if err != nil || strings.Contains(stdout+stderr, "4f9a07c1") || !strings.Contains(stdout, "is refused") {
		t.Errorf("got %q and %q, %v", stdout, stderr, err)
	}
	if out.Stdout != "4f9a07c1 is refused\n" {
		t.Errorf("the output for parsing is %q", out.Stdout)
	}
}

func TestRedactKnowsTheArguments(t *testing.T) {
	out, err := Run(t.Context(), []string{"/bin/sh", "-c", "echo $1 is refused", "--password", "07c14f9a"}, nil)
	if stdout, _ := out.Redact(); err != nil || stdout != "[redacted] is refused\n" {
		t.Errorf("got %q, %v", stdout, err)
	}
}
