package peernet

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxSegment is the largest TCP segment between members. With its headers, it fits IPv6's smallest MTU, 1280 bytes.
//
// A private network often carries smaller packets than its interfaces claim, and drops larger ones without notice. Heartbeats
// would still pass, but a TLS handshake or a log entry would not.
const maxSegment = 1200

// newDialer returns a dialer for connections to members.
func newDialer() *net.Dialer { return &net.Dialer{KeepAliveConfig: keepAlive, Control: tuneSocket} }

// tuneSocket prepares a listening or a dialling socket for poor networks. The limit for segments is announced to the other side,
// so it applies to both directions. Errors are ignored, because most networks work without these options.
func tuneSocket(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, maxSegment)
		// Otherwise the kernel doubles its wait each time that a heartbeat is lost again.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	})
}
