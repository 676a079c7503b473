package peernet

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/network"
)

// closeTimeout is how long a close waits for the peer to take the closing TLS alert. Without the alert, the peer would
// report a broken stream.
const closeTimeout = 250 * time.Millisecond

// maxRequest is how many bytes a peer may send raft before it gets an answer. Raft itself has no limit. The largest
// request of a member is a snapshot, or the log entries that limitEntries leaves; see TestMaxRequest.
const maxRequest = 5 << 20

// address is a host:port as a net.Addr.
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// protoListener is the listener for one protocol of the port.
type protoListener struct {
	addr   address
	accept chan *conn
	ctx    context.Context // ends with Close, or with the port
	cancel context.CancelFunc
}

func newProtoListener(ctx context.Context, addr string) *protoListener {
	l := &protoListener{addr: address(addr), accept: make(chan *conn)}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

// Accept returns the next connection after its handshake, or net.ErrClosed.
func (l *protoListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.ctx.Done():
		return nil, fmt.Errorf("accept: %w", net.ErrClosed)
	}
}

// Addr returns the advertised address.
func (l *protoListener) Addr() net.Addr { return l.addr }

// Close ends Accept. The error is always nil.
func (l *protoListener) Close() error {
	l.cancel()
	return nil
}

// deliver passes c to Accept, and reports whether that was possible within handshakeTimeout.
func (l *protoListener) deliver(c *conn) bool {
	select {
	case l.accept <- c:
		return true
	case <-time.After(handshakeTimeout):
	case <-l.ctx.Done():
	}
	return false
}

// raftLayer is a protoListener with the Dial method that raft.StreamLayer requires.
type raftLayer struct {
	*protoListener
	port *Port
}

var _ raft.StreamLayer = (*raftLayer)(nil)

// Dial opens a raft stream to the node that a StreamAddress names. Any other node at that address is an error: a raft
// request does not name its receiver, and a wiped node would vote in the member's place.
func (l *raftLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	serverID, hostport, err := splitStreamAddress(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	return l.port.dialPeer(ctx, protoRaft, hostport, serverID)
}

// StreamAddress returns the address that raft dials for a member, "ID|host:port". A raft.ServerAddressProvider
// returns it for all members except the node itself, whose plain address raft announces as the leader's.
func StreamAddress(serverID, hostport string) raft.ServerAddress {
	return raft.ServerAddress(serverID + "|" + hostport)
}

func splitStreamAddress(a raft.ServerAddress) (serverID, hostport string, err error) {
	serverID, hostport, found := strings.Cut(string(a), "|")
	if !found || serverID == "" {
		return "", "", fmt.Errorf("dial %q: the address does not say which node is expected there, want ID|host:port", a)
	}
	if host, port, err := net.SplitHostPort(hostport); err != nil || host == "" || port == "" {
		return "", "", fmt.Errorf("dial %q: want ID|host:port", a)
	}
	return serverID, hostport, nil
}

// conn is a connection that both ends have accepted. It is closed together with the port and, if it is a raft stream,
// together with the raftLayer.
type conn struct {
	*tls.Conn
	port        *Port
	proto, peer string
	source      netip.Addr // the zero Addr for a dialled connection

	openedAt        time.Time // by the wall clock, for checking certificates
	unwatch         func() bool
	streaming       bool         // an accepted raft stream that has not ended; protected by conns.mu
	expired         atomic.Bool  // closed by closeStale
	unansweredBytes atomic.Int64 // bytes read since the last write

	once sync.Once
}

// start registers c with the port, and arranges that c is closed together with the port. The caller has added c to the
// port's WaitGroup.
func (c *conn) start() *conn {
	c.openedAt = c.port.identity.now()
	lifetime := c.port.ctx
	if c.proto == protoRaft {
		lifetime = c.port.raft.ctx // raft's transport does not close its pooled streams
	}
	c.port.conns.markOpen(c)
	c.unwatch = context.AfterFunc(lifetime, c.closeOnce)
	return c
}

// Read reads from the connection and records its end. It closes a raft stream on which the peer sends more than
// maxRequest.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.unansweredBytes.Add(int64(n)) > maxRequest && c.proto == protoRaft {
		err = fmt.Errorf("%s sent more than %d MiB in one raft message", c.peer, maxRequest>>20)
		c.port.logRefusal(remoteIP(c), err)
		_ = c.NetConn().Close() // raft would answer and read on
		return 0, err
	}
	if err != nil && !network.TimedOut(err) {
		c.port.conns.handleStreamEnd(c)
		if c.expired.Load() {
			err = io.EOF // raft would log anything else as an error
		}
	}
	return n, err
}

// Write writes to the connection. The peer may then send maxRequest bytes again.
func (c *conn) Write(b []byte) (int, error) {
	c.unansweredBytes.Store(0)
	return c.Conn.Write(b)
}

// Close closes the connection. It may be called again. The error is always nil.
func (c *conn) Close() error {
	c.unwatch()
	c.closeOnce()
	return nil
}

// expire closes a connection whose peer is alive and may connect again.
func (c *conn) expire() {
	c.expired.Store(true)
	c.closeOnce()
}

// closeOnce closes the connection and removes it from the port. Further calls do nothing.
func (c *conn) closeOnce() {
	c.once.Do(func() {
		// crypto/tls waits up to 5 s for a peer that does not read.
		timer := time.AfterFunc(closeTimeout, func() { _ = c.NetConn().Close() })
		defer timer.Stop()
		_ = c.Conn.Close()
		c.port.conns.handleStreamEnd(c)
		c.port.conns.remove(c)
		c.port.wg.Done()
	})
}

type peerKey struct{}

// ConnContext is for http.Server.ConnContext: it adds the peer's ServerID to the context of each request.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if c, ok := c.(*conn); ok {
		return context.WithValue(ctx, peerKey{}, c.peer)
	}
	return ctx
}

// PeerIDFromContext returns the ServerID that ConnContext has added.
func PeerIDFromContext(ctx context.Context) (string, bool) {
	id, ok := ctx.Value(peerKey{}).(string)
	return id, ok
}
