package wiring

import (
	"reflect"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// TestEveryKindOfCheckIsMade: each configured check gets the checker of its kind.
func TestEveryKindOfCheckIsMade(t *testing.T) {
	for want, c := range map[string]config.Check{
		"*healthcheck.HAProxy": {HAProxy: &config.HAProxyCheck{}},
		"*healthcheck.HTTP":    {HTTP: &config.HTTPCheck{}},
		"*healthcheck.TCP":     {TCP: &config.TCPCheck{}},
		"*healthcheck.Process": {Process: &config.ProcessCheck{}},
		"*healthcheck.Command": {Command: &config.CommandCheck{Command: []string{"/bin/true"}}},
	} {
		if got := reflect.TypeOf(Checker(c, nil)).String(); got != want {
			t.Errorf("made %s, want %s", got, want)
		}
	}
}
