package outside

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/network"
)

// This file contains the HTTP requests that buoy sends only to the HAProxy on its own machine. They serve a health check that
// tests whether the sites answer. In a two-node cluster, they also select the host name that the standby requests from both
// itself and the holder in order to compare the two.

const (
	// maxSitesToChoose is how many host names from HAProxy's configuration are tried in search of a name that a backend server
	// answers. The standby of a two-node cluster requests that name from itself and from the holder, to compare the two.
	maxSitesToChoose = 8
	// maxSitesToAsk is how many host names from HAProxy's configuration a health check requests from the local HAProxy, to test
	// whether the sites answer.
	maxSitesToAsk = 3
)

// localAnswer is the local balancer's response to an HTTP request for one host name at one port.
type localAnswer struct {
	// site is the host name that was requested, or "" for a request to the bare floating IP.
	site string
	// status is the HTTP status code if it was below 500. It is 0 in all other cases, including a TLS alert.
	status int
	grade  placement.Grade
}

// listSites returns the host names that buoy may use in the HTTP requests with which it tests a balancer. If the operator has
// configured a name, that name is the only result. Otherwise the result is "", which stands for the bare floating IP, followed by
// at most limit names from the balancer's configuration.
func (c *Comparer) listSites(limit int) []string {
	names, isNamed := c.options.Sites()
	if isNamed {
		return names[:1]
	}
	return append([]string{""}, names[:min(len(names), limit)]...)
}

// chooseLocalEndpoint returns where to send the local balancer a request for this port. It prefers the address at which
// clients of the floating IP ip would arrive, because HAProxy may bind only there, and then that of another floating IP
// that has the port. A machine that lacks these addresses uses a bind on loopback, or the member's private address.
func (c *Comparer) chooseLocalEndpoint(ip netip.Addr, port uint16) netip.AddrPort {
	private := netip.AddrPortFrom(c.options.Private, port)
	if c.options.Locate == nil {
		return private
	}
	localAddrs := c.location.Load().LocalAddrs
	preferred := cmp.Or(localAddrs[ip], ip)
	candidates := append([]netip.Addr{preferred}, slices.SortedFunc(maps.Values(localAddrs), netip.Addr.Compare)...)
	for i, listener := range findListeners(candidates, port) {
		if listener.IsValid() && c.isLocal(candidates[i]) {
			return netip.AddrPortFrom(candidates[i], port)
		}
	}
	if c.isLocal(preferred) {
		return netip.AddrPortFrom(preferred, port) // The port is closed or redirected.
	}
	if _, servesPrivate := c.options.Protocol(private); servesPrivate {
		return private
	}
	for _, listener := range findListeners(c.options.Loopback, port) {
		if listener.IsLoopback() {
			return netip.AddrPortFrom(listener, port)
		}
	}
	return private
}

// findListeners is [network.Sockets.FindListeners] for one port. It returns nothing if the kernel cannot be queried.
func findListeners(ips []netip.Addr, port uint16) []netip.Addr {
	sockets, err := network.OpenSockets()
	if err != nil {
		return nil
	}
	defer sockets.Close()
	listeners, _ := sockets.FindListeners(ips, []uint16{port})
	return listeners[port]
}

// askLocalBalancer sends the local balancer a request for each host name in sites, at each of the ports that speaks HTTP, all in
// parallel. It returns the outcomes in no particular order.
func (c *Comparer) askLocalBalancer(ctx context.Context, ip netip.Addr, ports []uint16, sites []string) (answers []localAnswer) {
	ctx, cancel := context.WithTimeout(ctx, c.timeouts.local)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, port := range ports {
		wg.Go(func() {
			endpoint := c.chooseLocalEndpoint(ip, port)
			protocol := c.findProtocol(ctx, endpoint, sites[len(sites)-1])
			if !protocol.HTTP {
				return
			}
			for _, site := range sites {
				wg.Go(func() {
					got := request{protocol, site, ip}.send(ctx, endpoint, func() {})
					mu.Lock()
					defer mu.Unlock()
					answers = append(answers, localAnswer{site, got.status, got.grade})
				})
			}
		})
	}
	wg.Wait()
	return answers
}

// CountUnanswered sends HTTP requests to the local balancer as clients of the floating IP would, for a few host names at each
// port that speaks HTTP. It returns how many requests got no response, or a status of 500 or more.
func (c *Comparer) CountUnanswered(ctx context.Context, ip netip.Addr, ports []uint16) (count int) {
	if c.options.Locate != nil && len(c.location.Load().LocalAddrs) == 0 {
		c.updateLocation(ctx)
	}
	for _, answer := range c.askLocalBalancer(ctx, ip, ports, c.listSites(maxSitesToAsk)) {
		count += boolToInt(answer.grade < placement.GradeAnswer)
	}
	return count
}

// ChooseSite selects the host name that the standby of a two-node cluster requests from itself and from the holder, to compare
// the two. It keeps the current name if that gets a 2xx response from the local balancer, and otherwise picks the name with the
// best responses. The name matters because HAProxy may deny or redirect requests for some names by itself, and would then look
// healthy without any working server.
func (c *Comparer) ChooseSite(ctx context.Context, ip netip.Addr, ports []uint16) {
	sites := c.listSites(maxSitesToChoose)
	if len(sites) == 1 {
		return
	}
	current := c.currentSite()
	isSuccess := func(answer localAnswer) bool { return answer.status/100 == 2 }
	if slices.ContainsFunc(c.askLocalBalancer(ctx, ip, ports, []string{current}), isSuccess) {
		c.chosenSite.Store(&current)
		return
	}
	scores := map[string]int{}
	for _, answer := range c.askLocalBalancer(ctx, ip, ports, sites) {
		scores[answer.site] += answer.score()
	}
	best := slices.MaxFunc(sites, func(a, b string) int { return scores[a] - scores[b] })
	c.chosenSite.Store(&best)
}

// score rates how likely it is that the response came from a backend server rather than from HAProxy itself: 3 for a 2xx status,
// 2 for a redirect, 1 for any other answer, and 0 for no answer or a 5xx status.
func (a localAnswer) score() int {
	switch {
	case a.grade < placement.GradeAnswer:
		return 0
	case a.status/100 == 2:
		return 3
	case a.status/100 == 3:
		return 2
	}
	return 1
}

// currentSite returns the host name that the standby of a two-node cluster requests from itself and from the holder: the name
// that ChooseSite selected if it is still configured, otherwise the first known name, or "" if there are no names.
func (c *Comparer) currentSite() string {
	sites := c.listSites(maxSitesToChoose)
	if chosen := c.chosenSite.Load(); chosen != nil && slices.Contains(sites, *chosen) {
		return *chosen
	}
	return sites[min(1, len(sites)-1)]
}
