package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/buoy-lb/buoy/internal/atomicfile"
)

const (
	leftFile     = "left.json" // holds the identity of a node that has left its cluster
	formerPrefix = "former-"
)

// markLeft makes the next Open archive the state. It changes nothing else, because raft may still be writing.
func markLeft(path string, id identity, absent bool) error {
	id.Absent, id.RejoinAt = absent, ""
	return writeJSON(filepath.Join(path, leftFile), id)
}

// MarkSuperseded is MarkLeft for a node that gives up its cluster because of `buoy recover`. After the next Open, the field RejoinAt
// has address.
func (d *Dir) MarkSuperseded(address string) error {
	if d.path == "" {
		return d.MarkLeft(false)
	}
	id := d.identity
	id.RejoinAt = address
	return writeJSON(filepath.Join(d.path, leftFile), id)
}

// archiveIfLeft archives the state of a node that has left its cluster, and returns the node's former identity. If the node
// has not left, it returns the zero identity. It may be interrupted and repeated, because it moves the identity last.
func archiveIfLeft(path string) (former identity, err error) {
	left, err := readIdentity(path, leftFile)
	if err != nil || left.ServerID == "" {
		return identity{}, err
	}
	id, err := readIdentity(path, identityFile)
	if err == nil && id.ServerID == left.ServerID {
		err = archiveState(path, filepath.Join(path, formerPrefix+id.ServerID))
	}
	if err != nil {
		return identity{}, fmt.Errorf("move the state of %s aside: %w", left.ServerID, err)
	}
	return left, nil
}

// archiveState moves the state from path to the directory former, and removes older archives.
func archiveState(path, former string) error {
	old, err := filepath.Glob(filepath.Join(path, formerPrefix+"*"))
	for _, dir := range old {
		if dir != former {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	if err == nil {
		err = os.MkdirAll(former, 0o700)
	}
	for _, name := range []string{databaseFile, snapshotsDir, identityFile} {
		if err != nil {
			return err
		}
		err = os.Rename(filepath.Join(path, name), filepath.Join(former, name))
		if errors.Is(err, fs.ErrNotExist) { // moved before an interruption
			err = nil
		}
		err = errors.Join(err, atomicfile.SyncDir(former), atomicfile.SyncDir(path))
	}
	return err
}
