package digitalocean

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// metadata is the part of /metadata/v1.json that the provider uses.
type metadata struct {
	Droplet  int64  `json:"droplet_id"`
	Hostname string `json:"hostname"`
	Region   string `json:"region"`
	Reserved struct {
		IPv4 reservedStatus `json:"ipv4"`
		IPv6 reservedStatus `json:"ipv6"`
	} `json:"reserved_ip"`
	Floating struct { // the former name, IPv4 only
		IPv4 reservedStatus `json:"ipv4"`
	} `json:"floating_ip"`
	Interfaces struct {
		Public []struct {
			IPv4   network `json:"ipv4"`
			Anchor network `json:"anchor_ipv4"`
		} `json:"public"`
		Private []struct {
			IPv4 network `json:"ipv4"`
		} `json:"private"`
	} `json:"interfaces"`
}

type network struct {
	Address string `json:"ip_address"`
}

// reservedStatus is what the metadata says of the droplet's reserved address of one family.
type reservedStatus struct {
	Active  lenientBool `json:"active"`
	Address string      `json:"ip_address"`
}

// lenientBool is true for the JSON value true, and also for the string "true", which the text form of the metadata has.
type lenientBool bool

// UnmarshalJSON accepts any value, so that the rest of the answer remains usable.
func (f *lenientBool) UnmarshalJSON(b []byte) error {
	*f = strings.Trim(string(b), `" `) == "true"
	return nil
}

// readMetadata reads the metadata of this droplet (https://docs.digitalocean.com/reference/api/metadata/).
func (p *Provider) readMetadata(ctx context.Context) (metadata, error) {
	m, u, err := p.decodeMetadata(ctx)
	if err == nil && m.Droplet < 1 {
		err = fmt.Errorf("the answer of %s has no droplet_id", u)
	}
	return m, err
}

// decodeMetadata is like readMetadata, but accepts an answer without a droplet ID. It also returns the URL, for error messages.
func (p *Provider) decodeMetadata(ctx context.Context) (m metadata, u string, err error) {
	u, content, err := p.Metadata.Get(ctx, "metadata/v1.json")
	if err != nil {
		return m, u, err
	}
	if err = json.Unmarshal(content, &m); err != nil {
		err = fmt.Errorf("the answer of %s is not metadata: %w", u, err)
	}
	return m, u, err
}

// Hint lists the reserved addresses in this droplet's metadata, without a request to the API. The metadata may be late
// after a move. It fails if the metadata is about another droplet than the configured one.
func (p *Provider) Hint(ctx context.Context) (ips []netip.Addr, err error) {
	m, err := p.readMetadata(ctx)
	if err != nil {
		return nil, err
	}
	if known := p.KnownNumber(); known != 0 && known != m.Droplet {
		return nil, fmt.Errorf("the metadata is droplet %d's, this node claims for droplet %d", m.Droplet, known)
	}
	for _, r := range []reservedStatus{m.Reserved.IPv4, m.Reserved.IPv6, m.Floating.IPv4} {
		ip, err := netip.ParseAddr(r.Address)
		ip = canonicalIP(ip)
		if bool(r.Active) && err == nil && !slices.Contains(ips, ip) {
			ips = append(ips, ip)
		}
	}
	return ips, nil
}

// LocalAddr returns the local address at which the packets for ip arrive. For IPv6 that is ip itself, for IPv4 the
// droplet's anchor address. A droplet made from a custom image has no anchor: there it is the public address.
func (p *Provider) LocalAddr(ctx context.Context, ip netip.Addr) (local netip.Addr, anchor bool, err error) {
	ip = canonicalIP(ip)
	if ip.Is6() {
		return ip, false, nil
	}
	m, u, err := p.decodeMetadata(ctx)
	if err != nil {
		return netip.Addr{}, false, err
	}
	for _, public := range m.Interfaces.Public {
		if addr, err := netip.ParseAddr(public.Anchor.Address); err == nil {
			return addr, true, nil
		}
		if addr, err := netip.ParseAddr(public.IPv4.Address); err == nil {
			return addr, false, nil
		}
	}
	return netip.Addr{}, false, fmt.Errorf("the answer of %s names no public IPv4 address", u)
}
