package output

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestErrorExplainsTheEndOfAContext(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("ask lb2: %w", context.DeadlineExceeded): `ask lb2: timed out; try again, or run "sudo buoy doctor" to find the cause`,
		errors.New("ask lb2: context canceled"):             "ask lb2: interrupted", // as text, from the daemon
		fmt.Errorf("ask lb2: %w", context.Canceled):         "interrupted",
	} {
		var out strings.Builder
		Error(&out, err)
		if out.String() != "buoy: "+want+"\n" {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}
