package probe

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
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

// TestOpenConnections: a fake cloud moves the address from one machine to another while a third one has connections through
// it. Each machine is a network namespace.
func TestOpenConnections(t *testing.T) {
	testutil.Slow(t)
	testutil.Require(t, testutil.MakeNetworks)
	for want, deliver := range map[string]func(n *threeMachines, to int){
		"continues (10 of 10): the old holder": func(*threeMachines, int) {}, // which is told apart from the new one by nothing else
		"reset (10 of 10): the new holder":     func(n *threeMachines, to int) { n.point(t, to) },
		// A machine drops what is not for its own addresses. So the way back has no connections to begin with.
		"silence (5 of 5): the cloud or a firewall": func(n *threeMachines, to int) {
			n.machines[102].remove(t, ip.String()+"/32")
			n.point(t, to)
		},
	} {
		t.Run(want, func(t *testing.T) {
			n := newThreeMachines(t)
			c := newCloud(t, dotest.Options{Latency: dotest.Fixed(300 * time.Millisecond)}, named)
			c.moved = func(to int) { deliver(n, to) }
			metadata, err := c.StartMetadata(103, "127.0.0.1:0")
			must(t, err)
			p := c.probe(t, func(o *Options) {
				o.URL, o.MetadataURL, o.EffectTimeout = "http://"+ip.String()+"/", metadata.URL, time.Second
			})
			p.api.postInterval = 0
			if strings.HasPrefix(want, "silence") {
				p.silenceTimeout = time.Second
			}
			p.service.dial = n.dial
			_, err = p.Check(t.Context())
			must(t, err)
			r, err := p.Run(t.Context())
			must(t, err)
			if got := r.describeHeldConnections(); !strings.HasPrefix(got, want) {
				t.Errorf("%s", got)
			}
		})
	}
}

// threeMachines are a client and the droplets 101 and 102, each at a cable of its own. Both serve at the address, which leads
// to 101.
type threeMachines struct {
	client   machine
	machines map[int]machine
}

func newThreeMachines(t *testing.T) *threeMachines {
	t.Helper()
	n := &threeMachines{client: newMachine(t), machines: map[int]machine{101: newMachine(t), 102: newMachine(t)}}
	for id, m := range n.machines {
		link := netlink.NewLinkAttrs()
		link.Name = fmt.Sprint("to", id)
		must(t, n.client.nl.LinkAdd(&netlink.Veth{LinkAttrs: link, PeerName: "eth0", PeerNamespace: netlink.NsFd(m.ns)}))
		n.client.add(t, link.Name, fmt.Sprintf("10.0.%d.1/24", id))
		m.add(t, "eth0", fmt.Sprintf("10.0.%d.2/24", id))
		m.add(t, "lo", ip.String()+"/32")
		m.route(t, "0.0.0.0/0", fmt.Sprintf("10.0.%d.1", id))
		var l net.Listener
		var err error
		m.do(func() { l, err = net.Listen("tcp", ip.String()+":80") })
		must(t, err)
		site := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, named(id)) })}
		go func() { _ = site.Serve(l) }()
		t.Cleanup(func() { site.Close() })
		n.point(t, id)
		for usable := false; !usable; { // a new cable loses its first packets
			conn, err := n.dial(t.Context(), "tcp", ip.String()+":80")
			if usable = err == nil; usable {
				conn.Close()
			}
		}
	}
	n.point(t, 101)
	return n
}

// point makes the address lead to a droplet.
func (n *threeMachines) point(t *testing.T, id int) {
	t.Helper()
	n.client.route(t, ip.String()+"/32", fmt.Sprintf("10.0.%d.2", id))
}

// dial connects from the client.
func (n *threeMachines) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	n.client.do(func() { conn, err = (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address) })
	return conn, err
}

func newMachine(t *testing.T) (m machine) {
	t.Helper()
	onThread(func() {
		var err error
		m.ns, err = netns.New()
		must(t, err)
	})
	var err error
	m.nl, err = netlink.NewHandleAt(m.ns, unix.NETLINK_ROUTE)
	must(t, err)
	t.Cleanup(func() {
		m.nl.Close()
		_ = m.ns.Close()
	})
	return m
}
