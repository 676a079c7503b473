package diskspeed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// write makes one write of that kind for each duration of an fsync, in milliseconds.
func write(m *Meter, kind Kind, fsyncs ...time.Duration) {
	for _, fsync := range fsyncs {
		_ = m.Measure(kind, func() error {
			time.Sleep(fsyncsPerWrite * fsync * time.Millisecond)
			return nil
		})
	}
}

func TestWarningNeedsThreeSlowTestsInARow(t *testing.T) {
	for name, tc := range map[string]struct {
		kind   Kind
		fsyncs []time.Duration
		warns  bool
	}{
		"three slow tests":   {Test, []time.Duration{151, 151, 151}, true},
		"at the limit":       {Test, []time.Duration{150, 150, 150}, false},
		"a spike":            {Test, []time.Duration{1, 1, 2000}, false},
		"not in a row":       {Test, []time.Duration{200, 200, 1, 200, 200}, false},
		"fast again":         {Test, []time.Duration{200, 200, 200, 1}, false},
		"a single slow vote": {Vote, []time.Duration{200, 200, 200, 200}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Meter
			write(&m, tc.kind, tc.fsyncs...)
			if got := m.Warnings("lb1"); (len(got) > 0) != tc.warns {
				t.Errorf("%s: %v", name, got)
			}
		})
	}
}

func TestWriteTimeIgnoresASingleOutlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		for _, step := range []struct{ fsync, want time.Duration }{{1, 2}, {1, 2}, {900, 2}, {100, 200}, {100, 200}, {1, 200}, {1, 2}} {
			write(&m, Test, step.fsync)
			if got := m.WriteTime(); got != step.want*time.Millisecond {
				t.Errorf("after an fsync of %d ms: %v, want %d ms", step.fsync, got, step.want)
			}
		}
	})
}

func TestTimeoutNamesASlowDiskOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timeout := fmt.Errorf("waiting to vote: %w", context.DeadlineExceeded)
		var fast, slow, hung Meter
		write(&fast, Test, 100)
		write(&slow, Test, 400, 400, 400)
		go write(&hung, Test, 5000)
		time.Sleep(4 * time.Second)
		for _, tc := range []struct {
			got  error
			want string // "" if no disk is to be named
		}{
			{slow.ExplainTimeout(timeout, "lb1", nil), "The disk of lb1 is slow: an fsync takes 400ms; stop what"},
			{hung.ExplainTimeout(timeout, "lb1", nil), "The disk of lb1 is slow: an fsync takes 2s"},
			{slow.ExplainTimeout(slow.ExplainTimeout(timeout, "lb1", nil), "lb2", nil), "The disk of lb1"},
			{fast.ExplainTimeout(timeout, "lb1", slow.Warnings("lb2")), "The disk of lb2 is slow"},
			{fast.ExplainTimeout(timeout, "lb1", nil), ""},
			{slow.ExplainTimeout(errors.New("refused"), "lb1", nil), ""},
		} {
			text := tc.got.Error()
			if !strings.Contains(text, tc.want) || strings.Count(text, "The disk of") != min(len(tc.want), 1) {
				t.Errorf("got %q, want %q", text, tc.want)
			}
		}
		time.Sleep(time.Minute) // The hung write ends.
	})
}
