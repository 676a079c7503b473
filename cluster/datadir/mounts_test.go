package datadir

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// withMounts runs the test again in a process with a mount namespace of its own, so that its mounts end with it. It
// reports whether this is that process.
func withMounts(t *testing.T) bool {
	t.Helper()
	const inside = "BUOY_TEST_MOUNTS"
	if os.Getenv(inside) != "" {
		return true
	}
	testutil.Require(t, testutil.MakeNamespaces)
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("needs mkfs.ext4")
	}
	runtime.LockOSThread() // Pdeathsig is sent when the thread ends
	defer runtime.UnlockOSThread()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m", "-test.v")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	switch {
	case errors.Is(err, syscall.EPERM):
		t.Skip("not allowed to make a mount namespace")
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if _, reason, ok := strings.Cut(line, "cannot mount: "); ok {
			t.Skip("cannot mount: " + reason)
		}
	}
	t.Logf("%s", out)
	return false
}

// mounted mounts an ext4 image or a tmpfs for the rest of the test and returns its path.
func mounted(t *testing.T, source, options string) string {
	t.Helper()
	dir := t.TempDir()
	kind := "ext4"
	if source == "tmpfs" {
		kind = source
	}
	if out, err := exec.Command("mount", "-t", kind, "-o", options, source, dir).CombinedOutput(); err != nil {
		t.Skipf("cannot mount: %v: %s", err, out)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}
