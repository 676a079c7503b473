package bridge

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/test/testutil"
)

const manyBytes = 32 << 20 // more than the kernel takes for a client that does not read

// pair returns both ends of a connection.
func pair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); accepted.Close() })
	return accepted.(*net.TCPConn), c.(*net.TCPConn)
}

// blocked returns a client that reads nothing, the relay's end of its connection, and a server that sends manyBytes.
func blocked(t *testing.T) (client, relays, server *net.TCPConn) {
	t.Helper()
	relays, client = pair(t)
	toServer, server := pair(t)
	go copyBothWays(relays, toServer, 300*time.Millisecond)
	go func() {
		server.Write(make([]byte, manyBytes))
		server.CloseWrite()
	}()
	return client, relays, server
}

func waitInfo(t *testing.T, what string, c *net.TCPConn, done func(*unix.TCPInfo) bool) {
	t.Helper()
	testutil.Eventually(t, what, func() bool {
		info, _ := readTCPInfo(c)
		if info == nil {
			t.Fatal("the connection has ended before ", what)
		}
		return done(info)
	})
}

// TestLostClientsAreReset: a client that acknowledges nothing any more costs the server no connection.
func TestLostClientsAreReset(t *testing.T) {
	client, relays, server := blocked(t)
	waitInfo(t, "a blocked write", relays, func(i *unix.TCPInfo) bool { return i.Notsent_bytes > 0 })
	raw, err := client.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	failed := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255) // it drops all packets; a filter needs root
	})
	if err := errors.Join(failed, err); err != nil {
		t.Fatal(err)
	}
	waitInfo(t, "the server's connection to end", server, func(i *unix.TCPInfo) bool { return i.State == tcpClose })
}

// TestClientsEndWithTheServer, although a write to them is blocked.
func TestClientsEndWithTheServer(t *testing.T) {
	client, relays, server := blocked(t)
	waitInfo(t, "a blocked write", relays, func(i *unix.TCPInfo) bool { return i.Notsent_bytes > 0 })
	resetConn(server)
	waitInfo(t, "the client's connection to end", client, func(i *unix.TCPInfo) bool { return i.State == tcpClose })
}

// TestProgress: what counts after the server has closed its connection is how much data the client takes.
func TestProgress(t *testing.T) {
	const closeWait = 8
	start := time.Now()
	for name, c := range map[string]struct {
		client unix.TCPInfo
		server uint8
		lost   time.Duration // after which time; 0: never
	}{
		"idle":                      {unix.TCPInfo{Last_ack_recv: 100_000}, tcpEstablished, 0},
		"gone":                      {unix.TCPInfo{Unacked: 1, Last_data_sent: 1, Last_ack_recv: 100_000}, tcpEstablished, clientTimeout},
		"gone, as is the server":    {unix.TCPInfo{Unacked: 1, Last_data_sent: 1, Last_ack_recv: 100_000}, closeWait, clientTimeout},
		"answers, does not read":    {unix.TCPInfo{Notsent_bytes: 1, Last_ack_recv: 100_000}, tcpEstablished, 0},
		"still uploads":             {unix.TCPInfo{}, closeWait, 0},
		"never reads the rest":      {unix.TCPInfo{Notsent_bytes: 1}, closeWait, closedFactor * clientTimeout},
		"does not end its own side": {unix.TCPInfo{}, tcpClose, closedFactor * clientTimeout},
	} {
		p, lost := clientProgress{answeredAt: start, tookAt: start}, time.Duration(0)
		for after := time.Duration(0); after < time.Hour && lost == 0; after += clientTimeout / 6 {
			if p.detectLostClient(&c.client, &unix.TCPInfo{State: c.server}, start.Add(after), clientTimeout) {
				lost = after
			}
		}
		if lost != c.lost {
			t.Errorf("%s: lost after %v, want %v", name, lost, c.lost)
		}
	}
}

// TestSlowClientsAreServed: one that reads nothing for many times the timeout still gets all data.
func TestSlowClientsAreServed(t *testing.T) {
	testutil.Slow(t)
	client, relays, _ := blocked(t)
	waitInfo(t, "several probes of the kernel", relays, func(i *unix.TCPInfo) bool { return i.Backoff >= 4 })
	if n, err := io.Copy(io.Discard, client); n != manyBytes || err != nil {
		t.Errorf("%d bytes, %v; want %d", n, err, manyBytes)
	}
}
