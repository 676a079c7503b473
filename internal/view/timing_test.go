package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestChooseTiming(t *testing.T) {
	const lan, setup, wan, short = "300ms/300ms/150ms", "900ms/900ms/450ms", "1s/1s/500ms", "200ms/200ms/100ms"
	for name, tc := range map[string]struct {
		timings []string
		want    string
	}{
		"two members have lan":           {[]string{lan, setup, lan}, lan},
		"a tie with shorter timers":      {[]string{short, lan}, lan},
		"one member has its own":         {[]string{setup, wan, setup}, setup},
		"a tie":                          {[]string{wan, setup}, wan},
		"a member is not in the log yet": {[]string{"", lan, ""}, lan},
	} {
		if got := view.ChooseTiming(tc.timings); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
