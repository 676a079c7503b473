package healthcheck

import (
	"net/url"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestChecksReadOnlyRegularFiles: a read that waits would stop the check for good.
func TestChecksReadOnlyRegularFiles(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{pipe, "/dev/zero"} {
		_, pidErr := (&Process{pidFile: path}).findPID()
		_, caErr := RequestOptions{CAFile: path}.dialServer(t.Context(), &url.URL{Scheme: "https", Host: "127.0.0.1:1"})
		for _, err := range []error{pidErr, caErr} {
			if err == nil || !strings.Contains(err.Error(), path+": is a") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}
