package network

import (
	"context"
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// FindListener returns the ID of the process that has opened a unix socket, as this process sees that ID.
func FindListener(ctx context.Context, socket string) (pid int, err error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", socket)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	process, err := PeerCredentials(conn.(*net.UnixConn))
	if err != nil {
		return 0, err
	}
	return int(process.Pid), nil
}

// PeerCredentials returns the process and the user at the other end of c.
func PeerCredentials(c *net.UnixConn) (peer *unix.Ucred, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return peer, errors.Join(controlErr, err)
}
