package peernet

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSocketsHaveTheirOptions reads the options back, because tuneSocket ignores errors.
func TestSocketsHaveTheirOptions(t *testing.T) {
	p := newPort(t, newIdentity(t, "web", "lb1", keyB))
	dialled, err := newDialer().DialContext(t.Context(), "tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	for name, socket := range map[string]syscall.Conn{"listening": p.listener.(*net.TCPListener), "dialling": dialled.(*net.TCPConn)} {
		if got := readOption(t, socket, unix.TCP_THIN_LINEAR_TIMEOUTS); got != 1 {
			t.Errorf("the %s socket has TCP_THIN_LINEAR_TIMEOUTS %d", name, got)
		}
		if got := readOption(t, socket, unix.TCP_MAXSEG); got > maxSegment || got < maxSegment-40 { // TCP's options take up to 40 bytes.
			t.Errorf("the %s socket has TCP_MAXSEG %d", name, got)
		}
	}
}

func readOption(t *testing.T, socket syscall.Conn, option int) (value int) {
	t.Helper()
	raw, err := socket.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if failure := raw.Control(func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option) }); failure != nil || err != nil {
		t.Errorf("read the option %d: %v, %v", option, failure, err)
	}
	return value
}
