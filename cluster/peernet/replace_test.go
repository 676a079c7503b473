package peernet

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/test/testutil"
)

func replaceSecrets(t *testing.T, p *testPort, keys ...string) {
	t.Helper()
	if err := p.Replace(newSecrets(t, keys...)); err != nil {
		t.Fatal(err)
	}
}

// line is a connection in permanent use.
type line struct {
	from, to  *testPort
	proto, id string
	conn      net.Conn
	cut       int
}

// ping uses the connection, and dials again if it was closed. A refusal is fatal.
func (l *line) ping(t *testing.T) {
	t.Helper()
	for {
		if l.conn == nil {
			var err error
			l.conn, err = l.from.dialPeer(t.Context(), l.proto, l.to.addr, l.id)
			if err != nil {
				t.Fatalf("refused: %v", err)
			}
		}
		_ = l.conn.SetDeadline(time.Now().Add(patience))
		got := make([]byte, 4)
		_, err := io.WriteString(l.conn, "ahoy")
		if err == nil {
			_, err = io.ReadFull(l.conn, got)
		}
		if err == nil {
			return
		}
		if network.TimedOut(err) {
			t.Fatalf("no answer: %v", err)
		}
		_ = l.conn.Close()
		l.conn = nil
		l.cut++
	}
}

func TestReplaceErrorChangesNothing(t *testing.T) {
	a, b := newPort(t, newIdentity(t, "web", "lb1", keyB)), newPort(t, newIdentity(t, "web", "lb2", keyB))
	wantError(t, a.Replace(Secrets{}), "cluster secret: is missing")
	if _, err := dial(t, a, protoAPI, b.addr, "lb2"); err != nil {
		t.Error(err)
	}
}

// For a stream that Replace closes OnLastStreamClosed's function is not called, and raft reads EOF.
func TestOnLastStreamClosedIgnoresExpiredStreams(t *testing.T) {
	server := newPort(t, newIdentity(t, "web", "lb1", keyB))
	client := newPort(t, newIdentity(t, "web", "lb2", keyB))
	told := make(chan string, 1)
	server.OnLastStreamClosed(func(id string) { told <- id })
	if _, err := dial(t, client, protoRaft, server.addr, "lb1"); err != nil {
		t.Fatal(err)
	}
	accepted := accept(t, server.Raft())
	ended := make(chan error, 1)
	go func() {
		_, err := accepted.Read(make([]byte, 1))
		ended <- err
	}()
	replaceSecrets(t, server, keyC)
	if err := <-ended; !errors.Is(err, io.EOF) {
		t.Errorf("the reader was told %v, want EOF", err)
	}
	testutil.Eventually(t, "the connection is closed", func() bool { return openConns(server) == 0 })
	if server.HasStreamFrom("lb2") || len(told) != 0 {
		t.Errorf("linked: %v; OnLastStreamClosed was called %d times; want false and 0", server.HasStreamFrom("lb2"), len(told))
	}
}

// echo returns all data on both protocols until the port closes.
func echo(t *testing.T, p *testPort) {
	for _, l := range []net.Listener{p.Raft(), p.API()} {
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer c.Close()
					_, _ = io.Copy(c, c)
				}()
			}
		}()
		t.Cleanup(func() { _ = p.Close(); <-done })
	}
}

// Two nodes change their secret in the three steps of ParseSecrets, one node after the other, while each uses connections
// to the other.
func TestReplaceSecretWithoutInterruption(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	a, b := newPort(t, newIdentity(t, "web", "lb1", keyB)), newPort(t, newIdentity(t, "web", "lb2", keyB))
	echo(t, a)
	echo(t, b)
	var lines []*line
	for _, proto := range []string{protoRaft, protoAPI} {
		lines = append(lines, &line{from: a, to: b, proto: proto, id: "lb2"}, &line{from: b, to: a, proto: proto, id: "lb1"})
	}
	ping := func() (cut int) {
		for _, l := range lines {
			l.ping(t)
			fresh := line{from: l.from, to: l.to, proto: l.proto, id: l.id}
			fresh.ping(t)
			_ = fresh.conn.Close()
			cut += l.cut
		}
		return cut
	}
	ping()
	for _, keys := range [][]string{{keyB, keyC}, {keyC, keyB}, {keyC}} {
		for _, p := range []*testPort{a, b} {
			if cut := ping(); cut != 0 {
				t.Fatalf("%d connections were cut with their secret still accepted", cut)
			}
			replaceSecrets(t, p, keys...)
			if len(keys) == 1 {
				break // the other one follows below, with connections being closed here
			}
		}
	}
	testutil.Eventually(t, "lb1 has no connections of the old secret", func() bool { ping(); return len(a.findStaleConns()) == 0 })
	replaceSecrets(t, b, keyC)
	testutil.Eventually(t, "lb2 has no connections of the old secret", func() bool { ping(); return len(b.findStaleConns()) == 0 })
	if ping() == 0 {
		t.Error("no connection was closed")
	}
	for _, p := range []*testPort{a, b} {
		if _, err := dial(t, newPort(t, newIdentity(t, "web", "lb3", keyB)), protoAPI, p.addr, ""); err == nil {
			t.Error("the old secret is still accepted")
		}
	}
}
