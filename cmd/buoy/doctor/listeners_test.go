package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/digitalocean"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// arrivalDoctor examines a droplet with 203.0.113.10 whose service listens at 127.0.0.1 only.
func arrivalDoctor(t *testing.T, droplet dotest.Droplet, members ...view.Member) *doctor {
	t.Helper()
	at := testutil.FreePort(t)
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	cloud := dotest.New(dotest.Options{})
	t.Cleanup(cloud.Close)
	droplet.ID, droplet.Region = 101, "nyc3"
	cloud.AddDroplet(droplet)
	metadata, err := cloud.StartMetadata(101, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	provider, err := digitalocean.New(cloudhttp.Options{Token: "dop_v1_test", MetadataURL: metadata.URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(provider.Close)
	d := &doctor{
		Config: &config.Config{
			Node:        config.Node{Advertise: netip.AddrPortFrom(at.Addr(), 7400)},
			FloatingIPs: []netip.Addr{netip.MustParseAddr("203.0.113.10")}, Ports: []uint16{at.Port()}, RestartGrace: 10 * time.Second,
			Provider: config.Provider{Kind: "digitalocean", Cloud: &config.Cloud{}}, Checks: []config.Check{{HAProxy: &config.HAProxyCheck{}}},
		},
		status:        func() (view.Status, error) { return view.Status{Members: members}, nil },
		provider:      func() (assigner.Provider, error) { return provider, nil },
		healthResults: func() checkResults { return checkResults{found: []Finding{newOK("check haproxy", "")}} },
	}
	d.installation = d.findInstallation
	return d
}

func (d *doctor) wantArrival(t *testing.T, want ...string) {
	t.Helper()
	found := d.examineListeners(t.Context())
	for i, f := range found {
		if line := string(f.State) + " " + f.Found; i >= len(want) || !strings.Contains(line, want[i]) {
			t.Errorf("finding %d: %s", i+1, line)
		}
	}
	if len(found) != len(want) {
		t.Errorf("%d findings; want %q", len(found), want)
	}
}

// TestArrivalPorts: each port of the clients is tested, where packets arrive and where the other members connect.
func TestArrivalPorts(t *testing.T) {
	local := netip.MustParseAddr("127.0.0.1")
	d := arrivalDoctor(t, dotest.Droplet{AnchorIPv4: local})
	closed := testutil.FreePort(t).Port()
	at := fmt.Sprintf("127.0.0.1:%d, where ", closed)
	d.wantArrival(t, "ok HAProxy listens at 127.0.0.1:")
	d.Config.Ports = append(d.Config.Ports, closed)
	d.wantArrival(t, "ok HAProxy listens at 127.0.0.1:", "problem HAProxy does not listen at "+at+"packets to",
		"warning HAProxy does not listen at "+at+"the other members")
	d.Config.Ports = d.Config.Ports[:1]
	d.Config.Node.Advertise = netip.MustParseAddrPort(elsewhere + ":7400")
	d.wantArrival(t, "ok HAProxy listens at 127.0.0.1:", "warning HAProxy does not listen at "+elsewhere+":")
	d.Config.RestartGrace = 0
	d.wantArrival(t, "ok HAProxy listens at 127.0.0.1:")
	d.Config.RestartGrace, d.Config.Ports = time.Second, []uint16{closed}
	d.healthResults = func() checkResults { return checkResults{found: []Finding{newProblem("check haproxy", "", "gone")}} }
	d.wantArrival(t, "skipped HAProxy does not pass its check")
}

// TestArrivalOfTheMonitor: a monitor-uri on a frontend of its own answers, whatever happens to the site.
func TestArrivalOfTheMonitor(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{})
	d.Path, d.Config.FloatingIPs, d.Config.Provider.Cloud = "buoy.yaml", []netip.Addr{netip.MustParseAddr(elsewhere)}, nil
	bind, site := "bind "+elsewhere, testutil.FreePort(t).Port()
	for line, want := range map[string]string{
		"http-request return status 200": fmt.Sprintf("warning HAProxy serves clients at port %d, but buoy tests port ", site),
		"disabled":                       "warning HAProxy serves no clients: in ",
	} {
		pid, stop := startHAProxy(t, fmt.Sprintf("%s:%d", bind, d.Config.Ports[0]), "listen site", fmt.Sprintf("%s:%d", bind, site), line)
		d.healthResults = func() checkResults { return checkResults{found: []Finding{newOK("check haproxy", "")}, process: pid} }
		d.wantArrival(t, want)
		stop()
	}
	pid, _ := startHAProxy(t, fmt.Sprintf("%s:%d", bind, d.Config.Ports[0]), "http-request return status 200")
	d.healthResults = func() checkResults { return checkResults{found: []Finding{newOK("check haproxy", "")}, process: pid} }
	d.wantArrival(t)
}

func TestArrivalWithoutAnAnchorAddress(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{PublicIPv4: netip.MustParseAddr("127.0.0.1"), CustomImage: true})
	d.wantArrival(t, "ok packets to 203.0.113.10 arrive at the public address 127.0.0.1", "ok HAProxy listens at 127.0.0.1:")
}

// TestArrivalOfOtherBalancers: a balancer need not be HAProxy, and its checks need not name a port.
func TestArrivalOfOtherBalancers(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{AnchorIPv4: netip.MustParseAddr("127.0.0.1")})
	d.Config.Checks = []config.Check{{HTTP: &config.HTTPCheck{}}}
	d.wantArrival(t, "ok the load balancer listens at 127.0.0.1:")
	closed := testutil.FreePort(t).Port()
	at := fmt.Sprintf("127.0.0.1:%d, where ", closed)
	d.Config.Ports = []uint16{closed}
	d.wantArrival(t, "problem the load balancer does not listen at "+at+"packets to",
		"warning the load balancer does not listen at "+at+"the other members")
	if found := d.examineListeners(t.Context()); !strings.Contains(found[0].Remedy, "make it listen there too; or, if clients do not use that port") {
		t.Errorf("remedy %q", found[0].Remedy)
	}
	d.Config.Ports = nil
	d.wantArrival(t, "warning the ports on which clients connect are not known")
	d.Config.Node.Role = config.RoleWitness
	d.wantArrival(t)
}

