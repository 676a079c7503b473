package assigner

import (
	"context"
	"errors"
	"net/netip"
)

// Place is what the metadata service knows of this machine.
type Place struct {
	Instance string     // its ID in the cloud, as in Holding.Instance
	Name     string     // its hostname
	Region   string     // the region that its addresses must be in, as in Address.Region
	Zone     string     // the part of the region that can fail by itself; empty if the cloud has none
	Private  netip.Addr // its address in its first private network; the zero Addr if it is in no such network
	Public   netip.Addr // its own public IPv4 address; the zero Addr if it has none
}

// Describer is a provider whose cloud tells a machine where it is.
type Describer interface {
	// Describe returns where this machine is. It queries only the metadata service, and needs no token.
	Describe(ctx context.Context) (Place, error)
}

// Address is a floating IP of the token's account.
type Address struct {
	IP      netip.Addr // the first address, if the cloud gives a network
	Holder  string     // the ID of the machine that has the address; empty if it is unassigned
	Region  string     // a region's slug (DigitalOcean), or a network zone (Hetzner Cloud)
	Here    bool       // this machine can hold it: the address is in the same region
	Blocked bool       // it cannot be moved: the cloud has blocked it because of abuse, or one of the cloud's services uses it
}

// Contains reports whether ip is a, or is in the /64 network that begins with a.
func (a Address) Contains(ip netip.Addr) bool {
	return a.IP == ip || (ip.Is6() && netip.PrefixFrom(ip, 64).Masked().Addr() == a.IP)
}

// ErrIPv6NotListed means that a Lister has returned only the IPv4 addresses, because its request for the others has failed.
var ErrIPv6NotListed = errors.New("cannot list the account's IPv6 addresses")

// Lister is a provider whose cloud lists the floating IPs of an account.
type Lister interface {
	// Addresses returns all floating IPs of the token's account, sorted. It makes no change. It returns an error if the
	// token cannot see who holds an address, because every address would then look free. If only the IPv6 addresses
	// cannot be listed, it returns the others together with ErrIPv6NotListed.
	Addresses(ctx context.Context) ([]Address, error)
}
