package probe

import (
	"context"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// TestConnectionsThatTheServerEnds say nothing about the cloud.
func TestConnectionsThatTheServerEnds(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	held, request := newService("http://" + l.Addr().String()).openConnections(t.Context())
	fates := holdConnections(t.Context(), held, request, time.Minute)
	for range held {
		conn, err := l.Accept()
		must(t, err)
		defer conn.Close()
		must(t, conn.(*net.TCPConn).CloseWrite())
	}
	if got := fates(); got["ended"] != heldConnections {
		t.Errorf("%v", got)
	}
}

// TestFateUnknown: an interrupt leaves out the connections that are still open.
func TestFateUnknown(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	held, request := newService("http://" + l.Addr().String()).openConnections(ctx)
	fates := holdConnections(ctx, held, request, time.Minute)
	interrupt()
	if got := fates(); len(got) > 0 {
		t.Errorf("%v", got)
	}
}

// machine is a network namespace.
type machine struct {
	ns netns.NsHandle
	nl *netlink.Handle
}

// do runs f on a thread inside.
func (m machine) do(f func()) {
	onThread(func() {
		if err := netns.Set(m.ns); err != nil {
			panic(err)
		}
		f()
	})
}

// onThread runs f on a thread that ends afterwards.
func onThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		f()
	}()
	<-done
}

// add gives an interface an address, and puts it up.
func (m machine) add(t *testing.T, name, prefix string) {
	t.Helper()
	link, err := m.nl.LinkByName(name)
	must(t, err)
	must(t, m.nl.LinkSetUp(link))
	address, err := netlink.ParseAddr(prefix)
	must(t, err)
	must(t, m.nl.AddrAdd(link, address))
}

// remove takes an address from the machine itself.
func (m machine) remove(t *testing.T, prefix string) {
	t.Helper()
	lo, err := m.nl.LinkByName("lo")
	must(t, err)
	address, err := netlink.ParseAddr(prefix)
	must(t, err)
	_ = m.nl.AddrDel(lo, address) // it may be gone
}

// route sends packets for a network to a neighbour.
func (m machine) route(t *testing.T, prefix, neighbour string) {
	t.Helper()
	to, err := netlink.ParseIPNet(prefix)
	must(t, err)
	must(t, m.nl.RouteReplace(&netlink.Route{Dst: to, Gw: net.ParseIP(neighbour)}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
		runtime.Goexit()
	}
}
