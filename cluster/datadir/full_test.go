package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestFullDisk opens and uses a data directory on a disk that another program has filled.
func TestFullDisk(t *testing.T) {
	testutil.Slow(t)
	if !withMounts(t) {
		return
	}
	disk := mounted(t, "tmpfs", "size=20m")
	path, ballast := filepath.Join(disk, "data"), filepath.Join(disk, "ballast")
	fill := func() {
		t.Helper()
		if err := os.WriteFile(ballast, make([]byte, 21<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal("the disk is not full:", err)
		}
	}
	fill()
	if _, err := Open(path, "web", "lb1"); err == nil || !strings.Contains(err.Error(), "no space left on device; make room on that disk") {
		t.Errorf("first start: %v", err)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	closeDir(t, openDir(t, path)) // no repair was needed
	fill()
	d := openDir(t, path)
	defer closeDir(t, d)
	const week = 7 * 24 * 60 * 2 // one entry every 30 s, and no snapshot truncates the log
	for i := uint64(1); i < week; i += 64 {
		var logs []*raft.Log
		for j := range uint64(64) {
			logs = append(logs, &raft.Log{Index: i + j, Term: 1, Type: raft.LogBarrier})
		}
		if err := d.Logs.StoreLogs(logs); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
	if err := d.TestWrite(); err != nil {
		t.Error(err)
	}
	// A little space is freed. No snapshot fits into it, and a failed one must not use it up.
	full, err := os.Stat(ballast)
	if err == nil {
		err = os.Truncate(ballast, full.Size()-8<<10)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		err := writeSnapshot(d, 700, strings.Repeat("x", 20<<10))
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a snapshot on a full disk: %v", err)
		}
	}
	if left := files(t, path); strings.Contains(left, snapshotTmp) {
		t.Errorf("an incomplete snapshot is left: %s", left)
	}
}

// TestStartOnAFullDisk restarts a node on a full ext4, where even a directory needs space.
func TestStartOnAFullDisk(t *testing.T) {
	testutil.Slow(t)
	if !withMounts(t) {
		return
	}
	image := filepath.Join(mounted(t, "tmpfs", "size=32m"), "image")
	err := os.WriteFile(image, nil, 0o600)
	if err == nil {
		err = os.Truncate(image, 16<<20)
	}
	if err != nil {
		t.Fatal(err)
	}
	command(t, "mkfs.ext4", "-q", "-m", "0", image) // nothing is kept back for root
	disk := mounted(t, image, "loop")
	path := filepath.Join(disk, "data")
	closeDir(t, openDir(t, path))
	if err := os.WriteFile(filepath.Join(disk, "ballast"), make([]byte, 16<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal("the disk is not full:", err)
	}
	for i := 0; err == nil; i++ { // fill the last blocks
		err = os.Mkdir(filepath.Join(disk, fmt.Sprint(i)), 0o700)
	}
	closeDir(t, openDir(t, path))
}

// writeSnapshot writes a snapshot in the same steps as raft.
func writeSnapshot(d *Dir, index uint64, state string) error {
	_, trans := raft.NewInmemTransport("")
	sink, err := d.Snapshots.Create(1, index, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		return err
	}
	if _, err := sink.Write([]byte(state)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func TestReadOnlyDisk(t *testing.T) {
	testutil.Slow(t)
	if !withMounts(t) {
		return
	}
	disk := mounted(t, "tmpfs", "size=3m")
	closeDir(t, openDir(t, filepath.Join(disk, "data")))
	command(t, "mount", "-o", "remount,ro", disk)
	for _, dir := range []string{"data", "new"} {
		if _, err := Open(filepath.Join(disk, dir), "web", "lb1"); err == nil || !strings.Contains(err.Error(), "read-only file system; see dmesg") {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
