package atomicfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/testutil"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newFile returns the path of a file with the content "old", alone in its folder.
func newFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	return path
}

func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// metadata is what a test compares of a file.
type metadata struct {
	mode      os.FileMode
	uid, gid  int
	note, acl string
}

func readMetadata(t *testing.T, path string) metadata {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	attribute := func(name string) string {
		value := make([]byte, 100)
		n, _ := unix.Getxattr(path, name, value)
		return string(value[:max(n, 0)])
	}
	owner := info.Sys().(*syscall.Stat_t)
	return metadata{info.Mode(), int(owner.Uid), int(owner.Gid), attribute("user.note"), attribute(aclAttribute)}
}

func setAttribute(t *testing.T, path, name string, value []byte) {
	t.Helper()
	err := unix.Setxattr(path, name, value, 0)
	if errors.Is(err, unix.ENOTSUP) {
		t.Skipf("the file system of %s has no attribute %s", path, name)
	}
	must(t, err)
}

// aclForReader returns an ACL with mode 0640 that also lets the user uid read, in the format of linux/posix_acl_xattr.h.
func aclForReader(uid uint32) []byte {
	const version, owner, user, group, mask, others = 2, 1, 2, 4, 16, 32
	acl, _ := binary.Append([]byte{version, 0, 0, 0}, binary.LittleEndian, []struct {
		Kind, Rights uint16
		ID           uint32
	}{{owner, 6, 0}, {user, 4, uid}, {group, 4, 0}, {mask, 4, 0}, {others, 0, 0}})
	return acl
}

func TestMetadata(t *testing.T) {
	uid, gid, daemon := os.Geteuid(), os.Getegid(), os.Geteuid()
	if err := testutil.CheckPrivileges(testutil.GiveFilesAway); err != nil {
		t.Logf("the files keep their owner, because changing it %v", err)
	} else {
		uid, gid, daemon = 12345, 54321, 23456
	}
	for name, prepare := range map[string]func(t *testing.T, path string){
		"a wide mode": func(t *testing.T, path string) { must(t, os.Chmod(path, 0o664)) },
		"an ACL":      func(t *testing.T, path string) { setAttribute(t, path, aclAttribute, aclForReader(777)) },
		"a default ACL of the folder": func(t *testing.T, path string) {
			must(t, os.Chmod(path, 0o640))
			setAttribute(t, filepath.Dir(path), "system.posix_acl_default", aclForReader(777))
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := newFile(t)
			must(t, os.Chown(path, uid, gid))
			setAttribute(t, path, "user.note", []byte("mine"))
			prepare(t, path)
			want := readMetadata(t, path)
			must(t, Replace(path, []byte("new")))
			if got := readMetadata(t, path); got != want || read(path) != "new" {
				t.Errorf("Replace: %q with %#v, want %#v", read(path), got, want)
			}
			want = metadata{mode: 0o600, uid: daemon, gid: os.Getegid(), note: "mine"}
			must(t, ReplacePrivate(path, []byte("secret"), daemon))
			if got := readMetadata(t, path); got != want || read(path) != "secret" {
				t.Errorf("ReplacePrivate: %q with %#v, want %#v", read(path), got, want)
			}
		})
	}
}

func TestModeOfANewFile(t *testing.T) {
	dir := t.TempDir()
	defer syscall.Umask(syscall.Umask(0o277))
	must(t, os.Symlink(os.DevNull, dir+"/masked"))
	must(t, Replace(dir+"/new", nil), Replace(dir+"/masked", nil), ReplacePrivate(dir+"/private", nil, ThisUser))
	for name, want := range map[string]os.FileMode{"new": 0o644, "masked": 0o644, "private": 0o600} {
		if got := readMetadata(t, filepath.Join(dir, name)).mode; got != want {
			t.Errorf("%s has mode %v, want %v", name, got, want)
		}
	}
}

// TestOrderOfSyncs: the draft is complete and on disk before it gets the file's name, and then the name is synced.
func TestOrderOfSyncs(t *testing.T) {
	defer func(original func(*os.File) error) { syncToDisk = original }(syncToDisk)
	for name, replace := range map[string]func(string, []byte) error{
		"Replace":        Replace,
		"ReplacePrivate": func(path string, data []byte) error { return ReplacePrivate(path, data, ThisUser) },
	} {
		path := newFile(t)
		var got []string
		syncToDisk = func(f *os.File) error {
			got = append(got, fmt.Sprintf("%s: draft %q, file %q", f.Name(), read(DraftPath(path)), read(path)))
			return nil
		}
		must(t, replace(path, []byte("new")))
		want := []string{DraftPath(path) + `: draft "new", file "old"`, filepath.Dir(path) + `: draft "", file "new"`}
		if !slices.Equal(got, want) {
			t.Errorf("%s syncs %q, want %q", name, got, want)
		}
		syncToDisk = func(*os.File) error { return unix.EIO }
		if err := replace(path, []byte("lost")); !errors.Is(err, unix.EIO) || read(path) != "new" || read(DraftPath(path)) != "" {
			t.Errorf("%s on a failing disk: %v, draft %q, file %q", name, err, read(DraftPath(path)), read(path))
		}
	}
}

func TestSyncTreeSyncsFilesAndFolders(t *testing.T) {
	defer func(original func(*os.File) error) { syncToDisk = original }(syncToDisk)
	root := t.TempDir()
	folder := filepath.Join(root, "snapshots")
	file := filepath.Join(folder, "state.bin")
	must(t, os.Mkdir(folder, 0o700))
	must(t, os.WriteFile(file, nil, 0o600))
	var got []string
	syncToDisk = func(f *os.File) error {
		got = append(got, f.Name())
		return nil
	}
	must(t, SyncTree(root))
	if want := []string{root, folder, file}; !slices.Equal(got, want) {
		t.Errorf("synced %q, want %q", got, want)
	}
}

// TestLeftoverDraft: a draft that is there already is neither an obstacle nor written to.
func TestLeftoverDraft(t *testing.T) {
	path, other := newFile(t), newFile(t)
	must(t, os.Symlink(other, DraftPath(path)))
	must(t, Replace(path, []byte("new")))
	if files, _ := os.ReadDir(filepath.Dir(path)); len(files) != 1 || read(path) != "new" || read(other) != "old" {
		t.Errorf("files %v, content %q, the other file has %q", files, read(path), read(other))
	}
}

// TestThisUserNeedsNoChown forbids fchown(2) for one thread, as the daemon's unit does.
func TestThisUserNeedsNoChown(t *testing.T) {
	path := newFile(t)
	runtime.LockOSThread() // The thread ends with the test.
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FCHOWN, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	must(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Skip("no seccomp:", errno)
	}
	if err := ReplacePrivate(path, nil, os.Geteuid()); !errors.Is(err, unix.EPERM) {
		t.Fatalf("the filter does not work: %v", err)
	}
	must(t, ReplacePrivate(path, nil, ThisUser))
}

func TestBackup(t *testing.T) {
	path := newFile(t)
	wantBackup := func(ending string) {
		t.Helper()
		if got, err := Backup(path, ".before"); err != nil || got != path+ending || read(got) != read(path) {
			t.Fatalf("%s with %q, %v; want %s with %q", got, read(got), err, path+ending, read(path))
		}
	}
	for _, ending := range []string{".before", ".before.2", ".before.3"} {
		wantBackup(ending)
		wantBackup(ending) // as after a run that was killed
		must(t, Replace(path, []byte("after "+ending)))
	}
	must(t, os.Remove(path+".before"), os.Rename(path+".before.2", path+".before.10"))
	wantBackup(".before.11")
}
