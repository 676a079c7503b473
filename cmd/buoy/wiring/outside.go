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
	"github.com/buoy-lb/buoy/internal/network"
)

// HasOutside reports whether clients can come from outside at all. If the members talk over loopback, as in `buoy demo`,
// they share one machine, so the state of its network says nothing about any single member.
func HasOutside(c *config.Config) bool { return !c.Node.Advertise.Addr().IsLoopback() }

// OutsideOptions returns the options for probing over network whether clients reach the balancers.
func OutsideOptions(c *config.Config, n outside.Network) *outside.Options {
	o := &outside.Options{Network: n, Settings: OutsideSettings(c)}
	switch {
	case c.Provider.Layer2 != nil:
		o.Carrying, o.HasCarrier = outside.CarriedByBuoy, network.HasCarrier
	case c.Provider.Command != nil:
		o.Carrying = outside.CarriedByProgram
	}
	if c.Node.Role != config.RoleWitness {
		o.WatchLinks = network.WatchLinks
		o.Locate = (&locator{cfg: *c}).findLocation
		o.ReadPublicAddress = findPublicAddressReader(c.Provider)
	}
	return o
}

// findPublicAddressReader returns the function for outside.Options.ReadPublicAddress, or nil if the machine keeps its own public
// address in this cloud.
func findPublicAddressReader(p config.Provider) func(context.Context) (netip.Addr, error) {
	if p.Cloud == nil {
		return nil
	}
	provider, err := NewMetadataProvider(p)
	if addresser, ok := provider.(assigner.PublicAddresser); ok && err == nil {
		return addresser.PublicAddress
	}
	return nil
}

// OutsideSettings returns the part of Outside's options that a reload can change.
func OutsideSettings(c *config.Config) outside.Settings {
	return outside.Settings{
		Enabled: c.Outside, HookRuns: len(c.Hooks.OnMaster) > 0 || len(c.Hooks.Notify) > 0, FindsPorts: c.FindsPorts,
	}
}

// locator finds the addresses of this balancer that the probes from outside need. It is not safe for concurrent use.
type locator struct {
	cfg config.Config
	// The following fields are fetched from the metadata service only until it answers, because they stay the same while the
	// machine runs.
	localAddrs map[netip.Addr]netip.Addr
	place      *assigner.Place
	apiURL     string
}

// findLocation returns this balancer's local and public addresses, and the addresses of the cloud's API.
func (l *locator) findLocation(ctx context.Context) outside.Location {
	if l.localAddrs == nil {
		l.fetchLocalAddrs(ctx)
	}
	location := outside.Location{LocalAddrs: l.localAddrs}
	switch p := l.cfg.Provider; {
	case p.Cloud != nil:
		if l.place == nil {
			l.fetchPlace(ctx)
		}
		if l.place != nil && l.place.Public.IsValid() {
			location.Public = []netip.Addr{l.place.Public}
		}
		if l.apiURL == "" {
			l.apiURL, _ = FindAPIURL(ctx, p) // After an error, the next call tries again.
		}
		location.API = ResolveAPI(ctx, l.apiURL)
	case p.Layer2 != nil:
		location.Public = listInterfaceAddrs(p.Layer2.Interface, l.cfg.FloatingIPs)
	}
	return location
}

// fetchLocalAddrs fills l.localAddrs, if the metadata service answers.
func (l *locator) fetchLocalAddrs(ctx context.Context) {
	localAddrs, err := LocalAddrs(ctx, &l.cfg)
	if err != nil {
		return
	}
	l.localAddrs = map[netip.Addr]netip.Addr{}
	for i, ip := range l.cfg.FloatingIPs {
		l.localAddrs[ip] = localAddrs[i]
	}
}

// fetchPlace fills l.place, if the metadata service answers.
func (l *locator) fetchPlace(ctx context.Context) {
	provider, err := NewMetadataProvider(l.cfg.Provider)
	if describer, ok := provider.(assigner.Describer); ok && err == nil {
		if place, err := describer.Describe(ctx); err == nil {
			l.place = &place
		}
	}
}

// ResolveAPI returns the addresses of a cloud's API. It returns nothing if the name cannot be resolved, or if requests go
// through a proxy, because the operator then wants no direct connection.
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
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname()) // A host check warns if DNS fails.
	for _, ip := range ips {
		addresses = append(addresses, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return addresses
}

// IsPublic reports whether a connection to at leaves the private network.
func IsPublic(at netip.AddrPort) bool { return !config.IsPrivate(at.Addr()) && !at.Addr().IsLoopback() }

// listInterfaceAddrs returns the addresses of an interface at which other machines can reach it, without the floating
// IPs.
func listInterfaceAddrs(name string, floatingIPs []netip.Addr) (own []netip.Addr) {
	for _, prefix := range network.AddressesOf(name) {
		if prefix.Addr().IsGlobalUnicast() && !slices.Contains(floatingIPs, prefix.Addr()) {
			own = append(own, prefix.Addr())
		}
	}
	return own
}
