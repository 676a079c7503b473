package network

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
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
	other, anyAddress := netip.AddrPortFrom(netip.IPv6Loopback(), at.Port()), netip.AddrPortFrom(netip.Addr{}, at.Port())
	for _, c := range []struct {
		local []netip.AddrPort
		want  int
	}{{[]netip.AddrPort{at}, 1}, {[]netip.AddrPort{at, other}, 1}, {[]netip.AddrPort{other, anyAddress, other}, 1}, {[]netip.AddrPort{other, other}, 0}} {
		found := 0
		err := sockets.Connections(c.local, func(got Connection) bool {
			if got.Local == want.Local && got.Remote == want.Remote && got.Idle < time.Hour {
				found++
			}
			// Other tests may use this port at another address. After an early end, the next list must work all the same.
			return found == 0
		})
		if err != nil || found != c.want {
			t.Errorf("by netlink, at %v: found %d, %v", c.local, found, err)
		}
	}
	// The kernel may skip a line of its table while other tests open and close sockets.
	connected, listening := false, false
	for try := 0; try < 100 && err == nil && (!connected || !listening); try++ {
		err = SocketsOf(os.Getpid(), func(c Connection) bool { connected = connected || c == want; return true }, func(a netip.AddrPort) { listening = listening || a == at })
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

// TestEndingsShowAConnectionThatLeavesNoSocket: the other side closes first, so this side does not stay in TIME_WAIT.
func TestEndingsShowAConnectionThatLeavesNoSocket(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	endings, err := OpenEndings()
	if err != nil {
		t.Fatal(err)
	}
	defer endings.Close()
	found := false
	for deadline := time.Now().Add(time.Minute); !found && time.Now().Before(deadline); { // Other tests may overflow the queue.
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		client.Close()
		accepted.Close()
		_ = endings.Read(1000, func(c Connection) { found = found || (c.Local.String() == l.Addr().String() && c.Remote.Port() != 0) })
	}
	if !found {
		t.Error("the kernel has reported no end of a connection to", l.Addr())
	}
}
