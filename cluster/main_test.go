package cluster

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"
)

// TestMain runs the tests on one processor if they look for races. Two timers of a synctest bubble that
// fire at once can end the race detector with "ThreadSanitizer: CHECK failed" (golang/go issue #78156).
// On one processor it still finds races: it compares the order of accesses, not their time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // Collecting garbage less often saves a third of the time.
	info, _ := debug.ReadBuildInfo()
	for _, s := range info.Settings {
		if s.Key == "-race" && s.Value == "true" {
			runtime.GOMAXPROCS(1)
		}
	}
	os.Exit(m.Run())
}
