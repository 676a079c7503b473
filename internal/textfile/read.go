package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// readTimeout limits how long reading a named pipe or a device may take.
const readTimeout = 2 * time.Second

// Open opens a regular file for reading, and refuses anything else without waiting. Each error is an [*fs.PathError].
func Open(path string) (*os.File, error) {
	f, info, err := openAnyKind(path)
	if err == nil && !info.Mode().IsRegular() {
		f.Close()
		return nil, newWrongKindError(path, info)
	}
	return f, err
}

// Read returns the content of a regular file of at most limit bytes. Each error is an [*fs.PathError].
func Read(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_ = f.SetReadDeadline(time.Now().Add(readTimeout)) // Only kernel files such as /proc/kmsg can block, and they support a deadline.
	return ReadAll(f, path, limit)
}

// ReadArgument is like Read for a file that the operator has named on the command line, which may also be a pipe or a
// device. Standard input and the pipe of `<(make-config)` may take any time, because a person may be typing.
func ReadArgument(path string, limit int64) ([]byte, error) {
	f, info, err := openAnyKind(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info.IsDir() {
		return nil, newWrongKindError(path, info)
	}
	if !isInteractive(f, info) {
		_ = f.SetReadDeadline(time.Now().Add(readTimeout)) // A file that supports no deadline does not block either.
		if info.Mode()&fs.ModeNamedPipe != 0 && !awaitWriter(f) {
			return nil, newTimeoutError(path)
		}
	}
	return ReadAll(f, path, limit)
}

// ReadAll reads r to its end, and returns an error if r has more than limit bytes. name is the file's name in errors.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	var data bytes.Buffer
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Size() > limit {
			return nil, RefuseSize(name, limit)
		} else if err == nil {
			data.Grow(int(info.Size()) + bytes.MinRead) // A buffer that grows would leave copies of a key behind.
		}
	}
	n, err := data.ReadFrom(io.LimitReader(r, limit+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, newTimeoutError(name)
	case err != nil:
		return nil, err
	case n > limit:
		return nil, RefuseSize(name, limit)
	}
	return data.Bytes(), nil
}

// openAnyKind opens a file of any kind. It uses O_NONBLOCK, because opening a named pipe would otherwise wait for a writer.
func openAnyKind(path string) (*os.File, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if errors.Is(err, unix.ENXIO) { // The kernel's words for a socket, "no such device or address", would mislead.
		if info, statErr := os.Stat(path); statErr == nil {
			err = newWrongKindError(path, info)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat() // The file at path may be another one by now.
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// isInteractive reports whether f is standard input or a pipe without a name.
func isInteractive(f *os.File, info fs.FileInfo) bool {
	if stdin, err := os.Stdin.Stat(); err == nil && os.SameFile(stdin, info) {
		return true
	}
	var system unix.Statfs_t
	return unix.Statfs(f.Name(), &system) == nil && system.Type == unix.PIPEFS_MAGIC
}

// awaitWriter waits until a named pipe has something to read, or its writer has gone. It returns false if the pipe's
// deadline passes first. A read before the writer has come would find the pipe empty.
func awaitWriter(f *os.File) bool {
	raw, err := f.SyscallConn()
	return err == nil && raw.Read(func(fd uintptr) bool {
		ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return ready > 0
	}) == nil
}

// RefuseSize returns the error for a file that has more than limit bytes.
func RefuseSize(path string, limit int64) error {
	return newReadError(path, fmt.Errorf("is larger than %s, the limit for such a file", FormatSize(limit)))
}

func newTimeoutError(path string) error {
	return newReadError(path, fmt.Errorf("is a pipe or a device that has not ended within %v; allowed: a regular file, or a pipe that a program fills", readTimeout))
}

func newWrongKindError(path string, info fs.FileInfo) error {
	kind := "a device"
	switch mode := info.Mode(); {
	case mode.IsDir():
		return newReadError(path, remedy.Add(errors.New("is a directory"), "name the file in it"))
	case mode&fs.ModeNamedPipe != 0:
		kind = "a pipe"
	case mode&fs.ModeSocket != 0:
		kind = "a socket"
	}
	return newReadError(path, fmt.Errorf("is %s; allowed: a regular file", kind))
}

func newReadError(path string, problem error) error {
	return &fs.PathError{Op: "read", Path: path, Err: problem}
}

// WithoutPath returns an error of this package without the file's name, for a caller that names the file itself. An error
// from opening the file stays as it is.
func WithoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "read" {
		return e.Err
	}
	return err
}

// FormatSize formats a size in the largest unit that divides it evenly, such as "64 KiB".
func FormatSize(size int64) string {
	unit := "bytes"
	for _, larger := range []string{"KiB", "MiB", "GiB"} {
		if size == 0 || size%1024 != 0 {
			break
		}
		size, unit = size/1024, larger
	}
	return fmt.Sprintf("%d %s", size, unit)
}
