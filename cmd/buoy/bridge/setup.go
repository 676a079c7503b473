package bridge

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const retryDelay = time.Second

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
		return errors.New("with provider layer2 the address leaves this machine when the daemon stops, and a move takes under a second anyway")
	case len(cfg.Ports) == 0:
		return remedy.Add(errors.New("ports: missing"), "required: the ports on which clients reach HAProxy, such as [80, 443]")
	}
	return nil
}

// newHAProxyCheckers returns the path of the monitor URL ("/" if there is none), the first statistics socket, and the
// checks that query HAProxy itself rather than the servers behind it.
func newHAProxyCheckers(checks []config.Check) (path, socket string, found []healthcheck.Checker) {
	path = "/"
	for _, c := range checks {
		if c.HAProxy == nil || c.Weight != 0 || c.Reverse {
			continue
		}
		found = append(found, wiring.Checker(c, nil))
		socket = cmp.Or(socket, c.HAProxy.Socket)
		if u, err := url.Parse(c.HAProxy.Monitor); err == nil && u.Path != "" {
			path = u.RequestURI()
		}
	}
	return path, socket, found
}

// resolveLocalAddrs tells the program the local address of each floating IP. The metadata service may not answer yet while
// the machine boots.
func (b *Bridge) resolveLocalAddrs(ctx context.Context) error {
	local := func(_ context.Context, ip netip.Addr) (netip.Addr, bool, error) { return ip, false, nil }
	if b.cfg.Provider.Cloud != nil {
		cloud, err := wiring.NewMetadataProvider(b.cfg.Provider)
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
		for err != nil {
			if clock.Sleep(ctx, retryDelay) != nil {
				return nil
			}
			a, _, err = local(ctx, ip)
		}
		b.program.setLocalAddr(i, a)
		b.localAddrs.Store(new(append(slices.Clone(*b.localAddrs.Load()), a)))
		b.updateClientAddrs()
	}
	return b.logWhenReady(ctx)
}

// checkNamespace waits until HAProxy's socket answers, and returns an error if HAProxy runs in another network namespace.
func (b *Bridge) checkNamespace(ctx context.Context) error {
	for _, c := range b.cfg.Checks {
		if c.HAProxy == nil {
			continue
		}
		for {
			other, err := isInOtherNamespace(ctx, c.HAProxy.Socket)
			if other {
				return &SetupError{errors.New("HAProxy runs in another network namespace, such as a container's, where the bridge cannot reach its connections; run it with the host's network")}
			}
			if err == nil || clock.Sleep(ctx, retryDelay) != nil {
				break
			}
		}
	}
	return nil
}

// isInOtherNamespace reports whether the process that listens at a unix socket is in another network namespace.
func isInOtherNamespace(ctx context.Context, socket string) (bool, error) {
	pid, err := network.FindListener(ctx, socket)
	if err != nil {
		return false, err
	}
	shares, err := network.SharesNetwork(pid)
	return err == nil && !shares, nil // After an error, the process has passed the socket to a successor and ended.
}
