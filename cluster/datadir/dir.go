package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/atomicfile"
)

const (
	databaseFile = "raft.db"
	lockFile     = "lock"
)

// Dir is a node's open data directory, locked against a second daemon.
type Dir struct {
	identity
	path string // "" for a directory in memory
	// Logs, Stable and Snapshots are the stores that raft uses.
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// TestWrite checks that the disk can be written to. It is nil for a directory in memory.
	TestWrite func() error
	// MarkLeft makes the next Open start with an empty state and a new ServerID. absent says that the node was removed only
	// because it was absent; the field Left is then empty after that Open.
	MarkLeft func(absent bool) error
	close    func() error
}

// ServerID returns the node's raft.ServerID: its name and a random suffix. The suffix is created with the directory, so
// that a node with a wiped disk does not vote again under its old ID.
func (d *Dir) ServerID() string { return d.identity.ServerID }

// Path returns the path of the directory, or "" for a directory in memory.
func (d *Dir) Path() string { return d.path }

// Close closes the stores and unlocks the directory. Raft must have stopped before.
func (d *Dir) Close() error {
	if _, err := runWithTimeout(closeTimeout, func() (*Dir, error) { return nil, d.close() }); err != nil {
		return fmt.Errorf("close the data directory: %w", err)
	}
	return nil
}

// Open opens or creates the data directory at path for the node name in the cluster clusterName. It refuses a directory
// that is damaged, in use, of another node or cluster, or written by a newer version.
func Open(path, clusterName, name string) (*Dir, error) {
	d, err := runWithTimeout(openTimeout, func() (*Dir, error) { return lockAndOpen(path, clusterName, name) })
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", path, addRemedy(path, err))
	}
	return d, nil
}

// Check returns an error if Open would refuse the directory because of its owner, its node or its cluster. It takes no
// lock and changes nothing. A missing directory is valid.
func Check(path, clusterName, name string) error {
	var err error
	// Only buoy's own files are checked. Other files, such as lost+found, may belong to other users.
	for _, file := range []string{".", identityFile, databaseFile, lockFile, leftFile, snapshotsDir} {
		accessErr := unix.Access(filepath.Join(path, file), unix.R_OK|unix.W_OK)
		if err == nil && !errors.Is(accessErr, fs.ErrNotExist) {
			err = accessErr
		}
	}
	if err == nil {
		_, err = loadIdentity(path, clusterName, name)
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", path, addRemedy(path, err))
	}
	return nil
}

// HasDatabase reports whether a daemon has ever opened the directory at path. It changes nothing.
func HasDatabase(path string) bool {
	_, err := os.Stat(filepath.Join(path, databaseFile))
	return !errors.Is(err, fs.ErrNotExist)
}

func lockAndOpen(path, clusterName, name string) (*Dir, error) {
	if err := makeDir(path); err != nil {
		return nil, err
	}
	lock, err := lockDir(path)
	if err != nil {
		return nil, err
	}
	d, err := openLocked(path, clusterName, name)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	closeStores := d.close
	d.close = func() error { return errors.Join(closeStores(), lock.Close()) }
	return d, nil
}

// makeDir creates path and its parents, like os.MkdirAll, and syncs them to disk.
func makeDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDir(parent)
}

// lockDir takes an advisory lock. The kernel releases it when the process ends.
func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, errors.New("in use by another buoy daemon: stop it, or give each its own data_dir")
	}
	return f, nil
}

// openLocked opens the stores of a directory that the caller has locked. It gives the node a new identity if the directory
// is new or the node has left its cluster.
func openLocked(path, clusterName, name string) (*Dir, error) {
	former, err := archiveIfLeft(path)
	if err != nil {
		return nil, err
	}
	id, err := loadIdentity(path, clusterName, name)
	if err != nil {
		return nil, err
	}
	snapshots, last, err := openSnapshots(path)
	if err != nil {
		return nil, err
	}
	store, err := openBolt(filepath.Join(path, databaseFile), last)
	if err != nil {
		return nil, err
	}
	if id.ServerID == "" {
		left := cmp.Or(former.ServerID, id.Left)
		id = newIdentity(clusterName, name)
		if !former.Absent {
			id.Left, id.RejoinAt = left, former.RejoinAt
		}
		err = writeFirstIdentity(path, id, store, snapshots)
	}
	if err == nil && former.ServerID != "" { // The new identity is on disk, so the marker is no longer needed.
		err = errors.Join(os.Remove(filepath.Join(path, leftFile)), atomicfile.SyncDir(path))
	}
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &Dir{
		identity:  id,
		path:      path,
		Snapshots: snapshots,
		TestWrite: store.checkWritable,
		Logs:      store, //lab:stored-log
		Stable:    store, //lab:stored-vote
		MarkLeft:  func(absent bool) error { return markLeft(path, id, absent) },
		close:     store.Close,
	}, nil
}

func writeJSON(path string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.ReplacePrivate(path, append(data, '\n'), atomicfile.ThisUser)
}

// Memory returns a data directory in memory, for tests. Its content remains when the node that uses it stops.
func Memory(clusterName, name string) *Dir {
	store := raft.NewInmemStore()
	return &Dir{
		identity:  newIdentity(clusterName, name),
		Logs:      store,
		Stable:    store,
		Snapshots: raft.NewInmemSnapshotStore(),
		MarkLeft:  func(bool) error { return nil },
		close:     func() error { return nil },
	}
}
