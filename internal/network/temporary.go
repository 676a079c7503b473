package network

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// TemporaryAddresses adds addresses that expire by themselves, and tells whether they are still there. Its users renew
// hundreds of addresses several times a second, which costs twice as much with vishvananda/netlink. It is safe for
// concurrent use.
type TemporaryAddresses struct {
	mu   sync.Mutex
	conn *netlinkConn
}

// OpenTemporaryAddresses returns a TemporaryAddresses, which the caller must close.
func OpenTemporaryAddresses() (*TemporaryAddresses, error) {
	conn, err := openNetlink(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	return &TemporaryAddresses{conn: conn}, nil
}

// Close ends the connection to the kernel. The addresses stay until they expire.
func (t *TemporaryAddresses) Close() { t.conn.Close() }

// Put adds ip to the interface with this index, or renews it there. The kernel removes it after lifetime, which counts
// in whole seconds. Put needs CAP_NET_ADMIN.
//
// ip is added as a host address (/32 or /128). An address with the subnet's prefix length would add a route, and could
// become the interface's primary address.
//
// An IPv6 address skips duplicate address detection, which takes a second and fails while another machine answers. It
// is deprecated (preferred for 0 s), so that the machine's own connections do not start from it (RFC 6724, section 5,
// rule 3).
func (t *TemporaryAddresses) Put(index int, ip netip.Addr, lifetime time.Duration) error {
	header := nl.NewIfAddrmsg(familyOf(ip))
	header.Index, header.Prefixlen = uint32(index), uint8(ip.BitLen())
	var times nl.IfaCacheInfo
	times.Valid = uint32(lifetime / time.Second)
	var flags uint32
	if ip.Is4() {
		times.Prefered = times.Valid //nolint:misspell // The kernel spells it so.
	} else {
		flags = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE
	}
	payload := slices.Concat(
		header.Serialize(),
		nl.NewRtAttr(unix.IFA_LOCAL, ip.AsSlice()).Serialize(),
		nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(flags)).Serialize(),
		nl.NewRtAttr(unix.IFA_CACHEINFO, times.Serialize()).Serialize(),
	)
	return t.sendRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK, payload, func([]byte) {})
}

// HasLocalRoute reports whether the kernel has a route that says that ip is on the interface with this index. That is
// much cheaper to look up than the list of all addresses, of which there may be thousands.
func (t *TemporaryAddresses) HasLocalRoute(index int, ip netip.Addr) bool {
	header := nl.RtMsg{RtMsg: unix.RtMsg{
		Family: uint8(familyOf(ip)), Dst_len: uint8(ip.BitLen()), Flags: unix.RTM_F_FIB_MATCH,
	}}
	// The first lookup names the interface, which selects the table of its VRF. Only the second works if it is down.
	for _, via := range []int{index, 0} {
		payload := slices.Concat(
			header.Serialize(),
			nl.NewRtAttr(unix.RTA_DST, ip.AsSlice()).Serialize(),
			nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(uint32(via))).Serialize(),
		)
		var route Route
		var link uint32
		err := t.sendRequest(unix.RTM_GETROUTE, 0, payload, func(answer []byte) { route, link = parseRoute(answer) })
		if err == nil && route.Local && int(link) == index {
			return true
		}
	}
	return false
}

func (t *TemporaryAddresses) sendRequest(kind, flags uint16, payload []byte, use func(answer []byte)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conn.sendRequest(kind, flags, payload, use)
}
