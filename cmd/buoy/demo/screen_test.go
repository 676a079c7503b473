package demo

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLongWaitsAreExplainedEveryThreeSeconds(t *testing.T) {
	for _, c := range []struct{ name, awaited, reason, want string }{
		{"the demo waits", "an election", "", "waiting for an election"},
		{"buoy waits", "an election", "lb1 is damped", "buoy delays the move: lb1 is damped"},
		{"nothing waits", "", "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			s := newScreen(&out)
			s.setAwaited(c.awaited)
			s.setWaitReason(c.reason)
			for range 3 {
				out.Reset()
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				s.reportWaits(ctx)
				cancel()
				_, got, _ := strings.Cut(out.String(), "s  ") // The time comes first.
				if strings.TrimSpace(got) != c.want {
					t.Errorf("%s: printed %q, want %q", c.name, out.String(), c.want)
				}
			}
		})
	}
}
