package network

import (
	"cmp"
	"net"

	"golang.org/x/sys/unix"
)

// AckedBytes returns how many bytes of c the peer has acknowledged, and whether the peer has closed its side of the
// connection.
func AckedBytes(c *net.TCPConn) (bytes int, ended bool, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false, err
	}
	var info *unix.TCPInfo
	controlErr := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	err = cmp.Or(controlErr, err)
	if err != nil {
		return 0, false, err
	}
	return int(info.Bytes_acked) - 1, info.State == unix.BPF_TCP_CLOSE_WAIT, nil // The SYN counts as one byte.
}
