package outside

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/protocol"
	"github.com/buoy-lb/buoy/test/testutil"
)

// In the tests of the Comparer, the machines are loopback addresses, and the kernel's routes are simulated.
var (
	standbyAddr = netip.MustParseAddr("127.0.51.1")
	holderAddr  = netip.MustParseAddr("127.0.51.2")
)

// portServer serves a listener until the test ends. A nil portServer stands for a closed port.
type portServer func(*testing.T, net.Listener)

// startPort starts the same port on the standby and on the holder, and returns it.
func startPort(t *testing.T, standby, holder portServer) uint16 {
	t.Helper()
	port := testutil.FreePort(t).Port()
	for address, serve := range map[netip.Addr]portServer{standbyAddr: standby, holderAddr: holder} {
		if serve == nil {
			continue
		}
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(address, port)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		serve(t, l)
	}
	return port
}

// serveHandler serves HTTP, inside TLS unless config is nil.
func serveHandler(config *tls.Config, handler http.HandlerFunc) portServer {
	return func(t *testing.T, l net.Listener) {
		s := &httptest.Server{Listener: l, TLS: config, Config: &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}}
		if config == nil {
			s.Start()
		} else {
			s.StartTLS()
		}
		t.Cleanup(s.Close)
	}
}

func serveStatus(config *tls.Config, statuses ...int) portServer {
	return serveHandler(config, func(w http.ResponseWriter, _ *http.Request) {
		for _, status := range statuses {
			w.WriteHeader(status)
		}
	})
}

// serveGreeting sends text to each client, and then reads until the client leaves.
func serveGreeting(text string, accepted func()) portServer {
	return func(_ *testing.T, l net.Listener) {
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				accepted()
				go func() {
					defer conn.Close()
					_, _ = io.WriteString(conn, text)
					_, _ = io.Copy(io.Discard, conn)
				}()
			}
		}()
	}
}

var serveNothing = serveGreeting("", func() {})

// requireProxyHeader closes each connection that does not begin with a PROXY header, as accept-proxy does.
func requireProxyHeader(serve portServer) portServer {
	return func(t *testing.T, l net.Listener) { serve(t, proxyListener{l}) }
}

type proxyListener struct{ net.Listener }

func (l proxyListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		header := make([]byte, len(protocol.LocalHeader))
		if _, err := io.ReadFull(conn, header); err == nil && string(header) == protocol.LocalHeader {
			return conn, nil
		}
		conn.Close()
	}
}

// newTestComparer returns a Comparer on standbyAddr, for which holderAddr is the floating IP. No limit passes unless a test
// lowers it.
func newTestComparer() *Comparer {
	c := NewComparer(CompareOptions{
		Private: standbyAddr, Locate: func(context.Context) Location { return Location{} },
		Sites:    func() ([]string, bool) { return nil, false },
		Protocol: func(netip.AddrPort) (Protocol, bool) { return Protocol{}, false },
	})
	c.limits = limits{round: time.Minute, own: time.Minute, margin: time.Minute}
	c.detector.timeout = time.Minute
	c.route = func(_, to netip.Addr) (network.Route, error) {
		return network.Route{Local: to == standbyAddr, Carrier: to != standbyAddr}, nil
	}
	return c
}

func setProtocol(c *Comparer, p Protocol) {
	c.options.Protocol = func(netip.AddrPort) (Protocol, bool) { return p, true }
}
