package assigner_test

import (
	"testing"

	"github.com/buoy-lb/buoy/assigner"
)

// TestErrorStaysText: net/http puts a proxy's status line into its error as it is.
func TestErrorStaysText(t *testing.T) {
	if got := assigner.Errorf(assigner.Own, "proxy: %s", "no\x1b[2J\u202e").Error(); got != "proxy: no [2J " {
		t.Errorf("%q", got)
	}
}
