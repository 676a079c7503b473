//go:build full

package api_test

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/api"
)

// TestLocalHungDaemon: the kernel accepts the connection, and the daemon does not answer.
func TestLocalHungDaemon(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, err = api.NewLocal(socket).Status(t.Context())
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the buoy daemon at "+socket+" hangs") {
		t.Errorf("got %v", err)
	}
}
