package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const retryPause = time.Second

// SetupError means that the bridge cannot work on this machine. Another start would not help.
type SetupError struct{ Err error }

func (e *SetupError) Error() string { return "no bridge: " + e.Err.Error() }

func (e *SetupError) Unwrap() error { return e.Err }

// Check returns an error if the bridge cannot work with this configuration.
func Check(cfg *config.Config) error {
	switch {
	case cfg.Node.Role == config.RoleWitness:
		return errors.New("this node is a witness, and has no clients")
	case cfg.Provider.Layer2 != nil:
		return errors.New("with provider layer2 the address leaves this machine when the daemon stops")
	case len(cfg.Ports) == 0:
		return remedy.Add(errors.New("ports: missing"), "required: the ports on which clients reach HAProxy, such as [80, 443]")
	}
	return nil
}

// haproxyChecks returns the checks that ask HAProxy itself, and not the servers behind it, and the path of the monitor
// URL, "/" without one.
func haproxyChecks(checks []config.Check) (path string, found []healthcheck.Checker) {
	path = "/"
	for _, c := range checks {
		if c.HAProxy == nil || c.Weight != 0 || c.Reverse {
			continue
		}
		found = append(found, wiring.Checker(c, nil))
		if u, err := url.Parse(c.HAProxy.Monitor); err == nil && u.Path != "" {
			path = u.RequestURI()
		}
	}
	return path, found
}

// findAddresses tells the program the local address of each floating IP. The metadata service may not answer yet while the
// machine boots.
func (b *Bridge) findAddresses(ctx context.Context) error {
	local := func(_ context.Context, ip netip.Addr) (netip.Addr, bool, error) { return ip, false, nil }
	if b.cfg.Provider.Cloud != nil {
		cloud, err := wiring.Metadata(b.cfg.Provider)
		if err != nil {
			return err
		}
		if t, ok := cloud.(assigner.Translator); ok {
			local = t.LocalAddr
		}
	}
	for i, ip := range b.cfg.FloatingIPs {
		a, _, err := local(ctx, ip)
		if err != nil {
			b.log.Warn("local address not known yet", "floating_ip", ip, "error", err)
		}
		for ; err != nil; a, _, err = local(ctx, ip) {
			if clock.Sleep(ctx, retryPause) != nil {
				return nil
			}
		}
		b.program.serve(i, a)
		b.local.Store(new(append(slices.Clone(*b.local.Load()), a)))
		b.updateClients()
	}
	return b.announce(ctx)
}

// checkNamespace returns an error if HAProxy runs in another network namespace, as soon as its socket answers.
func (b *Bridge) checkNamespace(ctx context.Context) error {
	for _, c := range b.cfg.Checks {
		if c.HAProxy == nil {
			continue
		}
		for {
			other, err := isolated(ctx, c.HAProxy.Socket)
			if other {
				return &SetupError{errors.New("HAProxy runs in another network namespace, such as a container's, where the bridge cannot reach its connections; run it with the host's network")}
			}
			if err == nil || clock.Sleep(ctx, retryPause) != nil {
				break
			}
		}
	}
	return nil
}

// isolated reports whether the process that listens at a unix socket is in another network namespace.
func isolated(ctx context.Context, socket string) (bool, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", socket)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false, err
	}
	var process *unix.Ucred
	failed := raw.Control(func(fd uintptr) { process, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if failed != nil || err != nil {
		return false, errors.Join(failed, err)
	}
	// Each namespace has a file of its own there. Unlike ns/net, everybody may see it.
	own, err := os.Stat("/proc/self/net/tcp")
	if err != nil {
		return false, err
	}
	its, err := os.Stat(fmt.Sprintf("/proc/%d/net/tcp", process.Pid))
	if err != nil {
		return false, nil // it listened for its successor, and has ended
	}
	return own.Sys().(*syscall.Stat_t).Ino != its.Sys().(*syscall.Stat_t).Ino, nil
}
