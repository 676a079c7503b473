package network

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// queueAtDevices is like Queue for the sockets that are bound to one device, as after `bind … interface eth0`. It lists all
// sockets, because a direct lookup finds a bound socket only if the device is known.
func (s *Sockets) queueAtDevices(address netip.AddrPort) (waiting int, listening bool, err error) {
	ip := address.Addr()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := diagRequest{Family: family}
		binary.BigEndian.PutUint16(r.ID.LocalPort[:], address.Port())
		if err := s.querySockets(r, unix.NLM_F_DUMP, func(answer []byte) {
			socket := parseAnswer(answer)
			at, dualStack, _ := parseListener(answer)
			matches := at.Addr().Unmap() == ip || at.Addr().IsUnspecified() && (dualStack || at.Addr().Is4() == ip.Is4())
			if socket.ID.Device != 0 && at.Port() == address.Port() && matches && canArriveAt(int(socket.ID.Device), ip) {
				waiting, listening = max(waiting, int(socket.Waiting)), true
			}
		}); err != nil {
			return 0, false, err
		}
	}
	return waiting, listening, nil
}

// canArriveAt reports whether connections to ip may arrive at the device with this index. If ip is on lo or on no device, as
// a floating IP is, connections may arrive at any device.
func canArriveAt(device int, ip netip.Addr) bool {
	all, _ := net.Interfaces() // If the interfaces cannot be listed, every device counts as possible.
	elsewhere := false
	for _, i := range all {
		has := ip.IsLoopback()
		if i.Flags&net.FlagLoopback == 0 {
			has = hasAddress(i, ip)
		}
		if has && i.Index == device {
			return true
		}
		elsewhere = elsewhere || has
	}
	return !elsewhere
}

func hasAddress(device net.Interface, ip netip.Addr) bool {
	addresses, _ := device.Addrs() // A device that has just gone has none.
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
