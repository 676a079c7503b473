package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Sockets queries the kernel about the TCP sockets of this machine (sock_diag(7)). It needs no privileges. It is not safe
// for concurrent use.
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
		_, State         uint8
		_                [2]uint8
		ID               diagID
		Expires, Waiting uint32
		_                [2]uint32
		Inode            uint32
	}
)

// Queue returns how many connections wait to be accepted at address. listening is false if clients are refused there.
func (s *Sockets) Queue(address netip.AddrPort) (waiting int, listening bool, err error) {
	// HAProxy may have a socket for each thread, and the remote port decides which socket is found. A random port samples
	// all of them over time.
	socket, err := s.findSocket(address, uint16(rand.Uint32()))
	if err == nil && socket.State != unix.BPF_TCP_LISTEN {
		// The lookup has found a connection from that port, perhaps in TIME_WAIT, instead of the listener. No connection
		// comes from port 0.
		socket, err = s.findSocket(address, 0)
	}
	waiting, listening = int(socket.Waiting), socket.State == unix.BPF_TCP_LISTEN
	if errors.Is(err, unix.ENOENT) {
		waiting, listening, err = s.queueAtDevices(address)
	}
	if err != nil {
		return 0, false, fmt.Errorf("ask the kernel about %s: %w", address, err)
	}
	return waiting, listening, nil
}

// findSocket returns the socket that would get a packet to address from remotePort of the same IP address. This lookup costs
// less than listing the sockets. If there is no such socket, the error is ENOENT.
func (s *Sockets) findSocket(address netip.AddrPort, remotePort uint16) (socket diagAnswer, err error) {
	r := diagRequest{Family: uint8(familyOf(address.Addr()))}
	copy(r.ID.Local[:], address.Addr().AsSlice())
	binary.BigEndian.PutUint16(r.ID.LocalPort[:], address.Port())
	r.ID.Remote = r.ID.Local // The program of buoy bridge lets packets from the address itself pass.
	binary.BigEndian.PutUint16(r.ID.RemotePort[:], remotePort)
	err = s.querySockets(r, nil, 0, func(answer []byte) { socket = parseAnswer(answer) })
	if err == nil && socket.State == 0 {
		err = errors.New("it has not answered")
	}
	return socket, err
}

// Waiting returns how many connections to address wait to be accepted. If address has no IP address, it counts the
// connections to the port at all addresses of this machine.
func (s *Sockets) Waiting(address netip.AddrPort) (int, error) {
	waiting := map[netip.Addr]int{} // by where the sockets listen
	err := s.listListeners(address.Port(), func(l listener) {
		waiting[l.at.Addr()] += l.waiting
		waiting[netip.Addr{}] += l.waiting
		if l.dualStack {
			waiting[netip.IPv4Unspecified()] += l.waiting
		}
	})
	if err != nil {
		return 0, fmt.Errorf("ask the kernel about port %d: %w", address.Port(), err)
	}
	if n, listening := waiting[address.Addr()]; listening {
		return n, nil
	}
	if address.Addr().Is4() {
		return waiting[netip.IPv4Unspecified()], nil
	}
	return waiting[netip.IPv6Unspecified()], nil
}

// querySockets calls use with each of the kernel's answers about the listening sockets that r describes.
// attributes follow the request, and may be empty.
func (s *Sockets) querySockets(r diagRequest, attributes []byte, flags uint16, use func(answer []byte)) error {
	r.Protocol, r.States = unix.IPPROTO_TCP, 1<<unix.BPF_TCP_LISTEN
	r.ID.Cookie = [2]uint32{^uint32(0), ^uint32(0)} // INET_DIAG_NOCOOKIE: any socket matches
	payload, err := binary.Append(nil, binary.NativeEndian, r)
	if err != nil {
		return err
	}
	return s.sendRequest(unix.SOCK_DIAG_BY_FAMILY, flags, append(payload, attributes...), use)
}

// parseAnswer returns the fixed part of the kernel's answer about a socket; the zero value if it is too short.
func parseAnswer(answer []byte) (socket diagAnswer) {
	_, _ = binary.Decode(answer, binary.NativeEndian, &socket)
	return socket
}
