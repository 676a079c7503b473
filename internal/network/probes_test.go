package network

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
)

func listenOnLoopback(t *testing.T) (net.Listener, netip.AddrPort) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, netip.MustParseAddrPort(l.Addr().String())
}

func TestHalfOpenTellsAnswersFromRefusals(t *testing.T) {
	_, open := listenOnLoopback(t)
	closed := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), open.Port())
	if errs := HalfOpen(t.Context(), []netip.AddrPort{closed, open}); !errors.Is(errs[0], syscall.ECONNREFUSED) || errs[1] != nil {
		t.Errorf("got %v", errs)
	}
}

// TestHalfOpenReachesNoProgram: the first connection that the listener accepts is the whole one after the probes. A process that
// is held up for 200 ms completes its handshake, so there are several tries.
func TestHalfOpenReachesNoProgram(t *testing.T) {
	for range 10 {
		l, at := listenOnLoopback(t)
		HalfOpen(t.Context(), []netip.AddrPort{at, at})
		from := netip.MustParseAddr("127.0.0.3")
		if err := ConnectFrom(t.Context(), from, at); err != nil {
			t.Fatal(err)
		}
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if netip.MustParseAddrPort(conn.RemoteAddr().String()).Addr() != from {
			continue
		}
		if data, err := io.ReadAll(conn); len(data) > 0 || err != nil {
			t.Errorf("ConnectFrom has sent %q, or has not closed in order: %v", data, err)
		}
		return
	}
	t.Error("the listener has accepted a probe each time")
}

func TestHalfOpenEndsWithItsContext(t *testing.T) {
	l, at := listenOnLoopback(t)
	raw, _ := l.(*net.TCPListener).SyscallConn()
	raw.Control(func(fd uintptr) { syscall.Listen(int(fd), 0) }) // The queue has room for one connection.
	conn, err := net.Dial("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for err == nil { // until that connection is in the queue
		ctx, cancel := context.WithTimeout(t.Context(), 2*pollInterval)
		err = HalfOpen(ctx, []netip.AddrPort{at})[0]
		cancel()
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestBothListsShowAConnection(t *testing.T) {
	l, at := listenOnLoopback(t)
	client, err := net.Dial("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	want := Connection{Local: at, Remote: netip.MustParseAddrPort(client.LocalAddr().String())}

	sockets, err := OpenSockets()
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	var byNetlink []Connection
	if err := sockets.Connections(at.Port(), func(c Connection) { byNetlink = append(byNetlink, c) }); err != nil || !slices.Contains(byNetlink, want) {
		t.Errorf("by netlink: %v, %v; want %v", byNetlink, err, want)
	}
	// The kernel may skip a line of its table while other tests open and close sockets.
	connected, listening := false, false
	for try := 0; try < 100 && err == nil && (!connected || !listening); try++ {
		err = SocketsOf(os.Getpid(), func(c Connection) { connected = connected || c == want }, func(a netip.AddrPort) { listening = listening || a == at })
	}
	if err != nil || !connected || !listening {
		t.Errorf("in /proc: connected %v, listening %v, %v", connected, listening, err)
	}
	if shares, err := SharesNetwork(os.Getpid()); !shares || err != nil {
		t.Errorf("this process shares its own network: %v, %v", shares, err)
	}
}

func TestLoopbackIsLocal(t *testing.T) {
	routes, err := OpenRoutes()
	if err != nil {
		t.Fatal(err)
	}
	defer routes.Close()
	if route, err := routes.Lookup(netip.Addr{}, netip.MustParseAddr("127.0.0.1")); !route.Local || err != nil {
		t.Errorf("got %+v, %v", route, err)
	}
}
