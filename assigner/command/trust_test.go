package command

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// place returns a directory with bin/assign-ip, a program that does nothing, and a link to it.
func place(t *testing.T) (dir, program string) {
	t.Helper()
	dir = t.TempDir()
	program = filepath.Join(dir, "bin", "assign-ip")
	if err := errors.Join(
		os.Mkdir(filepath.Dir(program), 0o755),
		os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755),
		os.Symlink(program, filepath.Join(dir, "link")),
	); err != nil {
		t.Fatal(err)
	}
	return dir, program
}

func TestOthersMayRunAnything(t *testing.T) {
	_, program := place(t)
	if err := os.Chmod(program, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := checkTrusted(program); (err != nil) != (os.Geteuid() == 0) {
		t.Errorf("user %d: %v", os.Geteuid(), err)
	}
}
