package network

import (
	"net"
	"net/netip"
	"syscall"
	"testing"
)

func openSockets(t *testing.T) *Sockets {
	t.Helper()
	s, err := OpenSockets()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// TestQueueIgnoresConnections: the kernel answers with a connection, also one in TIME_WAIT, if Queue happens to ask for its
// remote port.
func TestQueueIgnoresConnections(t *testing.T) {
	s := openSockets(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	address := l.Addr().(*net.TCPAddr).AddrPort()
	for range 200 {
		client, err := net.Dial("tcp", address.String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		server.Close() // The side that closes first stays in TIME_WAIT.
		client.Close()
	}
	for _, want := range []bool{true, false} {
		for range 3000 { // One in 330 asks for the port of a connection.
			if _, listening, err := s.Queue(address); listening != want || err != nil {
				t.Fatalf("listening %v, %v; want %v", listening, err, want)
			}
		}
		l.Close()
	}
}

func TestQueueFindsAListenerAtADevice(t *testing.T) {
	s := openSockets(t)
	devices, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, device := range devices {
		config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
			c.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), device.Name) })
			return err
		}}
		for _, family := range []string{"tcp4", "tcp"} {
			l, err := config.Listen(t.Context(), family, ":0")
			if err != nil {
				t.Skip(err) // Before Linux 5.7, only root may do that.
			}
			for ip, want := range map[string]bool{
				"0.0.0.0":      true,
				"203.0.113.10": true,
				"127.0.0.1":    device.Flags&net.FlagLoopback != 0,
			} {
				at := netip.AddrPortFrom(netip.MustParseAddr(ip), l.Addr().(*net.TCPAddr).AddrPort().Port())
				if _, listening, err := s.Queue(at); listening != want || err != nil {
					t.Errorf("%s at %s, asked for %s: listening %v, %v", family, device.Name, ip, listening, err)
				}
			}
			l.Close() // A listener at the next device may get the same port.
		}
	}
}
