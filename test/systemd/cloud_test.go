//go:build machines

package systemd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
)

// The addresses are the README's.
const (
	endless  = "/endless"   // a page of the backend
	router   = "10.114.0.1" // and DigitalOcean's API
	backend1 = "10.114.0.11"
	backend2 = "10.114.0.12"
	metadata = "169.254.169.254"
)

var (
	floatingIP = netip.MustParseAddr("203.0.113.10")
	anchor     = netip.MustParseAddr("10.17.0.5") // of each droplet, as in examples/haproxy.cfg
)

// firstDroplet is added to a machine's number to give its droplet's ID.
const firstDroplet = 100

// newNetwork makes the network of a region, with the backends of a site. The network namespace must be the test's own.
func newNetwork(t *testing.T) {
	t.Helper()
	for _, args := range [][]string{
		{"link", "set", "lo", "up"},
		{"link", "add", "vpc", "address", "02:00:00:00:00:01", "type", "bridge"}, // or it changes with the machines
		{"link", "set", "vpc", "up"},
		{"address", "add", router + "/20", "dev", "vpc"},
		{"address", "add", backend1 + "/20", "dev", "vpc"},
		{"address", "add", backend2 + "/20", "dev", "vpc"},
	} {
		runOnHost(t, "ip", args...)
	}
	app := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for r.URL.Path == endless && r.Context().Err() == nil {
			if _, err := w.Write([]byte(".")); err != nil || http.NewResponseController(w).Flush() != nil {
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	serve(t, backend1+":8080", app)
	serve(t, backend2+":8080", app)
}

// newCloud creates the private network, and a fake DigitalOcean account with three droplets and their metadata service.
func newCloud(t *testing.T) *dotest.Server {
	t.Helper()
	cloud := newCloudWithoutMetadata(t)
	serveMetadata(t, func(number int) http.Handler { return cloud.Metadata(firstDroplet + number) })
	return cloud
}

func newCloudWithoutMetadata(t *testing.T) *dotest.Server {
	t.Helper()
	newNetwork(t)
	cloud := dotest.New(dotest.Options{Latency: dotest.Fixed(100 * time.Millisecond)})
	t.Cleanup(cloud.Close)
	for i := range 3 {
		cloud.AddDroplet(dotest.Droplet{
			ID: firstDroplet + i + 1, Name: fmt.Sprintf("lb%d", i+1), Region: "nyc3", AnchorIPv4: anchor,
			PrivateIPv4: netip.AddrFrom4([4]byte{10, 114, 0, byte(i + 2)}),
		})
	}
	cloud.AddToken("web", token, dotest.AssignScopes()...)
	if err := cloud.AddReservedIP(floatingIP, "nyc3", 0); err != nil {
		t.Fatal(err)
	}
	serve(t, router+":80", cloud.API())
	return cloud
}

// toDroplet delivers to the anchor address of the droplet that has the address.
func toDroplet(cloud *dotest.Server) delivery {
	return func() (at, via string) {
		return anchor.String(), fmt.Sprintf("10.114.0.%d", cloud.Holder(floatingIP)-firstDroplet+1)
	}
}

// serveMetadata serves each machine what service returns for its number.
func serveMetadata(t *testing.T, service func(number int) http.Handler) {
	t.Helper()
	runOnHost(t, "ip", "address", "add", metadata+"/32", "dev", "lo")
	serve(t, metadata+":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // a machine asks from its own address
		service(int(from.Addr().As4()[3])-1).ServeHTTP(w, r)
	}))
}

// serve serves h at an address until stop is called, or the test ends.
func serve(t *testing.T, address string, h http.Handler) (stop func()) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.Listener.Close()
	s.Listener = l
	s.Start()
	t.Cleanup(s.Close)
	return s.Close
}
