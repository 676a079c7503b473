package aws

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.UnsetProxyVariables()
	goleak.VerifyTestMain(m)
}

const (
	lb1, lb2, lb3 = "i-0000000000000000a", "i-0000000000000000b", "i-0000000000000000c"

	// No socket has these addresses: the provider's connections are pipes, so that tests can run on fake time.
	apiHost, metadataHost = "localhost:1", "localhost:2"
)

var (
	ip      = netip.MustParseAddr("203.0.113.10")
	otherIP = netip.MustParseAddr("203.0.113.9")
	private = netip.MustParseAddr("10.0.0.2")
)

// region is a fake region with a VPC endpoint, two balancers, and two free Elastic IPs.
type region struct {
	*awstest.Server
	t          *testing.T
	allocation string // of ip
	// api and metadata replace the fake's handlers for new connections, unless they are nil.
	api, metadata http.Handler
	acceptsAll    bool // the API accepts a connection from an instance without a public address, and then hangs
	log           strings.Builder
	apiBytes      atomic.Int64 // written to the API
}

func newRegion(t *testing.T) *region {
	r := &region{Server: awstest.New(), t: t}
	r.SetVPCEndpoint(true)
	r.AddInstance(awstest.Instance{ID: lb1, Private: private, Role: awstest.ReadWrite})
	r.AddInstance(awstest.Instance{ID: lb2, Private: private.Next(), Role: awstest.ReadWrite})
	r.AddAddress(otherIP, "")
	r.allocation = r.AddAddress(ip, "")
	return r
}

// inRegion runs a test on fake time, with a new region and the provider of lb1.
func inRegion(t *testing.T, test func(t *testing.T, r *region, p *Provider)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRegion(t)
		test(t, r, r.newProvider(lb1))
		time.Sleep(time.Minute) // A dial outlives its request.
	})
}

// newProvider returns the provider of an instance, with options changed by configure.
func (r *region) newProvider(id string, configure ...func(*cloudhttp.Options)) *Provider {
	r.t.Helper()
	o := cloudhttp.Options{
		APIURL: "http://" + apiHost, MetadataURL: "http://" + metadataHost, Node: "lb1", Version: "1.2.3",
		FloatingIPs: []netip.Addr{ip}, Logger: hclog.New(&hclog.LoggerOptions{Output: &r.log, Level: hclog.Trace}),
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			if address == apiHost && !r.acceptsAll && r.DropsPackets(id) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return r.dial(id, address)
		},
	}
	for _, change := range configure {
		change(&o)
	}
	p, err := New(o)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(p.Close)
	return p
}

// dial returns a pipe to the API or to the metadata service of an instance.
func (r *region) dial(id, address string) (net.Conn, error) {
	handler, written := r.API(), &r.apiBytes
	switch {
	case address == apiHost && r.api != nil:
		handler = r.api
	case address == metadataHost && r.metadata != nil:
		handler, written = r.metadata, new(atomic.Int64)
	case address == metadataHost:
		handler, written = r.Metadata(id), new(atomic.Int64)
	case address != apiHost:
		return nil, errors.New("connection refused")
	}
	client, server := net.Pipe()
	end := &pipeEnd{Conn: server, written: new(atomic.Int64)}
	go func() { _ = (&http.Server{Handler: handler}).Serve(&pipeListener{end: end}) }() // The connection outlives Serve.
	return &pipeEnd{Conn: client, written: written}, nil
}

// pipeEnd counts the bytes that are written, and has an address of its own, by which the fake tells connections apart.
type pipeEnd struct {
	net.Conn
	written *atomic.Int64
	address net.TCPAddr
}

func (e *pipeEnd) LocalAddr() net.Addr { return &e.address }

func (e *pipeEnd) Write(b []byte) (int, error) {
	e.written.Add(int64(len(b)))
	return e.Conn.Write(b)
}

// pipeListener accepts one connection.
type pipeListener struct {
	end  *pipeEnd
	once sync.Once
}

func (l *pipeListener) Accept() (conn net.Conn, err error) {
	err = net.ErrClosed
	l.once.Do(func() { conn, err = l.end, nil })
	return conn, err
}

func (l *pipeListener) Addr() net.Addr { return l.end.LocalAddr() }
func (*pipeListener) Close() error     { return nil }

func allow() error { return nil }

func allowAlways(context.Context, string) (check func() error, done func(error), err error) {
	return allow, func(error) {}, nil
}

// failOver makes one attempt to move ip from its present holder to an instance, as a leader does.
func (r *region) failOver(p *Provider, to string) (assigner.Outcome, error) {
	request := assigner.Request{IP: ip, Fence: allowAlways, Instance: to, RecordedHolder: r.Holder(ip), Epoch: 7}
	return assigner.New(p, p.Log).Ensure(r.t.Context(), request)
}

// mustFailOver wants one attempt to move ip to an instance, with one write.
func (r *region) mustFailOver(p *Provider, to string) {
	r.t.Helper()
	before := len(r.Writes())
	out, err := r.failOver(p, to)
	if err != nil || !out.Moved || r.Holder(ip) != to || len(r.Writes()) != before+1 {
		r.t.Fatalf("Ensure = %+v, %v; holder %q; writes %+v; want one move to %s", out, err, r.Holder(ip), r.Writes()[before:], to)
	}
}

func mustRead(t *testing.T, p *Provider) string {
	t.Helper()
	h, err := p.Holder(t.Context(), ip)
	if err != nil {
		t.Fatal(err)
	}
	return h.Instance
}

func wantError(t *testing.T, err error, class assigner.Class, text string) {
	t.Helper()
	if assigner.ClassOf(err) != class || !strings.Contains(err.Error(), text) {
		t.Errorf("%v (%v); want the class %q and the words %q", err, assigner.ClassOf(err), class, text)
	}
}
