package wiring

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// socketMode gives access to the daemon's user and group, and to root.
	socketMode = 0o660
	// staleTimeout is the longest wait for another daemon's answer at the socket.
	staleTimeout = time.Second
	// OtherSocketRemedy is the remedy if the socket cannot be created.
	OtherSocketRemedy = "set another path with socket: in the configuration"
)

// ListenSocket listens on the unix socket at path. It replaces an existing socket only if no daemon answers there.
func ListenSocket(ctx context.Context, path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, remedy.Add(fmt.Errorf("socket: %w", err), OtherSocketRemedy)
	}
	stale, err := IsStaleSocket(ctx, path)
	if err != nil {
		return nil, err
	}
	if stale {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("remove a stale socket: %w", err)
		}
	}
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "unix", path)
	if err != nil {
		return nil, remedy.Add(fmt.Errorf("socket %s: %w", path, err), OtherSocketRemedy)
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(fmt.Errorf("socket: %w", err), l.Close())
	}
	return l, nil
}

// IsStaleSocket reports whether path is a socket at which no daemon answers. An error says why no socket can be created at
// path.
func IsStaleSocket(ctx context.Context, path string) (bool, error) {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return false, remedy.Add(fmt.Errorf("socket %s: something else is there (%s)", path, info.Mode()), "move it away, or "+OtherSocketRemedy)
	}
	d := net.Dialer{Timeout: staleTimeout}
	c, err := d.DialContext(ctx, "unix", path)
	if err == nil {
		_ = c.Close()
		return false, remedy.Add(fmt.Errorf("socket %s: another buoy daemon answers there", path), "stop it, or give this one a socket: of its own")
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return false, fmt.Errorf("socket %s: %w", path, err)
	}
	return true, nil
}

// ListenHTTP listens on the port of the read-only pages.
func ListenHTTP(ctx context.Context, address string) (net.Listener, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, remedy.Add(fmt.Errorf("http: port in use: %s", address), `set http: to another address, or to "off"`)
	case err != nil:
		return nil, remedy.Add(fmt.Errorf("http: %w", err), `set http: to an address of this machine, or to "off"`)
	}
	return l, nil
}

// NotYetError is an error that may go away once the network is up.
type NotYetError struct{ Err error }

func (e *NotYetError) Error() string { return e.Err.Error() }

func (e *NotYetError) Unwrap() error { return e.Err }

// ExplainListenError explains err, which occurred when listening on address. If the machine does not have the address yet, it
// returns a *NotYetError. If the machine has another address in that network, the configuration is probably another
// node's.
func ExplainListenError(address string, err error) error {
	if !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return err
	}
	if own := findOwnAddrInSubnet(address); own.IsValid() {
		return fmt.Errorf("%w; in that network it is %v: is this another node's configuration?", err, own)
	}
	return &NotYetError{err}
}

// findOwnAddrInSubnet returns this machine's own address in the subnet of address, or the zero Addr if it has no such
// address.
func findOwnAddrInSubnet(address string) (own netip.Addr) {
	wanted, err := netip.ParseAddrPort(address)
	if err != nil {
		return own
	}
	all, _ := network.Addresses() // An error leaves the list empty.
	for _, prefix := range all {
		switch {
		case prefix.Addr() == wanted.Addr(): // The machine has this IPv6 address, but cannot use it yet.
			return netip.Addr{}
		case prefix.Contains(wanted.Addr()):
			own = prefix.Addr()
		}
	}
	return own
}
