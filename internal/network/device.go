package network

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// queueAtDevices is like Queue for the sockets that listen at one device only, as after `bind … interface eth0`. The kernel
// finds these only in a list, or for one who knows the device.
func (s *Sockets) queueAtDevices(address netip.AddrPort) (waiting int, listening bool, err error) {
	ip := address.Addr()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := diagRequest{Family: family}
		binary.BigEndian.PutUint16(r.ID.LocalPort[:], address.Port())
		if err := s.execute(r, unix.NLM_F_DUMP, func(answer []byte) {
			socket := parseAnswer(answer)
			at, both, _ := parseListener(answer)
			matches := at.Addr().Unmap() == ip || at.Addr().IsUnspecified() && (both || at.Addr().Is4() == ip.Is4())
			if socket.ID.Device != 0 && at.Port() == address.Port() && matches && arrivesAt(int(socket.ID.Device), ip) {
				waiting, listening = max(waiting, int(socket.Waiting)), true
			}
		}); err != nil {
			return 0, false, err
		}
	}
	return waiting, listening, nil
}

// arrivesAt reports whether connections to ip may arrive at the device with this index. Those to an address that is on lo or
// on no device, as a floating IP is, may arrive at any.
func arrivesAt(device int, ip netip.Addr) bool {
	all, _ := net.Interfaces() // Without them, nothing speaks against the device.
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
