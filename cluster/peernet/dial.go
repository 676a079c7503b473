package peernet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
)

// dialTimeout limits a dial, from the first packet to the greeting.
const dialTimeout = 5 * time.Second

// DialAPI connects to the API of the member at address (host:port), within 5 seconds. If a node other than wantID answers
// there, the error is a *WrongPeerError. An empty wantID accepts every member.
func (p *Port) DialAPI(ctx context.Context, address, wantID string) (net.Conn, error) {
	return p.dialPeer(ctx, protoAPI, address, wantID)
}

// dialPeer opens a connection for proto and registers it with the port, so that Close ends the connection.
func (p *Port) dialPeer(ctx context.Context, proto, address, wantID string) (net.Conn, error) {
	if !p.beginWork() {
		return nil, fmt.Errorf("dial %s: %w", address, net.ErrClosed)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	c, err := p.connectAndGreet(ctx, proto, address, wantID)
	if err == nil {
		return c.start(), nil
	}
	p.wg.Done()
	if errors.Is(ctx.Err(), context.Canceled) { // The caller or Close has cancelled the dial; the peer is not at fault.
		return nil, fmt.Errorf("dial %s: %w", address, ctx.Err())
	}
	return nil, err
}

// connectAndGreet opens a connection and returns it once the peer has accepted this node.
func (p *Port) connectAndGreet(ctx context.Context, proto, address, wantID string) (*conn, error) {
	raw, err := newDialer().DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, explainDialError(address, err)
	}
	t := tls.Client(raw, p.identity.clientConfig(proto, address, wantID))
	peer, err := p.awaitGreeting(ctx, t, address, wantID)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return &conn{Conn: t, port: p, proto: proto, peer: peer}, nil
}

// awaitGreeting does the TLS handshake and waits for the greeting (see the package comment). It returns the peer's ServerID.
func (p *Port) awaitGreeting(ctx context.Context, t *tls.Conn, address, wantID string) (peer string, err error) {
	if err := t.HandshakeContext(ctx); err != nil {
		return "", p.explainHandshakeError(address, err)
	}
	unwatch := network.InterruptWith(ctx, t)
	refusal := ""
	peer, err = p.identity.identifyServer(t, address, wantID)
	if err == nil {
		refusal, err = readGreeting(t)
	}
	if !unwatch() && err == nil {
		err = ctx.Err()
	}
	switch {
	case err != nil:
		return "", p.explainGreetingError(address, err)
	case refusal != "":
		return "", fmt.Errorf("%s refused us: %s", address, refusal)
	}
	return peer, nil
}
