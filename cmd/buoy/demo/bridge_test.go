package demo

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

func TestSkippedBridgeIsExplained(t *testing.T) {
	const refused = "buoy: create a map: map create: operation not permitted (MEMLOCK may be too low, consider rlimit.RemoveMemlock); " +
		"buoy bridge needs the capabilities CAP_BPF and CAP_NET_ADMIN: start it with systemctl start buoy-bridge"
	for _, c := range []struct {
		reason       string
		isRoot       bool
		binary, want string
	}{
		{refused, false, "/src/bin/buoy", "the bridge needs root. To see it, run: sudo /src/bin/buoy demo"},
		{refused, false, "/my src/buoy", `sudo '/my src/buoy' demo`},
		{refused, true, "/src/bin/buoy", "which root lacks here"},
		{"the bridge needs Linux 5.9 or newer", false, "/src/bin/buoy", "not on this machine: the bridge needs Linux 5.9"},
	} {
		got := describeSkippedBridge(&sandbox.NoBridgeError{Reason: c.reason}, c.isRoot, c.binary)
		if !strings.Contains(got, c.want) || strings.Contains(got, "MEMLOCK") {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
