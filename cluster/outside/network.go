package outside

import (
	"net/netip"

	"github.com/buoy-lb/buoy/internal/network"
)

// Network is a machine's network, as a Watcher uses it. [Linux] is the real one; the tests of package cluster simulate one.
type Network interface {
	// Route is [network.Routes.Lookup].
	Route(from, to netip.Addr) (network.Route, error)
}

// Linux is the Network of this machine. It needs no privileges. It is not safe for concurrent use.
type Linux struct {
	routes *network.Routes
}

var _ Network = (*Linux)(nil)

// OpenLinux returns the Network of this machine, which the caller must close.
func OpenLinux() (*Linux, error) {
	routes, err := network.OpenRoutes()
	if err != nil {
		return nil, err
	}
	return &Linux{routes: routes}, nil
}

// Close ends the connections to the kernel.
func (l *Linux) Close() {
	l.routes.Close()
}

// Route asks the kernel for a route.
func (l *Linux) Route(from, to netip.Addr) (network.Route, error) { return l.routes.Lookup(from, to) }
