package wiring

import (
	"context"
	"net/netip"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// HasOutside reports whether clients can come from outside at all. If the members talk over loopback, as in `buoy demo`,
// they share one machine, and its network says nothing about any of them.
func HasOutside(c *config.Config) bool { return !c.Node.Advertise.Addr().IsLoopback() }

// Outside returns the options for watching the way of clients over this network.
func Outside(c *config.Config, network outside.Network) *outside.Options {
	o := &outside.Options{Network: network, Settings: OutsideSettings(c)}
	switch {
	case c.Provider.Layer2 != nil:
		o.Carrying = outside.CarriedByBuoy
	case c.Provider.Command != nil:
		o.Carrying = outside.CarriedByProgram
	}
	if c.Node.Role != config.RoleWitness {
		o.Locate = (&locator{cfg: *c}).locate
	}
	return o
}

// OutsideSettings returns the part of these options that a reload can change.
func OutsideSettings(c *config.Config) outside.Settings {
	return outside.Settings{Enabled: c.Outside, HookRuns: len(c.Hooks.OnMaster) > 0 || len(c.Hooks.Notify) > 0}
}

// locator finds out where a balancer is. It is not safe for concurrent use.
type locator struct {
	cfg config.Config
	// The metadata service is asked only until it has answered: these addresses stay as long as the machine runs.
	arrival map[netip.Addr]netip.Addr
}

func (l *locator) locate(ctx context.Context) outside.Location {
	if l.arrival == nil {
		l.askMetadata(ctx)
	}
	return outside.Location{Arrival: l.arrival}
}

func (l *locator) askMetadata(ctx context.Context) {
	arrival, err := Arrival(ctx, &l.cfg)
	if err != nil {
		return // The next call asks again.
	}
	l.arrival = map[netip.Addr]netip.Addr{}
	for i, ip := range l.cfg.FloatingIPs {
		l.arrival[ip] = arrival[i]
	}
}
