package fsm

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// Interfaces says where the floating IPs belong on a balancer that has them on several network interfaces, with the
// provider layer2. The methods accept nil, which stands for any other member.
type Interfaces struct {
	// Main is the key `interface`. Its MAC address is the member's Instance.
	Main string `json:"main"`
	// Others is the key `other_interfaces`: the interface of each floating IP that is not on Main.
	Others map[netip.Addr]string `json:"others"`
	// OtherMACs are the MAC addresses of those interfaces.
	OtherMACs []string `json:"other_macs,omitempty"`
}

// NameOf returns the interface of ip, or "" if i is nil.
func (i *Interfaces) NameOf(ip netip.Addr) string {
	if i == nil {
		return ""
	}
	return cmp.Or(i.Others[ip], i.Main)
}

// IsOnOther reports whether ip is on another interface than Main. Only the carrier is watched there. A probe would
// prove nothing, because no member can tell whether its own link to that network works.
func (i *Interfaces) IsOnOther(ip netip.Addr) bool { return i != nil && i.Others[ip] != "" }

// ListNames returns the names of the interfaces, with Main first.
func (i *Interfaces) ListNames() []string {
	if i == nil {
		return nil
	}
	return append([]string{i.Main}, slices.Compact(slices.Sorted(maps.Values(i.Others)))...)
}

// ListLostCarriers returns those of the member's Interfaces that have had no carrier for ReturnTime.
func (o Outside) ListLostCarriers() (names []string) {
	for _, fault := range o.Faults {
		if fault.Lasting && fault.Interface != "" && !slices.Contains(names, fault.Interface) {
			names = append(names, fault.Interface)
		}
	}
	return names
}

// HasLostCarrier reports whether one of the member's Interfaces has no carrier, or had none a moment ago.
func (o Outside) HasLostCarrier() bool {
	return slices.ContainsFunc(o.Faults, func(fault KernelFault) bool { return fault.Interface != "" })
}

// InstanceOf returns the Instance of the member that has mac on one of its other interfaces, or else mac itself.
func (s State) InstanceOf(mac string) string {
	for id, member := range s.Members {
		if interfaces := s.Reports[id].Interfaces; interfaces != nil && slices.Contains(interfaces.OtherMACs, mac) {
			return member.Instance
		}
	}
	return mac
}
