package daemon

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestReadersAreLimited: clients of the read-only port cannot use up the files and the memory of the daemon. However
// many keep their connection, the next one is served.
func TestReadersAreLimited(t *testing.T) {
	const page, stream = "GET /healthz HTTP/1.1\r\nHost: buoy\r\n\r\n", "GET /events HTTP/1.1\r\nHost: buoy\r\n\r\n"
	for name, request := range map[string]string{"idle": page, "silent": "", "slow": "GET /healthz HTTP/1.1\r\nHost:"} {
		t.Run(name, func(t *testing.T) {
			address := serveReaders(t).listener.Addr().String()
			first := dial(t, address)
			if !answered(t, first, stream) {
				t.Fatal("no events")
			}
			for range 2 * maxReaders {
				c := dial(t, address)
				switch {
				case request != page:
					_, _ = c.Write([]byte(request))
				case !answered(t, c, page):
					t.Fatal("a client is not served")
				}
			}
			if !answered(t, dial(t, address), page) {
				t.Error("the next client is not served")
			}
			if request == page && ended(first) {
				t.Error("an open status page was closed in place of an idle connection")
			}
		})
	}
}

// TestIdleReadersAreClosed: the one that has been idle for longest makes room.
func TestIdleReadersAreClosed(t *testing.T) {
	r := readerConns{open: map[net.Conn]readerState{}}
	var all []net.Conn
	for range maxReaders + 2 {
		c, client := net.Pipe()
		defer client.Close()
		all = append(all, client)
		r.trackConn(c, http.StateNew)
		r.trackConn(c, http.StateActive)
		if len(all) != 2 { // the second one keeps the daemon busy
			r.trackConn(c, http.StateIdle)
		}
	}
	if len(r.open) != maxReaders || !ended(all[0]) || ended(all[1]) || !ended(all[2]) || ended(all[3]) {
		t.Errorf("%d are open", len(r.open))
	}
}

// healthy is a node without a cluster.
type healthy struct{}

func (healthy) Status(context.Context) view.Diagnosis               { return view.Diagnosis{} }
func (healthy) View() view.Diagnosis                                { return view.Diagnosis{} }
func (healthy) OwnFaults() []view.Fault                             { return nil }
func (healthy) Timeline(context.Context, view.Status) view.Timeline { return view.Timeline{} }
func (healthy) History() []view.Transition                          { return nil }
func (healthy) Alive() bool                                         { return true }

// TestReadersDoNotDelayTheEnd: the daemon ends at once, with an open status page, and with a client that has sent nothing.
func TestReadersDoNotDelayTheEnd(t *testing.T) {
	s := serveReaders(t)
	page, silent := dial(t, s.listener.Addr().String()), dial(t, s.listener.Addr().String())
	if !answered(t, page, "GET /events HTTP/1.1\r\nHost: buoy\r\n\r\n") {
		t.Fatal("no events")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.http.Shutdown(ctx); err != nil { // it waits for all requests
		t.Error(err)
	}
	for _, c := range []net.Conn{page, silent} {
		if !ended(c) {
			t.Error("a connection is open")
		}
	}
}

// serveReaders serves the read-only port of a node.
func serveReaders(t *testing.T) server {
	t.Helper()
	p := &parts{
		cfg: &config.Config{Socket: filepath.Join(t.TempDir(), "sock"), HTTP: "127.0.0.1:0"}, log: hclog.NewNullLogger(),
		metrics: api.NewMetrics("web", "lb1"), servers: []server{{name: "peer API"}},
	}
	if err := p.openListeners(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.close() })
	p.newHTTPServers(nodeAPI{node: &cluster.Node{}})
	public := p.servers[2]
	if public.http.WriteTimeout == 0 {
		t.Error("who does not read his answer is waited for for ever")
	}
	public.http.Handler = api.PublicHandler(healthy{})
	go func() { _ = public.http.Serve(public.listener) }()
	t.Cleanup(func() { _ = public.http.Close() })
	return public
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// answered sends a request, and reports whether there is an answer.
func answered(t *testing.T, c net.Conn, request string) bool {
	t.Helper()
	if _, err := c.Write([]byte(request)); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(time.Minute)) // less than the server's patience with an idle one
	_, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	return err == nil
}

// ended reports whether the other side has closed the connection. What it has sent before does not count.
func ended(c net.Conn) bool {
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	_, err := io.Copy(io.Discard, c)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}
