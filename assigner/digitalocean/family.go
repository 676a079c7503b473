package digitalocean

import (
	"context"
	"net/netip"
	"slices"

	"github.com/digitalocean/godo"
)

// perPage is the size of a page. The API allows 200, but each action and address describes its region with all sizes of
// droplets, 3 KB and more, and buoy reads 1 MB at most. An account has three reserved addresses by default.
const perPage = 50

// reservation is a reserved address of either family, as the API returns it.
type reservation struct {
	ip      string
	region  string        // the region's slug; empty if the answer has none
	droplet *godo.Droplet // nil if the address is unassigned, or if the token may not see droplets
	locked  bool          // an action is pending; IPv4 only
}

// parseIP returns the address in its canonical form, or the zero Addr if the API's text is not an address.
func (r *reservation) parseIP() netip.Addr {
	ip, _ := netip.ParseAddr(r.ip)
	return canonicalIP(ip)
}

// familyAPI is the API's endpoints for one address family. All methods return godo's errors, and a nil value without an
// error for an empty answer.
type familyAPI interface {
	getAddress(ctx context.Context, ip string) (*reservation, error)
	listAddresses(ctx context.Context, page int) (all []*reservation, last bool, err error) // pages count from 1
	assignAddress(ctx context.Context, ip string, droplet int) (*godo.Action, error)
	getAction(ctx context.Context, ip string, id int) (*godo.Action, error)
	listActions(ctx context.Context, ip string) ([]godo.Action, error) // newest first
}

// selectFamilyAPI returns the endpoints for the address family of ip.
func (p *Provider) selectFamilyAPI(ip netip.Addr) familyAPI {
	if ip.Is4() {
		return reservedIP{p.api}
	}
	return reservedIPv6{p.api}
}

// canonicalIP returns ip in the form that is compared and used in paths: the API finds neither an IPv4-mapped address nor
// an address with a zone.
func canonicalIP(ip netip.Addr) netip.Addr { return ip.Unmap().WithZone("") }

// reservedIP is the familyAPI for IPv4, /v2/reserved_ips.
type reservedIP struct{ api *godo.Client }

func (f reservedIP) getAddress(ctx context.Context, ip string) (*reservation, error) {
	a, _, err := f.api.ReservedIPs.Get(ctx, ip)
	if err != nil || a == nil {
		return nil, err
	}
	return f.toReservation(*a), nil
}

func (f reservedIP) listAddresses(ctx context.Context, page int) ([]*reservation, bool, error) {
	all, resp, err := f.api.ReservedIPs.List(ctx, &godo.ListOptions{Page: page, PerPage: perPage})
	return mapSlice(all, f.toReservation), isLastPage(resp), err
}

func (reservedIP) toReservation(a godo.ReservedIP) *reservation {
	r := &reservation{ip: a.IP, droplet: a.Droplet, locked: a.Locked}
	if a.Region != nil {
		r.region = a.Region.Slug
	}
	return r
}

func (f reservedIP) assignAddress(ctx context.Context, ip string, droplet int) (*godo.Action, error) {
	a, _, err := f.api.ReservedIPActions.Assign(ctx, ip, droplet)
	return a, err
}

func (f reservedIP) getAction(ctx context.Context, ip string, id int) (*godo.Action, error) {
	a, _, err := f.api.ReservedIPActions.Get(ctx, ip, id)
	return a, err
}

func (f reservedIP) listActions(ctx context.Context, ip string) ([]godo.Action, error) {
	all, _, err := f.api.ReservedIPActions.List(ctx, ip, &godo.ListOptions{PerPage: perPage})
	return all, err
}

// reservedIPv6 is the familyAPI for IPv6, /v2/reserved_ipv6. Its actions are in /v2/actions.
type reservedIPv6 struct{ api *godo.Client }

func (f reservedIPv6) getAddress(ctx context.Context, ip string) (*reservation, error) {
	a, _, err := f.api.ReservedIPV6s.Get(ctx, ip)
	if err != nil || a == nil {
		return nil, err
	}
	return f.toReservation(*a), nil
}

// listActions returns the account's latest actions on any IPv6 address, because an action does not name its address.
func (f reservedIPv6) listActions(ctx context.Context, _ string) ([]godo.Action, error) {
	all, _, err := f.api.Actions.List(ctx, &godo.ListOptions{PerPage: perPage})
	return slices.DeleteFunc(all, func(a godo.Action) bool { return a.ResourceType != "reserved_ipv6" }), err
}

func (f reservedIPv6) listAddresses(ctx context.Context, page int) ([]*reservation, bool, error) {
	all, resp, err := f.api.ReservedIPV6s.List(ctx, &godo.ListOptions{Page: page, PerPage: perPage})
	return mapSlice(all, f.toReservation), isLastPage(resp), err
}

func (reservedIPv6) toReservation(a godo.ReservedIPV6) *reservation {
	return &reservation{ip: a.IP, region: a.RegionSlug, droplet: a.Droplet}
}

func (f reservedIPv6) assignAddress(ctx context.Context, ip string, droplet int) (*godo.Action, error) {
	a, _, err := f.api.ReservedIPV6Actions.Assign(ctx, ip, droplet)
	return a, err
}

func (f reservedIPv6) getAction(ctx context.Context, _ string, id int) (*godo.Action, error) {
	a, _, err := f.api.Actions.Get(ctx, id)
	return a, err
}

// isLastPage reports whether no page follows. An answer without links is the only page.
func isLastPage(resp *godo.Response) bool {
	return resp == nil || resp.Links == nil || resp.Links.IsLastPage()
}

// mapSlice returns the result of f for each element of all.
func mapSlice[A, B any](all []A, f func(A) B) []B {
	out := make([]B, 0, len(all))
	for _, a := range all {
		out = append(out, f(a))
	}
	return out
}
