package releases

import (
	"errors"
	"os"
	"testing"

	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

func TestBuildNeedsAHistory(t *testing.T) {
	if err := Build(t.Context(), t.TempDir(), Newest, os.DevNull); !errors.Is(err, ErrNoHistory) {
		t.Errorf("without a repository: %v, want ErrNoHistory", err)
	}
}
