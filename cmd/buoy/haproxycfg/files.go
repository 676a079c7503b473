package haproxycfg

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// SizeError says that HAProxy's files are larger than buoy accepts.
type SizeError struct{ error }

// fileVersion identifies the content of a configuration file. Each change of the file or of its permissions changes it.
type fileVersion struct {
	path      string
	inode     uint64
	size      int64
	changedAt syscall.Timespec
}

// listFiles returns the configuration files, and the *.cfg files of folders, in HAProxy's order. It leaves out empty
// files, and reads none.
func listFiles(paths []string) (found []fileVersion, err error) {
	var total int64
	for _, path := range paths {
		files := []string{path}
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			files, _ = filepath.Glob(filepath.Join(path, "[^.]*.cfg")) // Glob sorts, and the pattern is valid.
		}
		for _, name := range files {
			info, err := os.Stat(name)
			if err != nil {
				return nil, err
			}
			total += info.Size()
			switch {
			case info.Size() > textfile.MaxHAProxy:
				return nil, SizeError{textfile.RefuseSize(name, textfile.MaxHAProxy)}
			case total > textfile.MaxHAProxy:
				const format = "the files up to %s are larger than %s, the limit for all together"
				return nil, SizeError{fmt.Errorf(format, name, textfile.FormatSize(textfile.MaxHAProxy))}
			case name == os.DevNull, info.Mode().IsRegular() && info.Size() == 0:
				continue
			}
			stat := info.Sys().(*syscall.Stat_t)
			found = append(found, fileVersion{name, stat.Ino, info.Size(), stat.Ctim})
		}
	}
	return found, nil
}

// readFiles returns the text of all files together. It allocates that much memory only once.
func readFiles(files []fileVersion) (string, error) {
	var total int64
	for _, version := range files {
		total += version.size
	}
	var text strings.Builder
	text.Grow(int(total))
	buffer := make([]byte, 32<<10)
	for _, version := range files {
		f, err := textfile.Open(version.path)
		if err != nil {
			return "", err
		}
		_, err = io.CopyBuffer(&text, io.LimitReader(f, version.size), buffer)
		f.Close()
		if err != nil {
			return "", err
		}
	}
	return text.String(), nil
}

// loadFiles reads the configuration files that HAProxy's arguments name.
func (r *Running) loadFiles(paths []string) (err error) {
	r.files, err = listFiles(paths)
	if err != nil {
		return err
	}
	if len(r.files) == 0 {
		return errors.New("its arguments name no configuration file")
	}
	r.content, err = readFiles(r.files)
	if err != nil {
		return err
	}
	r.Path = r.files[0].path
	if len(r.files) > 1 {
		r.leaveToOperator("HAProxy reads several files: %s", strings.Join(r.listPaths(), ", "))
	}
	if target := readLink(r.Path); target != "" {
		r.leaveToOperator("%s is a link to %s", r.Path, target)
	}
	if err := unix.Access(r.Path, unix.W_OK); err != nil && !errors.Is(err, unix.EACCES) {
		r.leaveToOperator("%s cannot be changed: %v", r.Path, err)
	}
	return nil
}

// listPaths returns the paths of all configuration files, in order.
func (r *Running) listPaths() (paths []string) {
	for _, version := range r.files {
		paths = append(paths, version.path)
	}
	return paths
}
