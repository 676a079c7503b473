package wiring

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/buoy-lb/buoy/assigner"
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
	public  []netip.Addr
}

func (l *locator) locate(ctx context.Context) outside.Location {
	if l.arrival == nil {
		l.askMetadata(ctx)
	}
	location := outside.Location{LocalAddrs: l.arrival, Public: l.public}
	switch p := l.cfg.Provider; {
	case p.Cloud != nil:
		location.API = ResolveAPI(ctx, p.Cloud.APIURL)
	case p.Layer2 != nil:
		location.Public = addressesOn(p.Layer2.Interface, l.cfg.FloatingIPs)
	}
	return location
}

func (l *locator) askMetadata(ctx context.Context) {
	arrival, err := LocalAddrs(ctx, &l.cfg)
	if err != nil {
		return // The next call asks again.
	}
	l.arrival = map[netip.Addr]netip.Addr{}
	for i, ip := range l.cfg.FloatingIPs {
		l.arrival[ip] = arrival[i]
	}
	if l.cfg.Provider.Cloud == nil {
		return
	}
	provider, _ := Metadata(l.cfg.Provider) // Arrival has just made the same one.
	if describer, ok := provider.(assigner.Describer); ok {
		if place, err := describer.Describe(ctx); err == nil && place.Public.IsValid() {
			l.public = []netip.Addr{place.Public}
		}
	}
}

// ResolveAPI returns the addresses of a cloud's API. It returns none if the name cannot be resolved, or if requests go through a
// proxy: a direct connection is then not wanted.
func ResolveAPI(ctx context.Context, apiURL string) (addresses []netip.AddrPort) {
	u, err := url.Parse(apiURL)
	if err != nil {
		return nil
	}
	if proxy, err := http.ProxyFromEnvironment(&http.Request{URL: u}); proxy != nil || err != nil {
		return nil
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", cmp.Or(u.Port(), u.Scheme))
	if err != nil {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname()) // Another check warns about names.
	for _, ip := range ips {
		addresses = append(addresses, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return addresses
}

// addressesOn returns the addresses of an interface at which other machines can reach it, without the floating IPs.
func addressesOn(name string, floatingIPs []netip.Addr) (own []netip.Addr) {
	link, err := net.InterfaceByName(name)
	if err != nil {
		return nil // The provider reports that.
	}
	all, _ := link.Addrs()
	for _, a := range all {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() && !slices.Contains(floatingIPs, prefix.Addr()) {
			own = append(own, prefix.Addr())
		}
	}
	return own
}
