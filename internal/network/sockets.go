package network

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Sockets asks the kernel about the TCP sockets that listen on this machine (sock_diag(7)). It needs no privileges. It is
// not safe for concurrent use.
type Sockets struct{ *netlinkConn }

// OpenSockets returns a Sockets, which the caller must close.
func OpenSockets() (*Sockets, error) {
	conn, err := openNetlink(unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	return &Sockets{conn}, nil
}

// The kernel's structures, from linux/inet_diag.h.
type (
	diagID struct {
		LocalPort, RemotePort [2]byte // in network order
		Local, Remote         [16]byte
		Device                uint32
		Cookie                [2]uint32
	}
	diagRequest struct {
		Family, Protocol uint8
		_                [2]uint8
		States           uint32
		ID               diagID
	}
	diagAnswer struct {
		_                [4]uint8
		ID               diagID
		Expires, Waiting uint32
		_                [2]uint32
		Inode            uint32
	}
)

// Queue returns how many connections wait to be accepted at address. listening is false if clients are refused there.
func (s *Sockets) Queue(address netip.AddrPort) (waiting int, listening bool, err error) {
	r := diagRequest{Family: unix.AF_INET}
	if address.Addr().Is6() {
		r.Family = unix.AF_INET6
	}
	copy(r.ID.Local[:], address.Addr().AsSlice())
	binary.BigEndian.PutUint16(r.ID.LocalPort[:], address.Port())
	// The program of buoy bridge lets packets from the address itself pass. HAProxy may have a socket for each thread, and
	// the remote port chooses one of them.
	r.ID.Remote = r.ID.Local
	binary.BigEndian.PutUint16(r.ID.RemotePort[:], uint16(rand.Uint32()))
	err = s.execute(r, 0, func(answer []byte) { waiting, listening = waitingAt(answer), true }) // a list would cost more
	if errors.Is(err, unix.ENOENT) {
		return 0, false, nil
	}
	if err != nil || !listening {
		return 0, false, fmt.Errorf("ask the kernel about %s: %w", address, err)
	}
	return waiting, true, nil
}

// Waiting returns how many connections to address wait to be accepted. Without an IP address, these are the ones at all
// addresses of this machine.
func (s *Sockets) Waiting(address netip.AddrPort) (int, error) {
	waiting := map[netip.Addr]int{} // by where the sockets listen
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := diagRequest{Family: family}
		binary.BigEndian.PutUint16(r.ID.LocalPort[:], address.Port())
		if err := s.execute(r, unix.NLM_F_DUMP, func(answer []byte) {
			at, both, _ := parseListener(answer)
			n := waitingAt(answer)
			waiting[at.Addr()] += n
			waiting[netip.Addr{}] += n
			if both {
				waiting[netip.IPv4Unspecified()] += n
			}
		}); err != nil {
			return 0, fmt.Errorf("ask the kernel about port %d: %w", address.Port(), err)
		}
	}
	if n, listening := waiting[address.Addr()]; listening {
		return n, nil
	}
	if address.Addr().Is4() {
		return waiting[netip.IPv4Unspecified()], nil
	}
	return waiting[netip.IPv6Unspecified()], nil
}

// execute calls use with each of the kernel's answers about the sockets that r describes. Without States, these are the
// listening sockets.
func (s *Sockets) execute(r diagRequest, flags uint16, use func(answer []byte)) error {
	r.Protocol, r.States = unix.IPPROTO_TCP, cmp.Or(r.States, 1<<unix.BPF_TCP_LISTEN)
	r.ID.Cookie = [2]uint32{^uint32(0), ^uint32(0)} // any
	question, err := binary.Append(nil, binary.NativeEndian, r)
	if err != nil {
		return err
	}
	return s.request(unix.SOCK_DIAG_BY_FAMILY, flags, question, use)
}

// waitingAt returns how many connections wait at the listening socket of the kernel's answer.
func waitingAt(answer []byte) int {
	var socket diagAnswer
	_, _ = binary.Decode(answer, binary.NativeEndian, &socket) // nothing waits if it is too short
	return int(socket.Waiting)
}
