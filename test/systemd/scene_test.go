//go:build full

package systemd

import (
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
)

const nextToken = "dop_v1_fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"

// onDigitalOcean boots three droplets in a cloud that takes this long to move an address.
func onDigitalOcean(t *testing.T, latency time.Duration) (*scene, *dotest.Server) {
	t.Helper()
	s := newScene(t)
	cloud := newCloud(t)
	cloud.SetLatency(dotest.Fixed(latency))
	s.certificate, s.first, s.deliver = serveAPI(t, cloud.API()), apiToken, toDroplet(cloud)
	s.renewToken = func() {
		cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
		each(s.machines, "echo "+nextToken+" >/etc/buoy/do-token")
		cloud.RevokeToken("web")
	}
	s.boot()
	for _, m := range s.machines {
		m.ip("address add " + anchor.String() + "/16 dev lo")
	}
	return s, cloud
}

// onHetzner boots three servers, which have to carry the address themselves.
func onHetzner(t *testing.T, latency time.Duration) *scene {
	t.Helper()
	s := newScene(t)
	newNetwork(t)
	const first = 4711
	project := hetznertest.New()
	project.SetLatency(latency)
	project.AddToken("web", token)
	for i := range 3 {
		project.AddServer(first+int64(i), netip.AddrFrom4([4]byte{10, 114, 0, byte(i + 2)}))
		project.PlaceServer(first+int64(i), fmt.Sprintf("lb%d", i+1), "fsn1")
	}
	project.AddFloatingIP(netip.PrefixFrom(floatingIP, 32), 0)
	serveMetadata(t, func(number int) http.Handler { return project.Metadata(first + int64(number) - 1) })
	s.certificate, s.first = serveAPI(t, http.StripPrefix("/v1", project.API())), apiToken
	s.deliver = func() (at, via string) {
		return floatingIP.String(), fmt.Sprintf("10.114.0.%d", project.Holder(floatingIP)-first+2)
	}
	s.renewToken = func() {
		project.AddToken("next", nextToken)
		each(s.machines, "echo "+nextToken+" >/etc/buoy/hcloud-token")
		project.DeleteToken(token)
	}
	s.boot()
	return s
}

// onLayer2 boots three machines without a cloud. They are to share a free address of their network.
func onLayer2(t *testing.T) *scene {
	t.Helper()
	s := newScene(t)
	newNetwork(t)
	const free = "10.114.0.100"
	s.first = answer{question: regexp.MustCompile(`^Code or free address: ?$`), text: free}
	s.deliver = func() (at, via string) { return free, "" }
	s.boot()
	return s
}
