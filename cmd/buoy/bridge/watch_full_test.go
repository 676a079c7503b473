//go:build full

package bridge

import (
	"io"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSlowClientsAreServed: one that reads nothing for many times the timeout still gets all data.
func TestSlowClientsAreServed(t *testing.T) {
	client, relays, _ := blocked(t)
	waitInfo(t, "several probes of the kernel", relays, func(i *unix.TCPInfo) bool { return i.Backoff >= 4 })
	if n, err := io.Copy(io.Discard, client); n != manyBytes || err != nil {
		t.Errorf("%d bytes, %v; want %d", n, err, manyBytes)
	}
}
