package network

import (
	"net"
	"net/netip"
	"slices"
)

// queueAtDevices is like Queue for the sockets that are bound to one device, as after `bind … interface eth0`. It lists all
// sockets, because a direct lookup finds a bound socket only if the device is known.
func (s *Sockets) queueAtDevices(address netip.AddrPort) (waiting int, listening bool, err error) {
	ip := address.Addr()
	var owners addressOwners
	err = s.listListeners(address.Port(), func(l listener) {
		servesFamily := l.dualStack || l.at.Addr().Is4() == ip.Is4()
		matches := l.at.Addr().Unmap() == ip || (l.at.Addr().IsUnspecified() && servesFamily)
		if l.device != 0 && l.at.Port() == address.Port() && matches && owners.canArriveAt(l.device, ip) {
			waiting, listening = max(waiting, l.waiting), true
		}
	})
	return waiting, listening, err
}

// CanArriveAt is canArriveAt for the name of a device. It reports true if there is no such device.
func CanArriveAt(name string, ip netip.Addr) bool {
	device, err := net.InterfaceByName(name)
	return err != nil || new(addressOwners).canArriveAt(device.Index, ip)
}

// addressOwners knows which devices have which addresses. The zero value reads that from the kernel when it is first
// used.
type addressOwners struct {
	devices  map[netip.Addr][]int // the indexes of the devices other than lo that have each address
	loopback []int                // the index of lo
}

// canArriveAt reports whether connections to ip may arrive at the device with this index. If ip is on lo or on no device, as
// a floating IP is, connections may arrive at any device.
func (o *addressOwners) canArriveAt(device int, ip netip.Addr) bool {
	if o.devices == nil {
		o.read()
	}
	owners := o.devices[ip.Unmap().WithZone("")]
	if ip.IsLoopback() {
		owners = slices.Concat(owners, o.loopback)
	}
	return len(owners) == 0 || slices.Contains(owners, device)
}

func (o *addressOwners) read() {
	o.devices = map[netip.Addr][]int{}
	all, _ := net.Interfaces() // If the interfaces cannot be listed, every device counts as possible.
	for _, device := range all {
		if device.Flags&net.FlagLoopback != 0 {
			o.loopback = append(o.loopback, device.Index)
			continue
		}
		own, _ := toPrefixes(device.Addrs()) // A device that has just gone has none.
		for _, prefix := range own {
			o.devices[prefix.Addr()] = append(o.devices[prefix.Addr()], device.Index)
		}
	}
}
