//go:build full

package bridge

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// TestRelayKeepsATargetAfterATimeout: one connection without an answer does not take the port from the next client.
func TestRelayKeepsATargetAfterATimeout(t *testing.T) {
	r := newRelayed(t)
	r.targets.setPeers([]peer{{name: "lb2", address: r.target(2).Addr(), healthy: true}})
	busy := r.silence(2)
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("while lb2 is silent: %q, %v; want a reset", got, err)
	}
	go func() {
		for {
			c, err := busy.Accept()
			if err != nil {
				return
			}
			c.Write([]byte("lb2"))
			c.(*net.TCPConn).CloseWrite()
		}
	}()
	if got, err := r.answer(); err != nil || got != "lb2" {
		t.Errorf("afterwards: %q, %v; want lb2's answer", got, err)
	}
}
