package hostcheck

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// minFreeBytes is the free disk space that Raft's log and its snapshots need.
const minFreeBytes = 64 << 20

// CheckDiskSpace returns how many bytes are free on the disk of dir, and an error if too few bytes or no inodes are free.
func CheckDiskSpace(dir string) (free uint64, err error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return 0, remedy.Add(fmt.Errorf("%s: %w", dir, err), "read the kernel's log: %s", remedy.Command("sudo dmesg"))
	}
	free = disk.Bavail * uint64(disk.Bsize)
	switch {
	case free < minFreeBytes:
		err = remedy.Add(fmt.Errorf("%s: only %d MiB are free, and buoy needs %d", dir, free>>20, minFreeBytes>>20),
			"make room on that disk, but keep the files of the data directory. Then check: %s", remedy.Commandf("df -h %s", dir))
	case disk.Files > 0 && disk.Ffree == 0: // Some file systems do not count inodes.
		err = remedy.Add(fmt.Errorf("%s: no inode is free", dir), "delete files on that disk, but keep those of the data directory. Then check: %s", remedy.Commandf("df -i %s", dir))
	}
	return free, err
}
