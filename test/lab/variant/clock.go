package variant

import (
	"bytes"
	"context"
	_ "embed" // the added files
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ClockVariable names the file in the environment of a SteppedClock daemon.
const ClockVariable = "BUOY_LAB_CLOCK"

// clockSize is that of an int64, nanoseconds in the machine's order of bytes.
const clockSize = 8

//go:embed clock/time.go.txt
var clockTime string

//go:embed clock/main.go.txt
var clockMain string

// SteppedClock is the product with a wall clock that StepClock steps, through the file
// that the environment variable BUOY_LAB_CLOCK names (libfaketime does not reach Go). Every
// time.Now sees the step: logs, certificates, raft. Its monotonic reading, timers and
// CLOCK_BOOTTIME do not. The file must exist before the daemon starts.
func SteppedClock() Variant {
	return Variant{
		Name:    "stepped-clock",
		Breaks:  "nothing: what the clock on the wall says must not matter",
		Scene:   "StepClock by ±1 h and ±10 y, on one node and on all, at rest and in the middle of a failover",
		Stepped: true,
	}
}

// addClock adds the file of a daemon whose clock can be stepped, and makes a copy of Go in goroot whose
// package time reads that clock: go build refuses to replace files of a Go that it has fetched itself.
func addClock(ctx context.Context, root, goroot string, files map[string][]byte) error {
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT")
	cmd.Dir = root // its go.mod may ask for another Go
	said, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	original := string(bytes.TrimSpace(said))
	for _, folder := range []string{"", "src", filepath.Join("src", "time")} {
		if err := linkAll(filepath.Join(original, folder), filepath.Join(goroot, folder)); err != nil {
			return err
		}
	}
	file := filepath.Join(goroot, "src", "time", "time.go")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	const call, ours = "sec, nsec, mono := runtimeNow()", "sec, nsec, mono := labNow()"
	if n := bytes.Count(text, []byte(call)); n != 1 {
		return fmt.Errorf("%s has %q %d times, must have it once: adapt addClock to this version of Go", file, call, n)
	}
	files[filepath.Join(root, "cmd", "buoy", "lab_clock.go")] = []byte(clockMain)
	return errors.Join(
		os.Remove(file), // the link
		os.WriteFile(file, bytes.Replace(text, []byte(call), []byte(ours), 1), 0o600),
		os.WriteFile(filepath.Join(goroot, "src", "time", "lab.go"), []byte(clockTime), 0o600),
	)
}

// linkAll makes the folder to, and replaces a link if there is one, with links to everything in from.
func linkAll(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		err = errors.Join(err, os.Symlink(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return err
}

// StepClock sets how far the wall clocks of the daemons that have mapped file are off,
// and makes the file if need be. A running daemon sees the change at once, and whole: the
// store is atomic, which a write of 8 bytes need not be.
func StepClock(file string, offset time.Duration) error {
	f, err := os.OpenFile(file, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return fmt.Errorf("step the clock: %w", err)
	}
	defer f.Close()
	if err := store(f, int64(offset)); err != nil {
		return fmt.Errorf("step the clock: %s: %w", file, err)
	}
	return nil
}

func store(f *os.File, value int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	switch info.Size() {
	case clockSize: // The file has been prepared before.
	case 0:
		if err := f.Truncate(clockSize); err != nil {
			return err
		}
	default:
		return fmt.Errorf("has %d bytes, so it is no clock", info.Size())
	}
	page, err := unix.Mmap(int(f.Fd()), 0, clockSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	atomic.StoreInt64((*int64)(unsafe.Pointer(&page[0])), value)
	return unix.Munmap(page)
}
