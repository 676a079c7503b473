package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// Check returns an error if path, which is absolute, must not be run as a program: it does not exist or
// is not executable, or this process is root and another user could replace the file, a directory on the
// way to it or a link (like keepalived's enable_script_security). Call it again right before each run.
//
// It does not check the files that the program's arguments name.
func Check(path string) error {
	info, err := walkPath(path, func(at string, info fs.FileInfo) error {
		if os.Geteuid() != 0 {
			return nil // the program can do no more than its user
		}
		return checkOwner(at, info, 0)
	})
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file (%s)", path, info.Mode())
	case info.Mode()&0o111 == 0:
		return remedy.Add(fmt.Errorf("%s is not executable", path), "chmod +x %s", path)
	}
	return nil
}

// maxLinks is how many symbolic links the kernel follows (path_resolution(7)).
const maxLinks = 40

// walkPath calls visit for every directory and link that the kernel follows from the root to path, and for the file itself.
// It returns the info of that file.
func walkPath(path string, visit func(at string, info fs.FileInfo) error) (info fs.FileInfo, err error) {
	at, rest := "/", strings.Split(path, "/") // the first element is "": the root
	for links := 0; err == nil && len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		info, err = os.Lstat(next)
		if err == nil {
			err = visit(next, info)
		}
		if err != nil || info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		target, readErr := os.Readlink(next)
		links++
		if readErr != nil || links > maxLinks {
			return nil, errors.Join(fmt.Errorf("%s: too many symbolic links", path), readErr)
		}
		rest = append(strings.Split(target, "/"), rest...)
		if filepath.IsAbs(target) {
			at = "/"
		}
	}
	return info, err
}

// checkOwner returns an error if a user other than root and euid can change the file. A directory with the sticky bit is
// accepted: other users can add files there, but cannot replace root's files.
func checkOwner(at string, info fs.FileInfo, euid int) error {
	stat, mode := info.Sys().(*syscall.Stat_t), info.Mode()
	sticky := mode.IsDir() && mode&fs.ModeSticky != 0
	const asRoot = "it would run as root: %s %s"
	switch {
	case stat.Uid != 0 && int(stat.Uid) != euid:
		return remedy.Add(fmt.Errorf("%s belongs to user %d, who could replace it", at, stat.Uid), asRoot, "chown root", at)
	case mode&fs.ModeSymlink != 0:
		return nil // The mode of a symbolic link means nothing.
	case mode&0o020 != 0 && stat.Gid != 0 && !sticky:
		return remedy.Add(fmt.Errorf("%s is writable by group %d (mode %04o)", at, stat.Gid, mode.Perm()), asRoot, "chmod g-w", at)
	case mode&0o002 != 0 && !sticky:
		return remedy.Add(fmt.Errorf("%s is writable by everybody (mode %04o)", at, mode.Perm()), asRoot, "chmod o-w", at)
	}
	return nil
}
