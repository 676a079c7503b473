package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/assignertest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

// TestSelfTestKeepsTheConnectionWarm: a follower runs its self-test every 5 minutes. If it becomes leader its claim
// uses the same connection, or a new one if the server has closed that.
func TestSelfTestKeepsTheConnectionWarm(t *testing.T) {
	for name, c := range map[string]struct {
		idle  time.Duration // after which the server closes the connection
		dials int32
	}{
		"kept":                 {-1, 1},
		"closed by the server": {4 * time.Minute, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTrial(t, ip, func(o *Options) { o.Instance = fmt.Sprint(lb1) })
				var dials atomic.Int32
				api := serveOverPipes(t, &http.Server{Handler: r.API(), IdleTimeout: c.idle, ErrorLog: log.New(io.Discard, "", 0)})
				r.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
					dials.Add(1)
					return api(ctx, network, addr)
				}
				claimer := assignertest.NewCaller(r.p, nil)
				if err := claimer.SelfTest(t.Context(), ip); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5*time.Minute - time.Second)
				checks, begun := 0, time.Now()
				fence := func(context.Context, string) (func() error, func(error), error) {
					return func() error { checks++; return nil }, func(error) {}, nil
				}
				out, err := claimer.Ensure(t.Context(), assigner.Request{IP: ip, Fence: fence, Epoch: 7, RecordedHolder: "102"})
				if err != nil || !out.Moved || out.Accepted.Sub(begun) != 0 {
					t.Errorf("%+v, %v; want moved, accepted in no time", out, err)
				}
				if got := dials.Load(); got != c.dials {
					t.Errorf("%d connections; want %d", got, c.dials)
				}
				if posts := len(r.Writes(begun)); posts != 1 || checks == 0 {
					t.Errorf("%d POSTs, %d checks", posts, checks)
				}
			})
		})
	}
}

// serveOverPipes runs s and returns a Dial that connects to it.
func serveOverPipes(t *testing.T, s *http.Server) cloudhttp.Dial {
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	done := make(chan struct{})
	go func() { defer close(done); _ = s.Serve(l) }()
	t.Cleanup(func() { s.Close(); <-done })
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		select {
		case l.conns <- theirs:
			return ours, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
func (l *pipeListener) Close() error { close(l.closed); return nil }
func (*pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// TestSelfTestOpensANewConnection blocks new connections, as a firewall does, while the kept connection still works.
func TestSelfTestOpensANewConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTrial(t, ip, func(o *Options) { o.Instance = fmt.Sprint(lb1) })
		var dials, requests atomic.Int32
		var isBlocked atomic.Bool
		api := serveOverPipes(t, &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			requests.Add(1)
			r.API().ServeHTTP(w, req)
		})})
		r.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if isBlocked.Load() {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			dials.Add(1)
			return api(ctx, network, addr)
		}
		claimer := assigner.New(r.p, nil)
		wantCosts := func(what string, wantDials, wantRequests int32, err error) {
			t.Helper()
			if dials, requests := dials.Swap(0), requests.Swap(0); err != nil || dials != wantDials || requests != wantRequests {
				t.Errorf("%s: %v, %d connections, %d requests; want %d and %d", what, err, dials, requests, wantDials, wantRequests)
			}
		}
		wantCosts("the first test", 1, 3, claimer.SelfTest(t.Context(), ip, ip))
		wantCosts("the next test", 1, 2, claimer.SelfTest(t.Context(), ip, ip))

		isBlocked.Store(true)
		err := claimer.SelfTest(t.Context(), ip, ip)
		if !errors.Is(err, assigner.ErrNoConnection) || assigner.ClassOf(err) != assigner.Own || errors.Is(err, assigner.ErrPartial) {
			t.Errorf("behind the firewall: %v; want an own fault for all addresses", err)
		}
		_, err = claimer.Holder(t.Context(), ip)
		wantCosts("a verification behind the firewall", 0, 1, err)

		isBlocked.Store(false)
		wantCosts("a test after the repair", 1, 1, claimer.SelfTest(t.Context(), ip))
		_, err = claimer.Holder(t.Context(), ip)
		wantCosts("a verification after the repair", 0, 1, err)
	})
}
