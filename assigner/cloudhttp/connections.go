package cloudhttp

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"

	"github.com/buoy-lb/buoy/assigner"
)

// sendThroughPool sends req on a kept connection, or on a new one if there is none or the context of req asks for that. The kept
// connections are given up only after the new one has worked, because they may be this node's only way to the API.
func (t *Transport) sendThroughPool(req *http.Request) (*http.Response, error) {
	pool := cmp.Or(t.renewed.Load(), t.Transport)
	isRenewed := assigner.FindRenewal(req.Context())
	hasKept := false
	for range t.open.Range {
		hasKept = true
	}
	avoidsKept := hasKept && isRenewed != nil && !isRenewed.Load()
	if avoidsKept {
		pool = t.Clone()
	}
	var sender http.RoundTripper = pool
	if t.kind.HasToken() {
		sender = &oauth2.Transport{Source: t.token, Base: pool}
	}
	resp, err := sender.RoundTrip(req)
	hasWorked := err == nil && resp.StatusCode/100 == 2
	if hasWorked && isRenewed != nil {
		isRenewed.Store(true)
	}
	switch {
	case avoidsKept && hasWorked:
		cmp.Or(t.renewed.Swap(pool), t.Transport).CloseIdleConnections()
	case avoidsKept:
		pool.CloseIdleConnections() // That includes the connection of resp, as soon as its body is closed.
	}
	return resp, err
}

// CloseIdleConnections closes the kept connections.
func (t *Transport) CloseIdleConnections() {
	cmp.Or(t.renewed.Load(), t.Transport).CloseIdleConnections()
}

// connect returns a new connection to the API or its proxy.
func (t *Transport) connect(ctx context.Context, _, hostPort string) (net.Conn, error) {
	r := t.dialer.connect(ctx, hostPort)
	if r.err != nil {
		return nil, r.err
	}
	guarded := &guardedConn{Conn: r.conn, all: &t.open, connectTime: r.took}
	if t.dialer.isName(hostPort) {
		guarded.address = r.address
	}
	t.open.Store(guarded, nil)
	if chosen, ok := ctx.Value(chosenKey{}).(*atomic.Pointer[guardedConn]); ok {
		chosen.CompareAndSwap(nil, guarded)
	}
	return guarded, nil
}

// chosenKey finds, in the context of a request, where to note the connection that the request has opened or uses.
type chosenKey struct{}

// DropDeadConnections closes the kept connections if one of them leads to an address that no longer accepts connections. A write
// would wait there until its timeout, and must not be repeated. That takes one round trip, and none if the API has no name.
func (t *Transport) DropDeadConnections(ctx context.Context) {
	patience := map[string]time.Duration{} // by address
	for conn := range t.open.Range {
		if c := conn.(*guardedConn); c.address != "" {
			patience[c.address] = raceDelay + min(2*c.connectTime, raceDelay)
		}
	}
	for address, timeout := range patience {
		limited, cancel := context.WithTimeout(ctx, timeout)
		r := t.dialer.connectTo(limited, address)
		cancel()
		if r.err == nil {
			_ = r.conn.Close()
		} else if ctx.Err() == nil {
			t.dialer.noteFailure(address)
			t.CloseIdleConnections()
			return
		}
	}
}

// CloseAllConnections also closes the connections that are in use, so that their requests fail at once.
func (t *Transport) CloseAllConnections() {
	// List the connections before closing any, because a request that fails may open a new connection at once.
	var old []*guardedConn
	for conn := range t.open.Range {
		old = append(old, conn.(*guardedConn))
	}
	t.CloseIdleConnections()
	for _, conn := range old {
		_ = conn.Close()
	}
}
