package textfile

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func makePipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadRefusesWhatIsNoSmallFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	for path, want := range map[string]string{
		write(t, filepath.Join(dir, "large"), strings.Repeat("x", 1025), 0o600): "is larger than 1 KiB, the limit for such a file",

		makePipe(t):            "is a pipe; allowed: a regular file",
		"/dev/zero":            "is a device; allowed: a regular file",
		socket.Addr().String(): "is a socket; allowed: a regular file",
		dir:                    "is a directory; name the file in it",
	} {
		if _, err := Read(path, 1024); fmt.Sprint(err) != "read "+path+": "+want || WithoutPath(err).Error() != want {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	if data, err := Read(write(t, filepath.Join(dir, "full"), strings.Repeat("x", 1024), 0o600), 1024); len(data) != 1024 || err != nil {
		t.Errorf("a file at the limit: %d bytes, %v", len(data), err)
	}
}

func TestReadArgumentEnds(t *testing.T) {
	t.Parallel()
	silent := makePipe(t)
	writer, err := os.OpenFile(silent, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { writer.Close() })
	for name, c := range map[string]struct{ path, want string }{
		"no writer":       {makePipe(t), "has not ended within 2s"},
		"a silent writer": {silent, "has not ended within 2s"},
		"endless":         {"/dev/zero", "is larger than 1 KiB"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := ReadArgument(c.path, 1024); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

func TestReadArgumentWaitsForPrograms(t *testing.T) {
	t.Parallel()
	named := makePipe(t)
	time.AfterFunc(50*time.Millisecond, func() { os.WriteFile(named, []byte("late"), 0) })
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	time.AfterFunc(readTimeout+200*time.Millisecond, func() {
		w.WriteString("late")
		w.Close()
	})
	for _, path := range []string{named, fmt.Sprintf("/dev/fd/%d", r.Fd())} {
		if data, err := ReadArgument(path, 1024); string(data) != "late" || err != nil {
			t.Errorf("%s: %q, %v", path, data, err)
		}
	}
}
