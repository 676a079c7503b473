package testutil

import (
	"errors"
	"os"
	"testing"
)

// WriteFile writes text to a file, and gives the file exactly this mode, whatever the umask is.
func WriteFile(t testing.TB, path, text string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
}
