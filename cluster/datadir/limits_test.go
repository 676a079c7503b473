package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOpenRefusesEndlessFiles(t *testing.T) {
	for _, name := range []string{identityFile, databaseFile} {
		for want, create := range map[string]func(path string) error{
			"is a pipe":   func(path string) error { return syscall.Mkfifo(path, 0o600) },
			"is a device": func(path string) error { return os.Symlink("/dev/zero", path) },
		} {
			dir := t.TempDir()
			d, err := Open(dir, "web", "lb1")
			if err != nil {
				t.Fatal(err)
			}
			d.Close()
			os.Remove(filepath.Join(dir, name))
			if err := create(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(dir, "web", "lb1"); err == nil || !strings.Contains(err.Error(), name+": "+want) {
				t.Errorf("%s %s: %v", name, want, err)
			}
		}
	}
}
