//go:build machines

package systemd

import (
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
)

const nextToken = "dop_v1_fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"

// onDigitalOcean boots three machines as droplets of a fake DigitalOcean, which takes latency to move an address. buoy is not
// installed yet.
func onDigitalOcean(t *testing.T, latency time.Duration) (*scene, *dotest.Server) {
	t.Helper()
	s := newScene(t)
	return s, s.bootOnDigitalOcean(latency)
}

func (s *scene) bootOnDigitalOcean(latency time.Duration) *dotest.Server {
	s.t.Helper()
	cloud := newCloud(s.t)
	cloud.SetLatency(dotest.Fixed(latency))
	s.bootDroplets(cloud)
	return cloud
}

func (s *scene) bootDroplets(cloud *dotest.Server) {
	t := s.t
	t.Helper()
	s.certificate, s.first, s.deliver = serveAPI(t, router, s.countRequests(cloud.API())), apiToken, toDroplet(cloud)
	s.renewToken = func() {
		cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
		runOnAll(s.machines, "echo "+nextToken+" >/etc/buoy/do-token")
		cloud.RevokeToken("web")
	}
	s.boot()
	for _, m := range s.machines {
		m.runIP("address add " + anchor.String() + "/16 dev lo")
	}
}

// onHetzner boots three servers, which have to carry the address themselves.
func onHetzner(t *testing.T, latency time.Duration) *scene {
	t.Helper()
	s := newScene(t)
	s.bootOnHetzner(latency)
	return s
}

// firstServer is the ID of the first machine at Hetzner.
const firstServer = 4711

func (s *scene) bootOnHetzner(latency time.Duration) *hetznertest.Server {
	t := s.t
	t.Helper()
	newNetwork(t)
	project := hetznertest.New()
	project.SetLatency(latency)
	project.AddToken("web", token)
	for i := range 3 {
		project.AddServer(firstServer+int64(i), netip.AddrFrom4([4]byte{10, 114, 0, byte(i + 2)}))
		project.PlaceServer(firstServer+int64(i), fmt.Sprintf("lb%d", i+1), "fsn1")
	}
	project.AddFloatingIP(netip.PrefixFrom(floatingIP, 32), 0)
	serveMetadata(t, func(number int) http.Handler { return project.Metadata(firstServer + int64(number) - 1) })
	api := s.countRequests(http.StripPrefix("/v1", project.API()))
	s.certificate, s.first = serveAPI(t, router, api), apiToken
	s.deliver = func() (at, via string) {
		return floatingIP.String(), fmt.Sprintf("10.114.0.%d", project.Holder(floatingIP)-firstServer+2)
	}
	s.renewToken = func() {
		project.AddToken("next", nextToken)
		runOnAll(s.machines, "echo "+nextToken+" >/etc/buoy/hcloud-token")
		project.DeleteToken(token)
	}
	s.boot()
	return project
}

// instances are the IDs of the three machines at AWS.
var instances = []string{"i-0a1b2c3d4e5f60001", "i-0a1b2c3d4e5f60002", "i-0a1b2c3d4e5f60003"}

// onAWS boots three instances with a role, in a VPC without an endpoint for the API. An instance that loses the Elastic IP has
// no public address for the time addressDelay.
func onAWS(t *testing.T, addressDelay time.Duration) (*scene, *awstest.Server) {
	t.Helper()
	s := newScene(t)
	return s, s.bootOnAWS(addressDelay)
}

func (s *scene) bootOnAWS(addressDelay time.Duration) *awstest.Server {
	t := s.t
	t.Helper()
	newNetwork(t)
	region := awstest.New()
	region.SetAddressDelay(addressDelay)
	for i, id := range instances {
		region.AddInstance(awstest.Instance{ID: id, Private: netip.MustParseAddr(formatPrivateAddress(i)), Role: awstest.ReadWrite})
	}
	region.AddAddress(floatingIP, "")
	startGateway(t, region)
	serveMetadata(t, func(number int) http.Handler { return region.Metadata(instances[number-1]) })
	s.certificate, s.first = serveAPI(t, publicEC2, region.API()), answer{question: codeQuestion}
	s.deliver = func() (at, via string) {
		private := formatPrivateAddress(slices.Index(instances, region.Holder(floatingIP)))
		return private, private
	}
	s.renewToken = region.ExpireCredentials
	s.boot()
	return region
}

// formatPrivateAddress returns the address of the machine with this index.
func formatPrivateAddress(index int) string { return fmt.Sprintf("10.114.0.%d", index+2) }

// onLayer2 boots three machines without a cloud, which are to share a free address of their own network. buoy is not installed
// yet.
func onLayer2(t *testing.T) *scene {
	t.Helper()
	s := newScene(t)
	s.bootOnLayer2()
	return s
}

func (s *scene) bootOnLayer2() {
	s.t.Helper()
	newNetwork(s.t)
	const free = "10.114.0.100"
	s.first = answer{question: regexp.MustCompile(`^Code or free address: ?$`), text: free}
	s.deliver = func() (at, via string) { return free, "" }
	s.boot()
}
