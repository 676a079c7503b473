package datadir

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	openTimeout  = 20 * time.Second
	closeTimeout = 5 * time.Second
	// rejoinRemedy is the remedy when the node's votes or log entries are lost.
	rejoinRemedy = `move the data directory away, start buoy again and run "buoy join --replace ADDR" ` +
		`with the address of another member`
)

// runWithTimeout runs work, and returns an error if it takes longer than timeout, as on a disk that hangs. If work returns a
// Dir after the timeout, that Dir is closed.
func runWithTimeout(timeout time.Duration, work func() (*Dir, error)) (*Dir, error) {
	type result struct {
		dir *Dir
		err error
	}
	done := make(chan result)
	go func() {
		d, err := work()
		done <- result{d, err}
	}()
	select {
	case r := <-done:
		return r.dir, r.err
	case <-time.After(timeout):
		go func() {
			if late := <-done; late.dir != nil {
				_ = late.dir.close()
			}
		}()
		return nil, fmt.Errorf("the disk has not answered for %v: see dmesg", timeout)
	}
}

// addRemedy adds a remedy to an error from the operating system.
func addRemedy(path string, err error) error {
	owner := fmt.Sprintf("everything in it must belong to the daemon's user: chown -R %d:%d %s", os.Geteuid(), os.Getegid(), path)
	if errors.Is(err, os.ErrPermission) && unix.Access(path, unix.F_OK) != nil {
		owner = fmt.Sprintf("set node.data_dir to a directory that this user may write to, or create it as root: install -d -m 700 -o %d -g %d %s",
			os.Geteuid(), os.Getegid(), path)
	}
	for errno, todo := range map[unix.Errno]string{
		unix.EROFS:  "see dmesg for the reason, and mount it read-write",
		unix.ENOSPC: "make room on that disk, but keep the files of the data directory: df -h and df -i show what is full",
		unix.EDQUOT: "raise the quota, or make room, but keep the files of the data directory",
		unix.EIO:    "the disk fails: see dmesg",
		unix.EACCES: owner,
		unix.EPERM:  owner,
	} {
		if errors.Is(err, errno) {
			return remedy.Add(err, "%s", todo)
		}
	}
	return err
}

// newDamagedError returns the error for a damaged file. If err says that the file could not be read, the file may be intact,
// and err is returned as it is.
func newDamagedError(file string, err error) error {
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EIO) {
		return err
	}
	return remedy.Add(fmt.Errorf("%s is damaged (%w)", file, err), rejoinRemedy)
}
