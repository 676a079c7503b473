package sandbox

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cluster/peernet"
)

// Address is the floating IP: a documentation address (RFC 5737), which exists only in the fake cloud.
var Address = netip.MustParseAddr("203.0.113.10")

// region is where all droplets and the address are.
const region = "nyc3"

// VerifyInterval is how often a daemon in a test verifies that it still holds the address: the shortest interval
// that the configuration allows.
const VerifyInterval = 5 * time.Second

// Options describe a Cluster.
type Options struct {
	// Binary is the buoy program that the nodes run.
	Binary string
	// Priorities has one entry for each node, lb1, lb2 and so on: 1 to 9 of them.
	Priorities []int
	// AssignLatency is how long the cloud takes to move the address.
	AssignLatency time.Duration
	// Log holds the daemons' log settings, such as "level: debug". If it is empty, the defaults apply.
	Log string
	// IsDemo names the cluster view.DemoCluster, and leaves verify_interval at its default.
	IsDemo bool
}

// Cluster is the sandbox: one account in the fake cloud, the proxy that stands in for the floating IP, and the nodes. The
// methods of Cluster and Node are not safe for concurrent use. The methods of Cloud and Client are.
type Cluster struct {
	// Dir holds everything on disk; Close removes it.
	Dir string
	// Cloud is the fake cloud. It decides which node holds the address.
	Cloud *dotest.Server
	// URL is the service as its users see it: HTTP through the floating IP.
	URL string

	opts        Options
	haproxyPath string
	net         *subnet
	api         *dotest.Endpoint
	secret      string
	nodes       []*Node

	cleanup []func() // Close runs them in reverse order
}

// New returns a cluster in which only the fake cloud, the servers and the proxy for the floating IP are running. The
// error is ErrNoHAProxy if HAProxy is not installed.
func New(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{opts: o, haproxyPath: FindHAProxy()}
	if c.haproxyPath == "" {
		return nil, ErrNoHAProxy
	}
	if err := c.setUp(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("sandbox: %w", err)
	}
	return c, nil
}

// setUp creates the folder, the network, the fake cloud, the proxy and the nodes. After an error, Close removes what
// exists so far.
func (c *Cluster) setUp(ctx context.Context) (err error) {
	// The path has to be short, because the path of a unix socket has 107 bytes at most.
	c.Dir, err = os.MkdirTemp("", "buoy-")
	if err != nil {
		return err
	}
	c.onClose(func() { _ = os.RemoveAll(c.Dir) })
	c.net, err = newSubnet(ctx)
	if err != nil {
		return err
	}
	c.onClose(c.net.close)
	if err := c.startCloud(); err != nil {
		return err
	}
	service, err := c.serveHTTP(ctx, c.net.formatAddress(floatingIPHost, c.net.webPort), c.newHolderProxy())
	if err != nil {
		return err
	}
	c.URL = "http://" + service + "/"
	c.secret, err = peernet.GenerateSecret()
	if err != nil {
		return err
	}
	for _, priority := range c.opts.Priorities {
		if _, err := c.AddNode(priority); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) onClose(f func()) { c.cleanup = append(c.cleanup, f) }

// Close ends every process and connection of the cluster and removes its files. It may be called again.
func (c *Cluster) Close() {
	for _, f := range slices.Backward(c.cleanup) {
		f()
	}
	c.cleanup = nil
}

// serveHTTP starts an HTTP server that runs until Close, and returns its host:port.
func (c *Cluster) serveHTTP(ctx context.Context, address string, handler http.Handler) (string, error) {
	l, err := listenTCP(ctx, address)
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Second}
	go func() { _ = server.Serve(l) }()
	c.onClose(func() { _ = server.Close() })
	return l.Addr().String(), nil
}

// newHolderProxy returns the proxy that stands in for the floating IP. It forwards each request to the HAProxy of the
// node that holds the address according to the cloud.
func (c *Cluster) newHolderProxy() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			node := max(0, c.Cloud.Holder(Address)-firstDroplet) // If no node is the holder, nothing listens at the target.
			r.SetURL(&url.URL{Scheme: "http", Host: c.net.formatAddress(anchorHost+node, c.net.webPort)})
		},
		Transport: &http.Transport{DisableKeepAlives: true},
		ErrorLog:  log.New(io.Discard, "", 0),
	}
}

func (c *Cluster) startCloud() (err error) {
	c.Cloud = dotest.New(dotest.Options{Latency: dotest.Fixed(c.opts.AssignLatency)})
	c.onClose(c.Cloud.Close)
	c.Cloud.AddDroplet(dotest.Droplet{
		ID: otherDroplet, Name: "stranger", Region: region, PrivateIPv4: netip.MustParseAddr(c.net.formatIP(strangerHost)),
	})
	if err := c.Cloud.AddReservedIP(Address, region, 0); err != nil {
		return err
	}
	c.api, err = c.Cloud.Start(c.net.formatAddress(cloudHost, 0))
	return err
}

// MoveAddressAway moves the address at once to a machine that is no member and serves nothing, as a wrong script could.
func (c *Cluster) MoveAddressAway() error { return c.Cloud.Steal(Address, otherDroplet) }

// Nodes returns all nodes, lb1 first.
func (c *Cluster) Nodes() []*Node { return c.nodes }

// Node returns the node with that name. It panics if there is none.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.nodes {
		if n.Name == name {
			return n
		}
	}
	panic("sandbox: no node " + name)
}

// Start starts the HAProxy and the daemon of every node.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := n.StartHAProxy(ctx); err != nil {
			return err
		}
		if err := n.StartDaemon(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Form makes one cluster of all running nodes as an operator would: init on the first, join on each of the others.
func (c *Cluster) Form(ctx context.Context) error {
	first := c.nodes[0]
	if _, err := first.Buoy(ctx, "init"); err != nil {
		return err
	}
	for _, n := range c.nodes[1:] {
		if _, err := n.Buoy(ctx, "join", first.Address); err != nil {
			return err
		}
	}
	return nil
}

// Holder returns the name of the node that holds the address according to the cloud, or "" if no node holds it.
func (c *Cluster) Holder() string {
	droplet := c.Cloud.Holder(Address)
	for _, n := range c.nodes {
		if n.Droplet == droplet {
			return n.Name
		}
	}
	return ""
}
