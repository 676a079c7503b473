package daemon

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestGapNeedsNoStoredRecord: the disk may be full, or the record damaged.
func TestGapNeedsNoStoredRecord(t *testing.T) {
	for _, stored := range []string{"[]", ""} {
		path := t.TempDir()
		dir, err := datadir.Open(path, "web", "lb1")
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		if err := os.WriteFile(filepath.Join(path, "faults.json"), []byte(stored), 0o600); err != nil {
			t.Fatal(err)
		}
		store := openFaultStore(dir, time.Now().Add(-time.Hour), hclog.NewNullLogger())
		if shown := view.MergeFaults(time.Now(), store.own.List()); len(shown) != 1 || shown[0].Code != view.NotRunning {
			t.Errorf("with the record %q, an hour without a daemon is shown as %+v", stored, shown)
		}
	}
}
