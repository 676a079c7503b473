// Package style checks that no test can leave processes behind.
package style

import (
	"go/build"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const testutilPackage = "github.com/buoy-lb/buoy/test/testutil"

// processStarters are the packages through which other packages start processes.
var processStarters = []string{
	"os/exec", "github.com/rogpeppe/go-internal/testscript",
	"github.com/buoy-lb/buoy/internal/program", "github.com/buoy-lb/buoy/cmd/buoy/sandbox",
}

// TestProcessesHaveAReaper wants the tests of each package that starts processes to import testutil, whose reaper ends those
// processes even if the test binary is killed.
func TestProcessesHaveAReaper(t *testing.T) {
	const root = "../.."
	settings := build.Default
	settings.BuildTags = []string{"machines", "aws"}
	checked := 0
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.IsDir():
			return err
		case path != root && (isOutsideSource(entry.Name()) || entry.Name() == "testutil"):
			return filepath.SkipDir
		}
		p, _ := settings.ImportDir(path, 0) // A folder without Go files has no imports.
		imports := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
		startsProcesses := slices.ContainsFunc(imports, func(name string) bool { return slices.Contains(processStarters, name) })
		if !startsProcesses || len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			return nil
		}
		checked++
		if !slices.Contains(imports, testutilPackage) {
			t.Errorf("%s: add to a test file: import _ %q", path, testutilPackage)
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Errorf("checked %d packages: %v", checked, err)
	}
}

// isOutsideSource reports whether a folder of this name has data of tests or of tools, or what was built.
func isOutsideSource(name string) bool {
	return strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || name == "dist"
}
