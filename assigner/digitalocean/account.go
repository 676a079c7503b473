package digitalocean

import (
	"context"
	"net/netip"
	"slices"
	"strconv"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// maxPages is the number of pages of a list that are read.
const maxPages = 20

// Describe returns what the metadata says of this droplet.
func (p *Provider) Describe(ctx context.Context) (place assigner.Place, err error) {
	m, err := p.readMetadata(ctx)
	if err != nil {
		return place, err
	}
	place = assigner.Place{Instance: strconv.FormatInt(m.Droplet, 10), Name: oneline.Of(m.Hostname), Region: oneline.Of(m.Region)}
	for _, private := range m.Interfaces.Private {
		if place.Private, err = netip.ParseAddr(private.IPv4.Address); err == nil {
			break
		}
	}
	for _, public := range m.Interfaces.Public {
		if place.Public, err = netip.ParseAddr(public.IPv4.Address); err == nil {
			break
		}
	}
	return place, nil
}

// Addresses lists the account's reserved IPs of both families. It also reads this droplet: that shows its region, and
// that the token can see who holds an address.
func (p *Provider) Addresses(ctx context.Context) ([]assigner.Address, error) {
	self, err := p.ID(ctx)
	if err != nil {
		return nil, err
	}
	var all []*reservation
	for _, f := range []family{reservedIP{p.api}, reservedIPv6{p.api}} {
		some, err := listAll(ctx, f)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	region, err := p.readRegion(ctx, self)
	if err != nil {
		return nil, err
	}
	out := make([]assigner.Address, 0, len(all))
	for _, r := range all {
		a := assigner.Address{IP: r.address(), Region: oneline.Of(r.region), Here: r.region == region}
		if !a.IP.IsValid() {
			return nil, cloudhttp.Invalid("the list of reserved IPs contains %q", oneline.Of(r.ip))
		}
		if r.droplet != nil {
			a.Holder = strconv.Itoa(r.droplet.ID)
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b assigner.Address) int { return a.IP.Compare(b.IP) })
	return out, nil
}

// listAll returns the addresses on all pages.
func listAll(ctx context.Context, f family) (all []*reservation, err error) {
	for page := 1; page <= maxPages; page++ {
		some, last, err := f.list(ctx, page)
		if err != nil {
			return nil, lacking("reserved_ip:read", fault("list of reserved IPs", err))
		}
		if all = append(all, some...); last {
			return all, nil
		}
	}
	return nil, cloudhttp.Invalid("the list of reserved IPs has more than %d pages", maxPages)
}
