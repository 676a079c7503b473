package wiring

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/healthcheck"
)

func TestARaisedTimeoutOrFallTurnsQuickHangOff(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*config.Check)
		want   bool
	}{
		"the defaults":     {func(*config.Check) {}, true},
		"a longer timeout": {func(c *config.Check) { c.Timeout = 2 * time.Second }, false},
		"a higher fall":    {func(c *config.Check) { c.Fall = 5 }, false},
	} {
		check := config.CheckDefaults["haproxy"]
		check.HAProxy = &config.HAProxyCheck{}
		tt.change(&check)
		if got := Checker(check, nil).(*healthcheck.HAProxy).QuickHang; got != tt.want {
			t.Errorf("%s: QuickHang is %t, want %t", name, got, tt.want)
		}
	}
}
