package cloudhttp

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// permit is the right to write one request. It is in the request's context. When net/http has chosen a connection
// for the request (httptrace.GotConn), the transport arms the connection with the permit. Each Write of the
// connection, below TLS, then runs check first. An HTTP/1.1 connection carries one request at a time.
//
//	      arm                 check ok             answer
//	free ─────▶ armed, unused ────────▶ in use ───────────▶ over; the next request arms the conn anew
//	                  │ check fails         │ any error
//	                  └─────────▶ over ◀────┘ closed, and never written to again
//
// net/http repeats a POST only if no byte of it was written (Transport, shouldRetryRequest), and then on a new
// connection, which is armed too. Once a connection has carried bytes, writes to any other connection are refused, so a
// permit is good for one request only.
type permit struct {
	check    func() error
	stop     context.CancelCauseFunc     // ends the request's context; a refused request is then not repeated
	armed    atomic.Pointer[guardedConn] // the last chosen connection
	answered atomic.Bool

	mu      sync.Mutex   // held during check and Write
	used    *guardedConn // the connection that has carried bytes
	expired bool
	refused error // the first error of check
}

var errPermitUsedUp = errors.New("the right to write this request is used up")

// ErrNoPermit is the error of a request that would change something and has no permit. It is not sent.
var ErrNoPermit = errors.New("a request that changes something needs a permit")

// writeIfAllowed writes data to conn if the permit is still valid for conn and check succeeds.
func (p *permit) writeIfAllowed(conn *guardedConn, data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refused != nil {
		return 0, p.refused
	}
	if p.expired || (p.used != nil && p.used != conn) {
		return 0, errPermitUsedUp
	}
	if err := p.check(); err != nil {
		p.refused = err
		p.stop(err)
		return 0, err
	}
	p.used = conn
	return conn.Conn.Write(data)
}

// expire ends the right to write, when the request is answered or has failed. No Write with this permit is running or
// will succeed after expire has returned.
func (p *permit) expire(answered bool) {
	p.answered.Store(answered)
	if conn := p.armed.Load(); conn != nil && !answered {
		_ = conn.Close() // ends a blocked Write
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expired = true
}

// writeResult reports whether bytes of the request were written, and returns the error with which check
// refused a write.
func (p *permit) writeResult() (written bool, refusal error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used != nil, p.refused
}

// guardedConn is a connection to the API, below TLS. While it has a permit, each Write must pass the permit's check. It
// has no permit during handshakes and reads. The type hides the ReadFrom of *net.TCPConn, which would bypass Write.
type guardedConn struct {
	net.Conn
	permit atomic.Pointer[permit]
	all    *sync.Map // the transport's open connections; may be nil

	address     string // which address of the API's name this is; empty if the API has no name
	connectTime time.Duration
}

// Write writes data if the permit allows it.
func (c *guardedConn) Write(data []byte) (int, error) {
	if permit := c.permit.Load(); permit != nil {
		return permit.writeIfAllowed(c, data)
	}
	return c.Conn.Write(data)
}

// Close closes the connection. If a write has no answer, Close also discards the bytes that the kernel has not sent
// yet. After a network failure the kernel could otherwise deliver them minutes later,
// when the right to write has ended.
func (c *guardedConn) Close() error {
	if permit := c.permit.Load(); permit != nil && !permit.answered.Load() {
		if tcp, ok := c.Conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
	}
	if c.all != nil {
		c.all.Delete(c)
	}
	return c.Conn.Close()
}

// armConn gives granted to the guardedConn below conn; granted is nil for a read. It returns that guardedConn. If there
// is none, it closes conn and returns nil.
func armConn(conn net.Conn, granted *permit) *guardedConn {
	for inner := conn; ; {
		if guarded, ok := inner.(*guardedConn); ok {
			guarded.permit.Store(granted)
			if granted != nil {
				granted.armed.Store(guarded)
			}
			return guarded
		}
		layer, ok := inner.(interface{ NetConn() net.Conn }) // *tls.Conn
		if !ok {
			_ = conn.Close()
			return nil
		}
		inner = layer.NetConn()
	}
}

type permitKey struct{}

// withPermit returns a context whose request may be written while check succeeds.
// The caller calls stop after the request.
func withPermit(ctx context.Context, check func() error) (context.Context, *permit) {
	ctx, stop := context.WithCancelCause(ctx)
	granted := &permit{check: check, stop: stop}
	return context.WithValue(ctx, permitKey{}, granted), granted
}

// permitFromContext returns the permit that withPermit has added to ctx, or nil.
func permitFromContext(ctx context.Context) *permit {
	granted, _ := ctx.Value(permitKey{}).(*permit)
	return granted
}
