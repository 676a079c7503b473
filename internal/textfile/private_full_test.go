//go:build full

package textfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestFilesOfAnotherUser(t *testing.T) {
	testutil.Require(t, testutil.GiveFilesAway)
	p := Private{Name: "secret", Path: write(t, filepath.Join(t.TempDir(), "secret"), "hush\n", 0o600)}
	if err := os.Chown(p.Path, 12345, -1); err != nil {
		t.Fatal(err)
	}
	wantProblem(t, p, "belongs to uid 12345, expected uid 0 (ours) or root; chown 0 "+p.Path)
	p.AnyOwner = true
	wantProblem(t, p, "")
}
