package api_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/buoy-lb/buoy/internal/remedy"
)

func TestTimeoutOfTheDaemonIsExplained(t *testing.T) {
	const advice = `; check "buoy status" and "journalctl -u buoy" before you try again`
	for cause, want := range map[error]string{
		context.DeadlineExceeded:                                    `the daemon has not finished: timed out after \d+s` + advice,
		fmt.Errorf("waiting to vote: %w", context.DeadlineExceeded): `waiting to vote: timed out after \d+s` + advice,
		remedy.Add(context.DeadlineExceeded, "use a faster disk"):   `timed out after \d+s; use a faster disk`,
	} {
		local := localOf(t, &fakeNode{reload: func() ([]string, error) { return nil, cause }})
		_, err := local.Reload(t.Context())
		if !errors.Is(err, context.DeadlineExceeded) || !regexp.MustCompile("^"+want+"$").MatchString(err.Error()) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
