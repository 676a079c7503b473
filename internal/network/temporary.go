package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// TemporaryAddresses adds addresses that expire by themselves, and tells whether they are still there. Its users renew
// hundreds of addresses several times a second, which costs much more with vishvananda/netlink. It is safe for
// concurrent use.
type TemporaryAddresses struct {
	mu       sync.Mutex
	conn     *netlinkConn
	removals *netlinkConn // receives a notice whenever any address of this machine is removed
	// foundOn has the interface's index for each address that has been found since the last notice.
	foundOn map[netip.Addr]int
	version uint64 // see RemovalVersion
}

// OpenTemporaryAddresses returns a TemporaryAddresses, which the caller must close.
func OpenTemporaryAddresses() (*TemporaryAddresses, error) {
	conn, err := openNetlink(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	removals, err := subscribeToRemovals()
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &TemporaryAddresses{conn: conn, removals: removals, foundOn: map[netip.Addr]int{}}, nil
}

// subscribeToRemovals returns a socket that receives a notice for each address that is removed. The kernel sends one
// for each renewal too, so a filter drops all other notices.
func subscribeToRemovals() (*netlinkConn, error) {
	conn, err := openNetlink(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	// A filter reads numbers in network byte order.
	removal := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, unix.RTM_DELADDR))
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: 4}, // the message's type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(removal), Jf: 1},
		// Accept the whole message: the kernel would cut it for the other programs that listen too.
		{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0}, // drop it
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	groups := unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR}
	err = errors.Join(
		unix.SetsockoptSockFprog(conn.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter),
		// While a buffer is over half full, each removal on this machine yields the processor. That ends when the
		// buffer overflows, which the smallest does after a few notices. An overflow says as much as a notice.
		unix.SetsockoptInt(conn.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 0),
		unix.Bind(conn.fd, &groups),
	)
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("ask the kernel for notices of removed addresses: %w", err)
	}
	return conn, nil
}

// Close ends the connection to the kernel. The addresses stay until they expire.
func (t *TemporaryAddresses) Close() {
	t.conn.Close()
	t.removals.Close()
}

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
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conn.sendChange(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, payload)
}

// IsOn reports whether ip is known to be on the interface with this index. If it returns false, only the list of all
// addresses can tell. It asks the kernel again only after an address of this machine has been removed.
func (t *TemporaryAddresses) IsOn(index int, ip netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteRemovals()
	if t.foundOn[ip] != index && t.hasLocalRoute(index, ip) {
		t.foundOn[ip] = index
	}
	return t.foundOn[ip] == index
}

// RemovalVersion returns a number that has changed if any address of this machine has been removed since the last call.
func (t *TemporaryAddresses) RemovalVersion() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteRemovals()
	return t.version
}

// noteRemovals reads the kernel's notices. The caller holds t.mu.
func (t *TemporaryAddresses) noteRemovals() {
	if t.removals.discardNotices() {
		clear(t.foundOn)
		t.version++
	}
}

// hasLocalRoute reports whether the kernel has a route that says that ip is on the interface with this index. That is
// much cheaper to look up than the list of all addresses, of which there may be thousands. The caller holds t.mu.
func (t *TemporaryAddresses) hasLocalRoute(index int, ip netip.Addr) bool {
	header := nl.RtMsg{
		Family: uint8(familyOf(ip)), Dst_len: uint8(ip.BitLen()), Flags: unix.RTM_F_FIB_MATCH,
	}
	// The first lookup names the interface, which selects the table of its VRF. Only the second works if it is down.
	for _, via := range []int{index, 0} {
		payload := slices.Concat(
			header.Serialize(),
			nl.NewRtAttr(unix.RTA_DST, ip.AsSlice()).Serialize(),
			nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(uint32(via))).Serialize(),
		)
		var route Route
		var link uint32
		parse := func(answer []byte) { route, link = parseRoute(answer) }
		err := t.conn.sendRequest(unix.RTM_GETROUTE, 0, payload, parse)
		if err == nil && route.Local && int(link) == index {
			return true
		}
	}
	return false
}
