package wiring

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestListenSocket: only a socket without a daemon is replaced.
func TestListenSocket(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "run", "sock")
	first, err := ListenSocket(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != socketMode {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if _, err := ListenSocket(t.Context(), path); err == nil || !strings.Contains(err.Error(), "another buoy daemon answers") {
		t.Errorf("a second daemon got: %v", err)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as after kill -9
	_ = first.Close()
	again, err := ListenSocket(t.Context(), path)
	if err != nil {
		t.Fatalf("a stale socket: %v", err)
	}
	_ = again.Close()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ListenSocket(t.Context(), file); err == nil {
		t.Error("replaced a file")
	}
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

// A wrong address in a network of this machine is an error; any other address may still be configured.
func TestListenError(t *testing.T) {
	var later *NotYetError
	if err := ExplainListenError("198.51.100.1:7400", syscall.EADDRNOTAVAIL); !errors.As(err, &later) {
		t.Errorf("another network's: %v, want to wait", err)
	}
	if err := ExplainListenError("127.0.0.2:7400", syscall.EADDRNOTAVAIL); errors.As(err, &later) || !strings.Contains(err.Error(), "it is 127.0.0.1") {
		t.Errorf("our own network's: %v, want to be told who we are", err)
	}
	if err := ExplainListenError("198.51.100.1:7400", syscall.EADDRINUSE); errors.As(err, &later) {
		t.Errorf("a port in use: %v, want to end", err)
	}
}

func TestNeighbour(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:7400":  "invalid IP", // we have it
		"127.0.0.2:7400":  "127.0.0.1",
		"198.51.100.1:1":  "invalid IP",
		"localhost:7400":  "invalid IP",
		"[2001:db8::1]:1": "invalid IP",
	} {
		if got := findOwnAddrInSubnet(address).String(); got != want {
			t.Errorf("%s: %s, want %s", address, got, want)
		}
	}
}
