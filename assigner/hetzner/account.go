package hetzner

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// Describe returns what the metadata says of this server. Its region is the network zone, "eu-central".
func (p *Provider) Describe(ctx context.Context) (assigner.Place, error) {
	id, err := p.readServerID(ctx)
	if err != nil {
		return assigner.Place{}, err
	}
	texts := map[string]string{"hostname": "", "region": "", "private-networks": ""}
	for key := range texts {
		_, text, err := p.Metadata.Get(ctx, "hetzner/v1/metadata/"+key)
		if err != nil {
			return assigner.Place{}, err
		}
		texts[key] = string(text)
	}
	_, text, _ := p.Metadata.Get(ctx, "hetzner/v1/metadata/public-ipv4") // A server need not have that address.
	public, _ := netip.ParseAddr(strings.TrimSpace(string(text)))
	return assigner.Place{
		Instance: instance(id), Name: oneline.Of(strings.TrimSpace(texts["hostname"])),
		Region: oneline.Of(strings.TrimSpace(texts["region"])), Private: firstPrivate(texts["private-networks"]), Public: public,
	}, nil
}

// firstPrivate returns this server's address in the first of its private networks, which the metadata service lists in
// YAML; the zero Addr if there is none.
func firstPrivate(networks string) netip.Addr {
	for line := range strings.Lines(networks) {
		if value, ok := strings.CutPrefix(strings.TrimLeft(line, "- "), "ip:"); ok {
			ip, _ := netip.ParseAddr(strings.Trim(value, "\"' \r\n"))
			return ip
		}
	}
	return netip.Addr{}
}

// Addresses lists the project's floating IPs. It also reads this server: that shows its network zone, and that the token
// is one of its project.
func (p *Provider) Addresses(ctx context.Context) (out []assigner.Address, err error) {
	self, err := p.ID(ctx)
	if err != nil {
		return nil, err
	}
	all, err := p.list(ctx)
	if err != nil {
		return nil, err
	}
	server, err := p.readServer(ctx, self)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		a := assigner.Address{IP: usable(f), Region: zone(f.HomeLocation), Blocked: f.Blocked}
		if !a.IP.IsValid() {
			return nil, cloudhttp.Invalid("floating IP %d has no address", f.ID)
		}
		a.Here = a.Region != "" && a.Region == zone(server.Location)
		if f.Server != nil {
			a.Holder = instance(f.Server.ID)
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b assigner.Address) int { return a.IP.Compare(b.IP) })
	return out, nil
}

// usable returns the address that a server can use: of an IPv6 network the one that ends with ::1.
func usable(f *hcloud.FloatingIP) netip.Addr {
	ip, _ := netip.AddrFromSlice(f.IP)
	if ip = ip.Unmap(); ip.Is6() {
		return ip.Next()
	}
	return ip
}

// zone returns the network zone of a location; "" if it is not known.
func zone(l *hcloud.Location) string {
	if l == nil {
		return ""
	}
	return oneline.Of(string(l.NetworkZone))
}
