package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// noSocket is the fd of a netlinkConn that opens a new socket for its next request. A failed socket(2) returns it too.
const noSocket = -1

// netlinkConn is a raw netlink socket for requests to the kernel. The daemon sends some each second, and five more for
// each address that it renews. The bridge sends up to 50.
//
// vishvananda/netlink would raise the cost at rest, as BenchmarkAgainstLibrary shows. A route takes it five times as long.
// It lists sockets without a filter and to the end, so each query grows with the number of clients. Its bare socket costs a
// fifth more than this one, and cannot be read without waiting, as Endings needs.
type netlinkConn struct {
	protocol int
	fd       int
	sequence uint32 // the sequence number of the last request
	buffer   [32 << 10]byte
}

func openNetlink(protocol int) (*netlinkConn, error) {
	c := &netlinkConn{protocol: protocol}
	return c, c.open()
}

func (c *netlinkConn) open() (err error) {
	c.fd, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, c.protocol)
	if err != nil {
		return fmt.Errorf("open netlink: %w; in a unit, RestrictAddressFamilies= must have AF_NETLINK", err)
	}
	return nil
}

// Close ends the connection to the kernel.
func (c *netlinkConn) Close() { _ = unix.Close(c.fd) }

// sendRequest sends a request with this payload, and calls use with each of the kernel's answers.
func (c *netlinkConn) sendRequest(kind, flags uint16, payload []byte, use func(answer []byte)) error {
	err := c.send(kind, flags, payload)
	for done := false; err == nil && !done; {
		done, err = c.receiveAnswers(use, flags&unix.NLM_F_DUMP != 0)
	}
	return err
}

// sendChange sends a request that the kernel answers only if it fails.
func (c *netlinkConn) sendChange(kind, flags uint16, payload []byte) error {
	err := c.sendRequest(kind, flags, payload, func([]byte) {})
	if errors.Is(err, unix.EAGAIN) { // There is no answer to read.
		return nil
	}
	return err
}

// sendListRequest is sendRequest for a list that may be long. It ends soon after use has returned false.
func (c *netlinkConn) sendListRequest(kind uint16, payload []byte, use func(answer []byte) bool) error {
	err := c.send(kind, unix.NLM_F_DUMP, payload)
	for done, wantsMore := false, true; err == nil && !done; {
		if !wantsMore { // Only the end of the socket ends the kernel's list.
			c.Close()
			c.fd = noSocket
			return nil
		}
		done, err = c.receiveAnswers(func(answer []byte) { wantsMore = use(answer) }, true)
	}
	return err
}

func (c *netlinkConn) send(kind, flags uint16, payload []byte) error {
	if c.fd == noSocket {
		if err := c.open(); err != nil {
			return err
		}
	}
	c.sequence++
	message := make([]byte, unix.NLMSG_HDRLEN, unix.NLMSG_HDRLEN+len(payload))
	binary.NativeEndian.PutUint32(message, uint32(cap(message)))
	binary.NativeEndian.PutUint16(message[4:], kind)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST|flags)
	binary.NativeEndian.PutUint32(message[8:], c.sequence)
	return unix.Sendto(c.fd, append(message, payload...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// receiveAnswers reads one datagram and calls use with each answer in it. list says that the request has several answers,
// and done that no more answers follow. It does not wait, because the kernel has the answers ready once it has taken the
// request.
func (c *netlinkConn) receiveAnswers(use func(answer []byte), list bool) (done bool, err error) {
	n, _, err := unix.Recvfrom(c.fd, c.buffer[:], unix.MSG_DONTWAIT)
	if err != nil {
		return false, err
	}
	messages, err := syscall.ParseNetlinkMessage(c.buffer[:n])
	for _, m := range messages {
		switch {
		case m.Header.Seq != c.sequence:
			continue // This answer is left over from an earlier request that has failed.
		case m.Header.Type == unix.NLMSG_ERROR, m.Header.Type == unix.NLMSG_DONE:
			if code := int32(binary.NativeEndian.Uint32(m.Data)); code != 0 {
				return true, unix.Errno(-code)
			}
			return true, nil
		default:
			use(m.Data)
			done = !list
		}
	}
	return done, err
}

// discardNotices reads all notices that wait at a socket that has joined a group. It reports whether there was one, or
// whether one may have been lost. It does not wait.
func (c *netlinkConn) discardNotices() (hadNotice bool) {
	for {
		_, _, err := unix.Recvfrom(c.fd, c.buffer[:], unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			return hadNotice
		}
		if err != nil && !errors.Is(err, unix.ENOBUFS) { // After ENOBUFS, the notices that had room follow.
			return true
		}
		hadNotice = true
	}
}
