package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/internal/textfile"
)

const (
	snapshotsDir  = "snapshots" // this name and the next three are raft's
	snapshotMeta  = "meta.json"
	snapshotState = "state.bin"
	snapshotTmp   = ".tmp"
	snapshotSum   = "meta.sum"
	snapshotsKept = 2
)

// snapshotStore is raft's file store with two additions. It keeps a checksum of the metadata, which contains the members,
// and it syncs the names of a snapshot's files before raft truncates the log.
type snapshotStore struct {
	raft.SnapshotStore
	dir string
}

// openSnapshots opens the snapshots in the data directory at path. It makes them private, removes incomplete snapshots and
// checks the newest snapshot. It returns the index of the newest snapshot, or 0 if there is no snapshot.
func openSnapshots(path string) (s snapshotStore, index uint64, err error) {
	s.dir = filepath.Join(path, snapshotsDir)
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), os.Chmod(s.dir, 0o700)); err != nil {
		return s, 0, err
	}
	// Test whether the directory is writable: raft's store makes the same test, but loses the system's error. The file is
	// empty, so that it needs no space.
	if err := os.WriteFile(filepath.Join(s.dir, "trial"+snapshotTmp), nil, 0o600); err != nil {
		return s, 0, err
	}
	if err := removeIncomplete(s.dir, "*"); err != nil {
		return s, 0, err
	}
	s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(path, snapshotsKept, hclog.NewNullLogger())
	if err != nil {
		return s, 0, fmt.Errorf("snapshots in %s: %w", path, err)
	}
	index, err = s.checkNewest()
	return s, index, err
}

// removeIncomplete removes incomplete snapshots whose names match pattern. raft's store leaves an incomplete snapshot behind
// after each failed write, which would keep a full disk full.
func removeIncomplete(dir, pattern string) error {
	incomplete, err := filepath.Glob(filepath.Join(dir, pattern+snapshotTmp))
	for _, snapshot := range incomplete {
		err = errors.Join(err, os.RemoveAll(snapshot))
	}
	return err
}

// Create begins a snapshot.
func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, errors.Join(err, removeIncomplete(s.dir, fmt.Sprintf("%d-%d-*", term, index)))
	}
	return snapshotSink{sink, filepath.Join(s.dir, sink.ID())}, nil
}

type snapshotSink struct {
	raft.SnapshotSink
	dir string
}

// Close completes the snapshot. Raft truncates the log afterwards.
func (s snapshotSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return errors.Join(err, os.RemoveAll(s.dir+snapshotTmp))
	}
	sum, err := metaChecksum(s.dir)
	if err != nil {
		return err
	}
	return atomicfile.ReplacePrivate(filepath.Join(s.dir, snapshotSum), []byte(sum), atomicfile.ThisUser)
}

// Cancel removes the incomplete snapshot.
func (s snapshotSink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.dir+snapshotTmp))
}

func metaChecksum(dir string) (string, error) {
	meta, err := textfile.Read(filepath.Join(dir, snapshotMeta), textfile.MaxRecord)
	return fmt.Sprintf("%08x\n", computeCRC(meta)), err
}

// checkNewest checks the newest snapshot and returns its index, or 0 if there is no snapshot. If the newest snapshot is
// damaged, raft would silently use an older snapshot and lose the entries in between.
func (s snapshotStore) checkNewest() (uint64, error) {
	name, id, err := s.findNewest()
	if err != nil || name == "" {
		return 0, err
	}
	dir, relativePath := filepath.Join(s.dir, name), filepath.Join(snapshotsDir, name)
	sum, err := metaChecksum(dir)
	if err != nil {
		return 0, newDamagedError(relativePath, err)
	}
	// The checksum is missing after a crash in Close, and in snapshots that were stored without one.
	want, err := textfile.Read(filepath.Join(dir, snapshotSum), textfile.MaxRecord)
	if string(want) != sum && !errors.Is(err, fs.ErrNotExist) {
		return 0, newDamagedError(relativePath, errors.Join(err, errDamaged))
	}
	// Check the size and the type of the state file first, because raft would read any file.
	if _, err := textfile.Read(filepath.Join(dir, snapshotState), fsm.MaxSnapshot); err != nil {
		return 0, newDamagedError(relativePath, err)
	}
	meta, state, err := s.Open(name)
	if err != nil {
		return 0, newDamagedError(relativePath, err)
	}
	defer state.Close()
	if meta.ID != name || meta.Term != id[0] || meta.Index != id[1] {
		return 0, newDamagedError(relativePath, errDamaged)
	}
	if meta.Version > raft.SnapshotVersionMax {
		return 0, fmt.Errorf("%s was written by a newer buoy (version %d, this one knows %d): install that release",
			relativePath, meta.Version, raft.SnapshotVersionMax)
	}
	// The checksum of the state is right, so a state that cannot be read is from a newer release.
	if err := fsm.New().Restore(state); err != nil {
		return 0, fmt.Errorf("%s: %w", relativePath, err)
	}
	return meta.Index, nil
}

// findNewest returns the name of the newest snapshot, and the term, index and time that the name consists of. Older
// snapshots are not read: raft may have been interrupted while removing one of them.
func (s snapshotStore) findNewest() (name string, id [3]uint64, err error) {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		var have [3]uint64
		n, _ := fmt.Sscanf(e.Name(), "%d-%d-%d", &have[0], &have[1], &have[2])
		if n == 3 && !strings.HasSuffix(e.Name(), snapshotTmp) && slices.Compare(have[:], id[:]) > 0 {
			name, id = e.Name(), have
		}
	}
	return name, id, err
}
