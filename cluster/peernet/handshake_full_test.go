//go:build full

package peernet

import (
	"crypto/rand"
	"crypto/tls"
	"io"
	"testing"
	"time"
)

func TestHandshakeRefusesWhatIsNotTLS(t *testing.T) {
	random := make([]byte, maxDiscardBytes/2)
	_, _ = rand.Read(random)
	for name, sent := range map[string][]byte{
		"random bytes":   random,
		"HTTP":           []byte("GET / HTTP/1.1\r\nHost: lb1\r\n\r\n"),
		"raft":           {0, 0x82, 0xa4},
		"silence":        nil, // waits for the handshake's deadline
		"half a hello":   {0x16, 0x03, 0x01, 0x02, 0x00, 0x01},
		"a huge record":  append([]byte{0x16, 0x03, 0x01, 0xff, 0xff, 0x01}, random...),
		"a huge message": hugeHello(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newPort(t, newIdentity(t, "web", "lb1", keyB))
			c := dialRaw(t, "127.0.0.1", server.addr)
			if _, err := c.Write(sent); err != nil {
				t.Fatal(err)
			}
			// Not a reset, which may arrive before the alert with the reason.
			if _, err := io.ReadAll(c); err != nil {
				t.Fatalf("read %v, want the server to close the connection", err)
			}
			_ = c.Close()
			awaitLog(t, server.log, "refused a peer: from=127.0.0.1 count=1")
		})
	}
}

// The timeout also applies while the client sends data.
func TestSlowHandshakeIsCut(t *testing.T) {
	t.Parallel()
	server := newPort(t, newIdentity(t, "web", "lb1", keyB))
	c := dialRaw(t, "127.0.0.1", server.addr)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(io.Discard, c)
	}()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for sent := hugeHello(); len(sent) > 0; sent = sent[1:] {
		select {
		case <-done:
			awaitLog(t, server.log, "no handshake within")
			return
		case <-tick.C:
			_, _ = c.Write(sent[:1])
		}
	}
	t.Error("the server took it all")
}

// A recorded handshake of a member is refused.
func TestReplayIsRefused(t *testing.T) {
	t.Parallel()
	server := newPort(t, newIdentity(t, "web", "lb1", keyB))
	tape := &recorder{Conn: dialRaw(t, "127.0.0.1", server.addr)}
	member := tls.Client(tape, newIdentity(t, "web", "lb2", keyB).clientConfig(protoRaft, "", "lb1"))
	if refusal, err := readGreeting(member); err != nil || refusal != "" {
		t.Fatalf("the member itself: %q, %v", refusal, err)
	}
	if _, err := member.Write([]byte("ahoy")); err != nil {
		t.Fatal(err)
	}
	_ = accept(t, server.Raft())

	thief := dialRaw(t, "127.0.0.1", server.addr)
	if _, err := thief.Write(tape.sent); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(thief); err != nil {
		t.Fatalf("read %v, want the server to close the connection", err)
	}
	awaitLog(t, server.log, "refused a peer: from=127.0.0.1 count=1")
	if n := streamsOf(server, "lb2"); n != 1 {
		t.Errorf("%d raft streams, want the one of the member", n)
	}
}

// The handshake's deadline must not outlive the handshake.
func TestStreamsMayBeIdle(t *testing.T) {
	t.Parallel()
	server := newPort(t, newIdentity(t, "web", "lb1", keyB))
	client := newPort(t, newIdentity(t, "web", "lb2", keyB))
	conn, err := dial(t, client, protoRaft, server.addr, "lb1")
	if err != nil {
		t.Fatal(err)
	}
	accepted := accept(t, server.Raft())
	<-time.After(handshakeTimeout + 100*time.Millisecond) // let it pass
	checkStream(t, conn, accepted)
}
