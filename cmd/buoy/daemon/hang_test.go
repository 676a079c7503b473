package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitHang(t *testing.T) {
	const never = time.Hour
	always := func(check int) (uint64, bool) { return uint64(check), false }
	untilFifth := func(check int) (uint64, bool) { return uint64(min(check, 5)), false }
	endsAtFifth := func(check int) (uint64, bool) { return uint64(min(check, 5)), check >= 5 }
	everyTenth := func(check int) (uint64, bool) { return uint64(check / 10), false }
	for name, c := range map[string]struct {
		progress   func(check int) (steps uint64, hasEnded bool)
		pause      time.Duration // of the whole process, before each check
		isStopping bool
		want       time.Duration
	}{
		"a loop that runs":                 {progress: always, want: never},
		"a loop that hangs":                {progress: untilFifth, want: 15 * time.Second},
		"a loop that hangs during a stop":  {progress: untilFifth, isStopping: true, want: 15 * time.Second},
		"a slow loop":                      {progress: everyTenth, want: never},
		"long pauses of the process":       {progress: everyTenth, pause: time.Minute, want: never},
		"a slow stop":                      {progress: endsAtFifth, isStopping: true, want: never},
		"a node that hangs at its own end": {progress: endsAtFifth, want: 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), never)
				defer cancel()
				stopping, stop := context.WithCancel(ctx)
				defer stop()
				if c.isStopping {
					stop()
				}
				began, check := time.Now(), -1
				got := never
				if awaitHang(ctx, stopping, func() (uint64, bool) {
					time.Sleep(c.pause)
					check++
					return c.progress(check)
				}) {
					got = time.Since(began)
				}
				if got != c.want {
					t.Errorf("a hang after %v, want %v", got, c.want)
				}
			})
		})
	}
}
