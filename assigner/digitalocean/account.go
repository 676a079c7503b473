package digitalocean

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// maxPages is the maximum number of pages that are read of a list.
const maxPages = 20

// Describe returns what the metadata says of this droplet.
func (p *Provider) Describe(ctx context.Context) (place assigner.Place, err error) {
	m, err := p.readMetadata(ctx)
	if err != nil {
		return place, err
	}
	place = assigner.Place{Instance: strconv.FormatInt(m.Droplet, 10), Name: oneline.Of(m.Hostname), Region: oneline.Of(m.Region)}
	for _, private := range m.Interfaces.Private {
		if ip, err := netip.ParseAddr(private.IPv4.Address); err == nil {
			place.Private = ip
			break
		}
	}
	for _, public := range m.Interfaces.Public {
		if ip, err := netip.ParseAddr(public.IPv4.Address); err == nil {
			place.Public = ip
			break
		}
	}
	return place, nil
}

// Addresses lists the account's reserved IPs of both families. It also reads this droplet, to learn its region and to make
// sure that the token can see who holds an address.
func (p *Provider) Addresses(ctx context.Context) ([]assigner.Address, error) {
	self, err := p.SelfNumber(ctx)
	if err != nil {
		return nil, err
	}
	all, err := listAllAddresses(ctx, reservedIP{p.api})
	if err != nil {
		return nil, err
	}
	ipv6, ipv6Err := listAllAddresses(ctx, reservedIPv6{p.api})
	all = append(all, ipv6...)
	region, err := p.readRegion(ctx, self)
	if err != nil {
		return nil, err
	}
	out := make([]assigner.Address, 0, len(all))
	for _, r := range all {
		a := assigner.Address{IP: r.parseIP(), Region: oneline.Of(r.region), Here: r.region == region}
		if !a.IP.IsValid() {
			return nil, cloudhttp.NewInvalidAnswerError("the list of reserved IPs contains %q", oneline.Of(r.ip))
		}
		if r.droplet != nil {
			a.Holder = strconv.Itoa(r.droplet.ID)
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b assigner.Address) int { return a.IP.Compare(b.IP) })
	if ipv6Err != nil {
		return out, fmt.Errorf("%w: %w", assigner.ErrIPv6NotListed, ipv6Err)
	}
	return out, nil
}

// listAllAddresses returns the addresses on all pages.
func listAllAddresses(ctx context.Context, f familyAPI) (all []*reservation, err error) {
	for page := 1; page <= maxPages; page++ {
		some, last, err := f.listAddresses(ctx, page)
		if err != nil {
			return nil, explainMissingScope("reserved_ip:read", classifyError("list of reserved IPs", err))
		}
		all = append(all, some...)
		if last {
			return all, nil
		}
	}
	return nil, cloudhttp.NewInvalidAnswerError("the list of reserved IPs has more than %d pages", maxPages)
}
