// Package atomicfile replaces files so that they have their old or their new content, even after a power loss. A replacement
// that has succeeded is on disk.
//
// The new content is first written to a draft beside the file. Each file has one name for its draft, so that the next run
// removes what a killed run has left. Two processes must therefore not replace the same file at once.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ThisUser stands for the user of this process in [ReplacePrivate].
const ThisUser = -1

// syncToDisk is a variable so that a test can watch the order of writes and syncs.
var syncToDisk = (*os.File).Sync

// Replace gives the file at path this content. The file keeps its owner, mode and extended attributes. A new file gets mode
// 0644.
func Replace(path string, data []byte) error {
	if err := WriteDraft(path, data); err != nil {
		return err
	}
	return InstallDraft(path)
}

// ReplacePrivate is like [Replace] for a file that only the user uid may read, such as a secret. The file gets that owner, mode
// 0600 and no ACL, whatever it had before. It keeps its other extended attributes.
func ReplacePrivate(path string, data []byte, uid int) error {
	if err := writeDraft(path, data, func(draft *os.File) error { return makePrivate(draft, path, uid) }); err != nil {
		return err
	}
	return InstallDraft(path)
}

// ReplaceForGroup is like [Replace] for a file that only this user and the group gid may read. The file gets that group
// and mode 0640, and keeps nothing of a former file.
func ReplaceForGroup(path string, data []byte, gid int) error {
	err := writeDraft(path, data, func(draft *os.File) error {
		if err := draft.Chown(-1, gid); err != nil {
			return err
		}
		return draft.Chmod(0o640)
	})
	if err != nil {
		return err
	}
	return InstallDraft(path)
}

// DraftPath returns the name of the draft for path. It is in the same folder, and hidden from programs that read all files there.
func DraftPath(path string) string {
	dir, name := filepath.Split(path)
	return dir + "." + name + ".buoy-new"
}

// WriteDraft is the first half of [Replace], for a caller that tests the draft before it calls [InstallDraft].
func WriteDraft(path string, data []byte) error {
	return writeDraft(path, data, func(draft *os.File) error { return copyMetadata(draft, path) })
}

// writeDraft writes the draft for path, which only this user can read until setMetadata has run. After an error, there is no
// draft.
func writeDraft(path string, data []byte, setMetadata func(draft *os.File) error) error {
	if err := RemoveIfExists(DraftPath(path)); err != nil {
		return err
	}
	draft, err := os.OpenFile(DraftPath(path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = draft.Write(data)
	if err := errors.Join(err, setMetadata(draft), syncToDisk(draft), draft.Close()); err != nil {
		return errors.Join(err, RemoveIfExists(draft.Name()))
	}
	return nil
}

// InstallDraft puts the draft for path in the place of that file. If that fails, it removes the draft.
func InstallDraft(path string) error {
	if err := Rename(DraftPath(path), path); err != nil {
		return errors.Join(err, RemoveIfExists(DraftPath(path)))
	}
	return nil
}

// Rename renames a file within its folder, and syncs the folder.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir syncs the names of the files in a folder to disk.
func SyncDir(path string) error { return openAndSync(path) }

// SyncTree syncs a folder and everything below it to disk.
func SyncTree(root string) error {
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return openAndSync(path)
	})
}

func openAndSync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(syncToDisk(f), f.Close())
}

// RemoveIfExists removes a file, unless it is missing already. It does not sync the folder.
func RemoveIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
