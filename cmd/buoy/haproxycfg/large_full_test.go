//go:build full

package haproxycfg

import (
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestLargeFilesTakeLinearTime compares two sizes instead of taking the time of one, so that a busy machine passes.
func TestLargeFilesTakeLinearTime(t *testing.T) {
	host := Host{
		Private: netip.MustParseAddr("10.114.0.2"), LocalAddrs: []netip.Addr{netip.MustParseAddr("10.19.0.5")},
		CanOpenSocket: func(string) bool { return true },
	}
	for name, parts := range map[string][]string{
		"backends":       {"frontend www\n  bind :80\n", "  use_backend b# if { hdr(host) s#.example.org }\n", "", "backend b#\n  server one 10.0.0.1:80 check\n"},
		"stats backends": {"frontend www\n  bind :80\n", "  use_backend b# if { path /# }\n", "  default_backend last\n", "backend b#\n  stats enable\n"},
		"listen":         {"", "listen l#\n  bind 192.0.2.1:#\n  server one 10.0.0.1:80\n"},
		"binds":          {"frontend www\n  default_backend app\n", "  bind :#\n"},
		"defaults":       {"frontend www\n  bind :80\n  default_backend app\n", "defaults d#\nbackend b# from d#\n"},
	} {
		measure := func(n int) time.Duration {
			var text strings.Builder
			text.WriteString(common)
			for i := 0; i < len(parts); i += 2 {
				text.WriteString(parts[i])
				for number := range n {
					text.WriteString(strings.ReplaceAll(parts[i+1], "#", fmt.Sprint(number+1)))
				}
			}
			r := &Running{content: text.String(), checkArgs: []string{"-C", "/"}}
			start := cpuTime(t)
			p := r.Propose(host)
			_, _ = p.renderFile(), p.String()
			return cpuTime(t) - start
		}
		small, large := measure(2000), measure(20_000)
		t.Logf("%s: %v for 2,000, and %v for 20,000", name, small, large)
		if large > 40*small && large > time.Second {
			t.Errorf("%s: ten times as many take %d times as long", name, large/small)
		}
	}
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
