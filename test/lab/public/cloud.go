package public

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/assigner/hetznertest"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	token = "dop_v1_lab"
	// firstID is added to a machine's number to give its ID in the cloud.
	firstID = 100
)

// cloud is the fake of either cloud.
type cloud struct {
	api      http.Handler
	metadata func(id int) http.Handler
	holder   func(netip.Addr) (id int)
	// assign is a command of the shell that gives floatingIP to the machine $1.
	assign string
}

// fabric is what goes wrong between the cloud's records and the router.
type fabric struct {
	mu     sync.Mutex
	deadAt string        // the machine to which the address is not delivered
	lag    time.Duration // until packets follow a move
}

func (f *fabric) set(deadAt string, lag time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deadAt, f.lag = deadAt, lag
}

func (f *fabric) get() (deadAt string, lag time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.deadAt, f.lag
}

// startCloud serves the API and the metadata, and makes the router follow the cloud's records. lb1 has the addresses.
func (s *site) startCloud() {
	if s.network == DigitalOcean {
		s.cloud = s.newDigitalOcean()
	} else {
		s.cloud = s.newHetzner()
	}
	if s.Proxy {
		s.serve(s.router, proxy, s.cloud.api)
		s.serve(s.internet, apiAddress, http.NotFoundHandler())
	} else {
		s.serve(s.internet, apiAddress, s.cloud.api)
	}
	s.serve(s.router, "169.254.169.254:80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // A machine asks from its private address.
		s.cloud.metadata(firstID+int(from.Addr().As4()[3])-1).ServeHTTP(w, r)
	}))
	s.shell(s.router, `nft 'add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; }
		add chain ip nat out { type nat hook postrouting priority 100; }'`)
	for _, ip := range s.addresses() {
		s.wg.Go(func() { s.followCloud(ip) })
	}
}

func (s *site) newDigitalOcean() cloud {
	fake := dotest.New(dotest.Options{Latency: dotest.Fixed(s.moveTime()), Limits: dotest.Limits{Hour: 1 << 30, Minute: 1 << 30}})
	s.cleanup = append(s.cleanup, fake.Close)
	fake.AddToken("lab", token, dotest.AssignScopes()...)
	for _, m := range s.machines {
		fake.AddDroplet(dotest.Droplet{ID: m.id, Name: m.name, Region: "nyc3", PublicIPv4: m.public, PrivateIPv4: m.private, AnchorIPv4: m.anchor})
	}
	var err error
	for _, ip := range s.addresses() {
		err = errors.Join(err, fake.AddReservedIP(ip, "nyc3", firstID+1))
	}
	if err != nil {
		s.fail(err)
	}
	assign := post(`{\"type\":\"assign\",\"droplet_id\":$1}`, fmt.Sprintf("v2/reserved_ips/%s/actions", floatingIP))
	return cloud{api: fake.API(), metadata: fake.Metadata, holder: fake.Holder, assign: assign}
}

func (s *site) newHetzner() cloud {
	fake := hetznertest.New()
	fake.SetLatency(s.moveTime())
	fake.AddToken("lab", token)
	for _, m := range s.machines {
		fake.AddServer(int64(m.id), m.private)
	}
	id := fake.AddFloatingIP(netip.PrefixFrom(floatingIP, 32), firstID+1)
	if s.IPv6 {
		fake.AddFloatingIP(netip.PrefixFrom(floatingIPv6, 64).Masked(), firstID+1)
	}
	return cloud{
		api:      fake.API(),
		metadata: func(id int) http.Handler { return fake.Metadata(int64(id)) },
		holder:   func(ip netip.Addr) int { return int(fake.Holder(ip)) },
		assign:   post(`{\"server\":$1}`, fmt.Sprintf("floating_ips/%d/actions/assign", id)),
	}
}

func post(body, path string) string {
	return fmt.Sprintf(`curl -fsS -m 5 -H 'Authorization: Bearer %s' -H 'Content-Type: application/json' -d "%s" http://%s/%s`,
		token, body, apiAddress, path)
}

// followCloud makes the router deliver ip to the machine that the cloud's records name, until the site is closed.
func (s *site) followCloud(ip netip.Addr) {
	delivered, wasDead := 0, false
	for clock.Sleep(s.ctx, 20*time.Millisecond) == nil {
		id := s.cloud.holder(ip)
		if id == 0 {
			continue
		}
		holder := s.machines[id-firstID-1]
		deadAt, lag := s.fabric.get()
		dead := deadAt == holder.name
		if id == delivered && dead == wasDead {
			continue
		}
		if id != delivered && clock.Sleep(s.ctx, lag) != nil {
			return
		}
		s.deliver(ip, holder, dead)
		delivered, wasDead = id, dead
	}
}

// deliver makes the router send the packets for ip to m, or nowhere if the address is dead.
func (s *site) deliver(ip netip.Addr, m *machine, dead bool) {
	switch {
	case dead:
		s.shell(s.router, "nft flush table ip nat; ip route replace blackhole %s", ip)
	case ip.Is6():
		s.shell(s.router, "ip route replace %s via %s", ip, m.publicIPv6)
	case s.network == Hetzner:
		s.shell(s.router, "ip route replace %s via %s", ip, m.public)
	default:
		s.shell(s.router, `nft 'flush table ip nat; add rule ip nat in ip daddr %[1]s dnat to %[2]s
			add rule ip nat out ip saddr %[2]s snat to %[1]s'`, ip, m.anchor)
	}
}
