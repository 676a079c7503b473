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
		Instance: formatServerID(id), Name: oneline.Of(strings.TrimSpace(texts["hostname"])),
		Region: oneline.Of(strings.TrimSpace(texts["region"])), Private: findFirstPrivateIP(texts["private-networks"]), Public: public,
	}, nil
}

// findFirstPrivateIP returns this server's address in the first of its private networks, which the metadata service lists
// in YAML. It returns the zero Addr if the server is in no private network.
func findFirstPrivateIP(networks string) netip.Addr {
	for line := range strings.Lines(networks) {
		if value, ok := strings.CutPrefix(strings.TrimLeft(line, "- "), "ip:"); ok {
			ip, _ := netip.ParseAddr(strings.Trim(value, "\"' \r\n"))
			return ip
		}
	}
	return netip.Addr{}
}

// Addresses lists the project's floating IPs. It also reads this server, to learn its network zone and to make sure that
// the token belongs to the server's project.
func (p *Provider) Addresses(ctx context.Context) (out []assigner.Address, err error) {
	self, err := p.SelfNumber(ctx)
	if err != nil {
		return nil, err
	}
	all, err := p.listFloatingIPs(ctx)
	if err != nil {
		return nil, err
	}
	server, err := p.readServer(ctx, self)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		a := assigner.Address{IP: usableIP(f), Region: networkZone(f.HomeLocation), Blocked: f.Blocked}
		if !a.IP.IsValid() {
			return nil, cloudhttp.NewInvalidAnswerError("floating IP %d has no address", f.ID)
		}
		a.Here = a.Region != "" && a.Region == networkZone(server.Location)
		if f.Server != nil {
			a.Holder = formatServerID(f.Server.ID)
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b assigner.Address) int { return a.IP.Compare(b.IP) })
	return out, nil
}

// usableIP returns the address of f that a server can use. For an IPv6 network that is the address that ends with ::1.
func usableIP(f *hcloud.FloatingIP) netip.Addr {
	ip, _ := netip.AddrFromSlice(f.IP)
	ip = ip.Unmap()
	if ip.Is6() {
		return ip.Next()
	}
	return ip
}

// networkZone returns the network zone of a location, or "" if it is not known.
func networkZone(l *hcloud.Location) string {
	if l == nil {
		return ""
	}
	return oneline.Of(string(l.NetworkZone))
}
