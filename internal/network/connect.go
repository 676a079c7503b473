package network

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// CloudRequestTimeout bounds a request to a cloud's API with its answer, in the daemon and in `buoy probe`. It is long,
// because an API is often slow just when machines fail.
const CloudRequestTimeout = 8 * time.Second

// Connect returns nil if a TCP connection to address (host:port) would be accepted. If nothing listens there, the error
// wraps syscall.ECONNREFUSED. The handshake is not completed, so no program gets the connection: a database behind a
// balancer would count it as an attack.
func Connect(ctx context.Context, address string) error {
	if at, err := netip.ParseAddrPort(address); err == nil && IsOwn(at.Addr()) && isListeningWithEmptyQueue(at) {
		return nil
	}
	dialer := net.Dialer{Control: delayFinalAck}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()) // This sends a reset in place of the final ACK.
}

// isListeningWithEmptyQueue reports whether a socket of this machine listens at address, and no connection waits there. It
// returns false if the kernel cannot tell: a systemd unit may forbid netlink, and Docker may redirect the port.
func isListeningWithEmptyQueue(address netip.AddrPort) bool {
	sockets, err := OpenSockets()
	if err != nil {
		return false
	}
	defer sockets.Close()
	waiting, listening, err := sockets.Queue(address)
	return err == nil && listening && waiting == 0
}

// delayFinalAck delays the last packet of the TCP handshake by up to 200 ms, as HAProxy does in its own checks. Until the
// packet arrives, the peer's kernel does not pass the connection to the listening program.
func delayFinalAck(_, _ string, socket syscall.RawConn) error {
	var err error
	controlErr := socket.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
	})
	return errors.Join(controlErr, err)
}

// TimedOut reports whether err means that there was no answer in time.
func TimedOut(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return true
	}
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}

// IsTLSAlert reports whether err is a TLS alert from the other side. Which alert it was is only in the text of the error.
func IsTLSAlert(err error) bool {
	opErr, ok := errors.AsType[*net.OpError](err)
	return ok && opErr.Op == "remote error"
}

// InterruptWith makes reads and writes on conn fail when ctx ends. The caller must call stop.
func InterruptWith(ctx context.Context, conn interface{ SetDeadline(time.Time) error }) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // It fails only if conn is closed.
}

// IsCertificateRejected reports whether err means that a member runs, but that it and this node do not accept each
// other's certificates. The cause is a different secret or a wrong clock.
func IsCertificateRejected(err error) bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	_, invalid := errors.AsType[x509.CertificateInvalidError](err)
	return unknown || invalid || IsTLSAlert(err)
}
