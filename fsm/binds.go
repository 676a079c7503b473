package fsm

import (
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
)

// MaxSetSize is how many floating IPs an AddressSet can hold. That is as many as a cluster may have.
const MaxSetSize = 256

// AddressSet is a set of floating IPs, with one bit for each position in the result of [SortAddresses]. A list of the
// addresses themselves for each port would not fit into a Command.
type AddressSet [MaxSetSize / 8]byte

// SortAddresses returns the floating IPs in the order of an AddressSet. Sets can be compared only if their lists have
// the same checksum.
func SortAddresses(ips []netip.Addr) (sorted []netip.Addr, checksum uint32) {
	sorted = slices.SortedFunc(slices.Values(ips), netip.Addr.Compare)
	sorted = sorted[:min(len(sorted), MaxSetSize)]
	all := make([]byte, 0, 16*len(sorted))
	for _, ip := range sorted {
		bytes := ip.As16()
		all = append(all, bytes[:]...)
	}
	return sorted, crc32.ChecksumIEEE(all)
}

// Add adds the address at this position.
func (s *AddressSet) Add(position int) { s[position/8] |= 1 << (position % 8) }

// Has reports whether the set has the address at this position.
func (s AddressSet) Has(position int) bool { return s[position/8]&(1<<(position%8)) != 0 }

// IsZero reports whether the set is empty.
func (s AddressSet) IsZero() bool { return s == AddressSet{} }

// Union returns the addresses that are in either set.
func (s AddressSet) Union(other AddressSet) AddressSet {
	for i := range s {
		s[i] |= other[i]
	}
	return s
}

// Without returns the addresses that are in s, but not in other.
func (s AddressSet) Without(other AddressSet) AddressSet {
	for i := range s {
		s[i] &^= other[i]
	}
	return s
}

// Intersect returns the addresses that are in both sets.
func (s AddressSet) Intersect(other AddressSet) AddressSet { return s.Without(s.Without(other)) }

// MarshalText returns the bytes in hexadecimal, without the zeros at the end.
func (s AddressSet) MarshalText() ([]byte, error) {
	end := len(s)
	for end > 0 && s[end-1] == 0 {
		end--
	}
	return hex.AppendEncode(nil, s[:end]), nil
}

// UnmarshalText reads the result of MarshalText.
func (s *AddressSet) UnmarshalText(text []byte) error {
	if hex.DecodedLen(len(text)) > len(s) {
		return fmt.Errorf("a set of addresses has %d digits, but at most %d are allowed", len(text), 2*len(s))
	}
	*s = AddressSet{}
	_, err := hex.Decode(s[:], text)
	return err
}

// Binds says at which floating IPs the clients' ports are open on one balancer.
type Binds struct {
	// Checksum identifies the list of floating IPs to which the sets refer; see [SortAddresses].
	Checksum uint32 `json:"checksum,omitempty"`
	// IsDirect says that clients are known to arrive at the addresses to which the sets refer. Otherwise NAT may
	// deliver them to any address, so the sets prove nothing. With `provider: command`, only a holder can tell.
	IsDirect bool `json:"direct,omitempty"`
	// Ports is sorted. It leaves out a port that NAT redirects, or about which the kernel does not tell.
	Ports []PortBinds `json:"ports,omitempty"`
}

// PortBinds is the entry of Binds for one port.
type PortBinds struct {
	Port uint16 `json:"port"`
	// Open has the floating IPs whose clients get a connection at this port.
	Open AddressSet `json:"open,omitzero"`
	// Bound has those of Open that have a bind of their own, and not only a wildcard.
	Bound AddressSet `json:"bound,omitzero"`
	// JustClosed says that Open has lost an address less than BrokenAfter ago.
	JustClosed bool `json:"just_closed,omitempty"`
}

// ExpectedBinds says at which floating IPs the clients' ports have to be open on all balancers.
type ExpectedBinds struct {
	// Checksum and IsDirect are as in Binds.
	Checksum uint32 `json:"checksum,omitempty"`
	IsDirect bool   `json:"direct,omitempty"`
	// Ports is sorted.
	Ports []ExpectedPort `json:"ports,omitempty"`
}

// ExpectedPort is the entry of ExpectedBinds for one port.
type ExpectedPort struct {
	Port uint16     `json:"port"`
	At   AddressSet `json:"at"`
	// Members has the sorted IDs of the balancers whose binds for this port have been seen.
	Members []string `json:"members,omitempty"`
}

// FindPort returns the entry for a port. Without one, the port is expected nowhere.
func (b ExpectedBinds) FindPort(port uint16) ExpectedPort {
	i := slices.IndexFunc(b.Ports, func(entry ExpectedPort) bool { return entry.Port == port })
	if i < 0 {
		return ExpectedPort{Port: port}
	}
	return b.Ports[i]
}

// IsLacking reports whether a balancer is known to lack one of the binds of a port. service is the balancer's report,
// and may be nil.
func (b ExpectedBinds) IsLacking(service *Service, port uint16) bool {
	if service == nil || service.Binds.Checksum != b.Checksum {
		return false
	}
	return slices.ContainsFunc(service.Binds.Ports, func(own PortBinds) bool {
		return own.Port == port && !b.FindPort(port).At.Without(own.Open).IsZero()
	})
}
