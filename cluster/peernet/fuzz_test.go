package peernet

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// FuzzGreeting: readGreeting accepts any data from a peer, returns only clean text, and reads nothing after the greeting.
func FuzzGreeting(f *testing.F) {
	for _, seed := range []string{"ok\n", "refused: too early\nPRI * HTTP/2.0", "web lb1-7f3a2c\n", "web \n", "db lb1\n", " \n\n", "ok"} {
		f.Add([]byte(seed))
	}
	f.Add([]byte("refused: \x1b[2J\xff\n"))
	f.Add([]byte("refused: " + strings.Repeat("x", maxLine) + "\n"))
	id := newIdentity(f, "web", "lb2", keyB)
	f.Fuzz(func(t *testing.T, data []byte) {
		first, rest, whole := bytes.Cut(data, []byte("\n"))
		if len(first) > maxLine { // The line is cut at the first byte that is too many.
			first, rest = data[:maxLine+1], data[maxLine+1:]
			whole = true
		}
		for _, read := range []func(io.Reader) (string, error){readGreeting, id.readName} {
			r := bytes.NewReader(data)
			said, err := read(r)
			if err != nil {
				continue
			}
			if !whole || !strings.HasSuffix(oneline.Clean(string(first)), said) {
				t.Errorf("%q was heard in %q", said, data)
			}
			if r.Len() != len(rest) {
				t.Errorf("%d bytes of what follows are left of %d", r.Len(), len(rest))
			}
		}
	})
}

// FuzzUnauthenticated sends data to the port without the secret, and is never accepted.
func FuzzUnauthenticated(f *testing.F) {
	server := newPort(f, newIdentity(f, "web", "lb1", keyB))
	tape := &recorder{Conn: discard{}}
	_ = tls.Client(tape, newIdentity(f, "web", "lb2", keyB).clientConfig(protoRaft, "", "lb1")).Handshake()
	f.Add(tape.sent) // a good hello
	f.Add(hugeHello())
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add([]byte{0, 0x82, 0xa4})
	f.Fuzz(func(t *testing.T, data []byte) {
		ours, theirs := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, theirs) }()
		go func() { _, _ = theirs.Write(data); _ = theirs.Close() }()
		g := newHandshake(t.Context(), ours, netip.Addr{})
		defer ours.Close()
		if c, err := server.admitPeer(g); err == nil {
			t.Errorf("%s was accepted with %q", c.peer, data)
		}
	})
}

// discard drops what is written and has nothing to read.
type discard struct{ net.Conn }

func (discard) Write(b []byte) (int, error) { return len(b), nil }
func (discard) Read([]byte) (int, error)    { return 0, io.EOF }
func (discard) Close() error                { return nil }

// FuzzRaftStream sends any data from a member to raft, over the real port. Raft's transport must end the stream.
func FuzzRaftStream(f *testing.F) {
	f.Add([]byte{4, 0x80})                                                                        // a pre-vote without fields
	f.Add([]byte{0, 0x81, 0xa7, 'E', 'n', 't', 'r', 'i', 'e', 's', 0xdd, 0xff, 0xff, 0xff, 0xff}) // 4 billion entries
	f.Add([]byte{2, 0x81, 0xa4, 'S', 'i', 'z', 'e', 0xd3, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Add([]byte{1, 0x81, 0xa4, 'T', 'e', 'r', 'm', 0xcf, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Add([]byte{0, 0x81, 0xa6, 'L', 'e', 'a', 'd', 'e', 'r', 0xc6, 0x40, 0, 0, 0, 1}) // a name of 1 GiB
	f.Add(append([]byte{3}, bytes.Repeat([]byte{0x91}, 1000)...))
	server, client := newPort(f, newIdentity(f, "web", "lb1", keyB)), newPort(f, newIdentity(f, "web", "lb2", keyB))
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: server.Raft(), Timeout: patience, Logger: hclog.NewNullLogger()})
	f.Cleanup(func() { _ = transport.Close() })
	go func() {
		for {
			select {
			case rpc := <-transport.Consumer():
				if rpc.Reader != nil {
					_, _ = io.Copy(io.Discard, rpc.Reader)
				}
				rpc.Respond(&raft.AppendEntriesResponse{}, errors.New("no"))
			case <-server.ctx.Done():
				return
			}
		}
	}()
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := client.dialPeer(t.Context(), protoRaft, server.addr, "lb1")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(patience))
		_, _ = c.Write(data)
		_ = c.(*conn).CloseWrite()
		if _, err := io.Copy(io.Discard, c); network.TimedOut(err) {
			t.Error("the stream has no end")
		}
	})
}
