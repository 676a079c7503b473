package bridge

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/internal/protocol"
	"github.com/buoy-lb/buoy/test/testutil"
)

const patience = 30 * time.Second // only ends a test that hangs

// relayed is a relay on loopback, whose targets are at the same port of 127.0.0.2 and 127.0.0.3.
type relayed struct {
	*relay
	t     *testing.T
	port  uint16
	local atomic.Bool // clients have connected to the listener itself
}

func newRelayed(t *testing.T) *relayed {
	t.Helper()
	l, err := listenTCP(testutil.FreePort(t).String())
	if err != nil {
		t.Fatal(err)
	}
	asked := toAddrPort(l.Addr())
	r := &relayed{t: t, port: asked.Port(), relay: &relay{
		targets: newTargets([]uint16{asked.Port()}, prober{}, hclog.NewNullLogger()), log: hclog.NewNullLogger(),
	}}
	r.isClientAddr = func(a netip.AddrPort) bool { return a == asked && !r.local.Load() }
	r.targets.setPeers([]peer{{name: "lb2", address: r.target(2).Addr(), healthy: true}, {name: "lb3", address: r.target(3).Addr(), healthy: true}})
	r.targets.recordResult(r.target(2), dialect{}, nil)
	r.targets.recordResult(r.target(3), dialect{noHeader: true}, nil)
	go r.acceptClients(t.Context(), l)
	t.Cleanup(func() { l.Close() })
	return r
}

func (r *relayed) target(n int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(n)}), r.port)
}

// listen starts a target, which gives its connections to serve.
func (r *relayed) listen(n int, serve func(*net.TCPConn)) {
	r.t.Helper()
	l, err := net.Listen("tcp", r.target(n).String())
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serve(c.(*net.TCPConn))
		}
	}()
}

// answer returns what a client gets that sends nothing. The connection may be reset before it is complete.
func (r *relayed) answer() (string, error) {
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", r.port))
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	got, err := io.ReadAll(c)
	return string(got), err
}

func (r *relayed) dial() *net.TCPConn {
	r.t.Helper()
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", r.port))
	if err != nil {
		r.t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(patience))
	r.t.Cleanup(func() { c.Close() })
	return c.(*net.TCPConn)
}

// TestRelayPassesHalfCloses: the target gets the header and all data, and answers after the client's end.
func TestRelayPassesHalfCloses(t *testing.T) {
	r := newRelayed(t)
	r.listen(2, func(c *net.TCPConn) {
		got, _ := io.ReadAll(c)
		c.Write(append([]byte("got "), got...))
		c.Close()
	})
	c := r.dial()
	data := bytes.Repeat([]byte("data"), 100_000)
	if _, err := c.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(c)
	want := append(append([]byte("got "), protocol.BuildProxyHeader(toAddrPort(c.LocalAddr()), toAddrPort(c.RemoteAddr()))...), data...)
	if err != nil || !bytes.Equal(answer, want) {
		t.Errorf("%d bytes, %v; want %d", len(answer), err, len(want))
	}
}

// TestRelayPassesResets: a client that is cut off must not take that for the end of the answer.
func TestRelayPassesResets(t *testing.T) {
	r := newRelayed(t)
	r.listen(2, func(c *net.TCPConn) {
		var got []byte
		for part := make([]byte, 64); !bytes.HasSuffix(got, []byte("hello")); { // before that, the client may still be connecting
			n, err := c.Read(part)
			if err != nil {
				return
			}
			got = append(got, part[:n]...)
		}
		c.Write([]byte("half an ans"))
		time.Sleep(time.Millisecond)
		resetConn(c)
	})
	c := r.dial()
	c.Write([]byte("hello"))
	if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("%v, want a reset", err)
	}
}