// TestWrongPrivateAddress: HAProxy must not be bound to an address that this machine does not have. Nothing is sent there.
func TestWrongPrivateAddress(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{AnchorIPv4: netip.MustParseAddr("127.0.0.1")})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	d.Config.Node.Advertise = netip.MustParseAddrPort("192.0.2.1:7400")
	found := d.examineAdvertisedAddr(cancelled)
	if len(found) != 1 || strings.Contains(found[0].Remedy, "bind") || !strings.Contains(found[0].Remedy, "set node.advertise to") {
		t.Errorf("%+v", found)
	}
	d.Config.Node.Listen = d.Config.Node.Advertise // the daemon cannot start, and the doctor says so elsewhere
	if found := d.examineAdvertisedAddr(cancelled); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}

// TestArrivalGivesNoAdviceOnAGuess has a further port that is not, or may not be, for the clients of the floating IP.
func TestArrivalGivesNoAdviceOnAGuess(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{})
	d.Path, d.Config.FloatingIPs, d.Config.Provider.Cloud = "buoy.yaml", []netip.Addr{netip.MustParseAddr(elsewhere)}, nil
	const serve = "http-request return status 200"
	site, other := fmt.Sprintf("%s:%d", elsewhere, d.Config.Ports[0]), testutil.FreePort(t).Port()
	for _, binds := range [][2]string{
		{site, fmt.Sprintf("localhost:%d", other)},
		{site, fmt.Sprintf(":%d interface lo", other)},
		{"ip@" + site, fmt.Sprintf("127.0.0.1:%d", other)},
		{"ip@" + site, fmt.Sprintf("%s:%d", elsewhere, other)},
	} {
		t.Run(binds[0]+" and "+binds[1], func(t *testing.T) {
			pid, stop := startHAProxy(t, "bind "+binds[0], serve, "listen other", "bind "+binds[1], serve)
			defer stop()
			d.healthResults = func() checkResults { return checkResults{found: []Finding{newOK("check haproxy", "")}, process: pid} }
			d.wantArrival(t)
		})
	}
}

// TestArrivalOfAPortOfAnotherFloatingIP has a cloud in which the clients arrive at the floating IPs themselves.
func TestArrivalOfAPortOfAnotherFloatingIP(t *testing.T) {
	d := arrivalDoctor(t, dotest.Droplet{})
	d.provider = func() (assigner.Provider, error) { return struct{ assigner.Provider }{}, nil }
	d.Config.FloatingIPs = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr(elsewhere)}
	d.wantArrival(t, "ok HAProxy listens at 127.0.0.1:", "skipped HAProxy does not listen at "+elsewhere+", only at other")
}
