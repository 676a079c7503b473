package setup

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestAccessAsAnotherUser wants the kernel's answer for the user, whatever root may do and whichever programs are installed.
func TestAccessAsAnotherUser(t *testing.T) {
	testutil.Slow(t)
	testutil.Require(t, testutil.GiveFilesAway, testutil.SwitchUsers)
	t.Setenv("PATH", "")
	const uid, gid, extraGroup, stranger = 12345, 12346, 12347, 12348
	user := &syscall.Credential{Uid: uid, Gid: gid, Groups: []uint32{extraGroup}}
	before := readThreadIDs(t)

	for name, tc := range map[string]struct {
		uid, gid          int
		mode, dirMode     os.FileMode
		canRead, canWrite bool
	}{
		"its own file":              {uid, stranger, 0o600, 0o755, true, true},
		"its primary group":         {stranger, gid, 0o640, 0o755, true, false},
		"a supplementary group":     {0, extraGroup, 0o660, 0o755, true, true},
		"root's user and group":     {0, 0, 0o660, 0o755, false, false},
		"readable for everyone":     {0, 0, 0o644, 0o755, true, false},
		"behind a closed directory": {uid, gid, 0o666, 0o750, false, false},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "file")
		err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chown(path, tc.uid, tc.gid), os.Chmod(path, tc.mode),
			os.Chmod(dir, tc.dirMode), os.Chmod(filepath.Dir(dir), 0o755))
		if err != nil {
			t.Fatal(err)
		}
		readErr, writeErr := checkAccessAs(user, path, unix.R_OK), checkAccessAs(user, path, unix.W_OK)
		if (readErr == nil) != tc.canRead || (writeErr == nil) != tc.canWrite {
			t.Errorf("%s: read: %v, write: %v; want read=%v, write=%v", name, readErr, writeErr, tc.canRead, tc.canWrite)
		}
	}

	if after := readThreadIDs(t); !slices.Equal(after, before) {
		t.Errorf("the threads now have %q, and had %q", after, before)
	}
}

// readThreadIDs returns the distinct users and groups of this process's threads.
func readThreadIDs(t *testing.T) (lines []string) {
	t.Helper()
	paths, _ := filepath.Glob("/proc/self/task/*/status") // The pattern is valid.
	for _, path := range paths {
		status, _ := os.ReadFile(path) // The thread may have ended.
		lines = append(lines, regexp.MustCompile(`(?m)^(Uid|Gid|Groups):.*`).FindAllString(string(status), -1)...)
	}
	if len(lines) == 0 {
		t.Fatal("/proc shows no thread")
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