// TestRelaySkipsDeadTargets: the next target serves, without the header that it does not expect. Without any, the client
// gets a reset.
func TestRelaySkipsDeadTargets(t *testing.T) {
	r := newRelayed(t)
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("no target: %q, %v; want a reset", got, err)
	}
	if r.targets.isReady() || r.failed.Load() != 1 {
		t.Errorf("%d failed, there are targets: %v; want 1 and none", r.failed.Load(), r.targets.isReady())
	}
	r.targets.recordResult(r.target(2), dialect{}, nil)
	r.targets.recordResult(r.target(3), dialect{noHeader: true}, nil)
	r.listen(3, func(c *net.TCPConn) { io.Copy(c, c); c.Close() })
	c := r.dial()
	c.Write([]byte("hello"))
	c.CloseWrite()
	if got, err := io.ReadAll(c); err != nil || string(got) != "hello" {
		t.Errorf("%q, %v; want an echo", got, err)
	}
	if left := r.targets.findForPorts(r.port); len(left) != 1 || left[0].name != "lb3" {
		t.Errorf("targets %v, want only lb3", left)
	}
}

// silence starts a target whose queue is full, so that it drops packets until the queue is accepted.
func (r *relayed) silence(n int) net.Listener {
	r.t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		r.t.Fatal(err)
	}
	file := os.NewFile(uintptr(fd), "target")
	defer file.Close()
	if err := errors.Join(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(r.port), Addr: r.target(n).Addr().As4()}), syscall.Listen(fd, 0),
	); err != nil {
		r.t.Fatal(err)
	}
	for range 2 { // a queue of length 0 takes one, and answers no other
		d := net.Dialer{Timeout: 100 * time.Millisecond}
		if c, err := d.Dial("tcp", r.target(n).String()); err == nil {
			r.t.Cleanup(func() { c.Close() })
		}
	}
	l, err := net.FileListener(file) // does not change the queue
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { l.Close() })
	return l
}

// TestRelayTriesTheNextTargetWhileOneIsSilent, and the silent one last from then on.
func TestRelayTriesTheNextTargetWhileOneIsSilent(t *testing.T) {
	r := newRelayed(t)
	r.silence(2)
	r.listen(3, func(c *net.TCPConn) { c.Write([]byte("lb3")); c.Close() })
	if got, err := r.answer(); err != nil || got != "lb3" {
		t.Errorf("%q, %v; want lb3's answer", got, err)
	}
	testutil.Eventually(t, "lb3 as the first choice", func() bool { return r.targets.findForPorts(r.port)[0].name == "lb3" })
}

// TestRelayIsNoOpenRelay: only clients that the program has sent here are served, no other member, and not too many.
func TestRelayIsNoOpenRelay(t *testing.T) {
	r := newRelayed(t)
	r.listen(3, func(c *net.TCPConn) { c.Write([]byte("served")); c.Close() })
	r.targets.setPeers([]peer{{name: "lb3", address: r.target(3).Addr(), healthy: true}, {name: "lb4", address: netip.MustParseAddr("127.0.0.1")}})
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a member: %q, %v; want a reset", got, err)
	}
	r.targets.setPeers([]peer{{name: "lb3", address: r.target(3).Addr(), healthy: true}})
	if got, err := r.answer(); err != nil || got != "served" {
		t.Errorf("a client: %q, %v; want an answer", got, err)
	}
	r.active.Store(maxConnections + 10) // the last one may not have ended
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("one too many: %q, %v; want a reset", got, err)
	}
	r.active.Store(0)
	r.local.Store(true)
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a local user: %q, %v; want a reset", got, err)
	}
}

// TestRelayKeepsATargetAfterATimeout: one connection without an answer does not take the port from the next client.
func TestRelayKeepsATargetAfterATimeout(t *testing.T) {
	testutil.Slow(t)
	r := newRelayed(t)
	r.targets.setPeers([]peer{{name: "lb2", address: r.target(2).Addr(), healthy: true}})
	busy := r.silence(2)
	if got, err := r.answer(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("while lb2 is silent: %q, %v; want a reset", got, err)
	}
	go func() {
		for {
			c, err := busy.Accept()
			if err != nil {
				return
			}
			c.Write([]byte("lb2"))
			c.(*net.TCPConn).CloseWrite()
		}
	}()
	if got, err := r.answer(); err != nil || got != "lb2" {
		t.Errorf("afterwards: %q, %v; want lb2's answer", got, err)
	}
}
