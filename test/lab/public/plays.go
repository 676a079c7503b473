package public

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
)

// How soon clients must be served again, besides the cloud's time, by who sees the fault.
const (
	byLink       = 2500*time.Millisecond + requestInterval
	byKernel     = 5 * time.Second
	byNeighbours = 9 * time.Second
	byAPI        = 19 * time.Second
	afterMove    = 21 * time.Second
)

var (
	clouds = []lab.Network{lab.DigitalOcean, lab.Hetzner}
	all    = []lab.Network{lab.DigitalOcean, lab.Hetzner, lab.Layer2}
	onlyDO = []lab.Network{lab.DigitalOcean}
	onlyHZ = []lab.Network{lab.Hetzner}
)

// Play is a fault or a control, and what buoy must make of it.
type Play struct {
	Key, Title string
	networks   []lab.Network
	setup      Setup
	// before is there from the start. prepare happens when the probes work, a while before the fault.
	before, prepare, fault func(*site)

	// moves is how often the address must move; spare is how many more moves are allowed.
	moves, spare int
	// within is the longest outage; 0 if that is not judged.
	within time.Duration
	// onlyByAPI says that Hetzner's neighbours cannot see the fault, so that byAPI applies there.
	onlyByAPI bool
	// ends is the status at the end; empty if any but red is right.
	ends view.Health
	// worst is the worst status that is allowed on the way; empty if any is. finding must show at some time, if it is set.
	worst   view.Health
	finding view.Code
	// watchFor replaces watchTime. countsSYNs says that the members must keep within their budget.
	watchFor   time.Duration
	countsSYNs bool
	// mayBeRed allows a control to be red.
	mayBeRed bool
	// compared says that keepalived plays it too, for the table.
	compared bool
	short    lab.Network // on which the short run plays it

	// pairSite and givenUp are for a pair: see pairRow.
	pairSite pairSite
	givenUp  bool
}

func pullHoldersCable(s *site) { s.pullCable(s.lb(1)) }
func closeHolder(s *site)      { s.firewall(s.lb(1), "drop") }
func killHAProxy(s *site)      { s.lb(1).KillHAProxy() }
func allowOnlyCDN(s *site)     { s.firewallOnAll("ip saddr != " + lab.ClientIP.String() + " drop") }
func banMembers(s *site)       { s.firewall(s.lb(1), "ip saddr "+lab.PublicNetwork+" drop") }
func nothing(*site)            {}

// Plays returns all plays, in the order of the table.
func Plays() []Play { return slices.Concat(comparedPlays(), variants(), controls(), evidencePlays()) }

// comparedPlays are the rows of the table in docs/benchmarks.md.
func comparedPlays() []Play {
	plays := []Play{
		{Key: "link", Title: "link down", networks: all, moves: 1, within: byLink, fault: func(s *site) { s.run(s.lb(1), "ip link set pub down") }},
		{Key: "cable", Title: "cable pulled, carrier stays", networks: all, moves: 1, within: byNeighbours, fault: pullHoldersCable, short: lab.Hetzner},
		{
			Key: "route", Title: "default route lost", networks: all, moves: 1, within: byKernel, short: lab.Layer2,
			fault: func(s *site) { s.run(s.lb(1), "ip route delete default") },
		},
		{Key: "address", Title: "anchor address or floating IP lost", networks: clouds, moves: 1, within: byKernel, fault: func(s *site) { s.check(s.lb(1).LoseAddress()) }},
		{Key: "firewall", Title: "its own firewall", networks: all, moves: 1, within: byNeighbours, fault: closeHolder, short: lab.DigitalOcean},
		{Key: "cloud-firewall", Title: "the cloud's firewall", networks: clouds, moves: 1, within: byNeighbours, fault: func(s *site) { s.cloudFirewall(s.lb(1)) }},
		{
			Key: "conntrack", Title: "conntrack full (imitated)", networks: clouds, moves: 1, within: byNeighbours,
			fault: func(s *site) { s.filter(s.lb(1).Host, "prerouting", "tcp flags & (syn | ack) == syn drop") },
		},
		{
			Key: "dead-after-move", Title: "HAProxy dies, the address is dead at the next balancer", networks: clouds, moves: 2, within: afterMove,
			prepare: func(s *site) { s.check(s.lb(3).StopDelivery()) }, fault: killHAProxy,
		},
		{
			Key: "next-firewall", Title: "HAProxy dies, the next balancer has a wrong firewall", networks: clouds, moves: 1, within: time.Second,
			before: func(s *site) { s.firewall(s.lb(3), "drop") }, prepare: nothing, fault: killHAProxy,
		},
		{
			Key: "loss", Title: "30 % loss", networks: clouds, fault: loseThirtyPercent,
		},
		{
			Key: "firewall-on-all", Title: "no move helps: a wrong firewall on all", networks: clouds, ends: view.HealthDegraded, short: lab.Hetzner,
			fault: func(s *site) { s.firewallOnAll("drop") },
		},
		{
			Key: "null-route", Title: "no move helps: the address is null-routed", networks: clouds, spare: 1, ends: view.HealthDegraded,
			fault: func(s *site) { s.filter(s.Router, "prerouting", "ip daddr "+lab.FloatingIP.String()+" drop") }, short: lab.DigitalOcean,
		},
	}
	for i := range plays {
		plays[i].compared = true
	}
	return plays
}

// variants are faults on other kinds of sites.
func variants() []Play {
	oneMove := func(key, title string, networks []lab.Network, setup Setup, fault func(*site)) Play {
		return Play{Key: key, Title: title, networks: networks, setup: setup, fault: fault, moves: 1, within: byNeighbours}
	}
	behindCDN := oneMove("cable-cdn", "cable pulled behind a CDN's firewall", clouds, Setup{Preferred: true}, pullHoldersCable)
	behindCDN.before, behindCDN.within = allowOnlyCDN, byAPI
	deadHere := oneMove("dead-here", "the address is dead at the holder only", clouds, Setup{Preferred: true}, func(s *site) { s.check(s.lb(1).StopDelivery()) })
	deadHere.onlyByAPI = true
	nextLacks := oneMove("next-address", "HAProxy dies, the next balancer lacks the address", clouds, Setup{}, killHAProxy)
	nextLacks.prepare, nextLacks.within = func(s *site) { s.check(s.lb(3).LoseAddress()) }, time.Second
	noRouteIPv6 := oneMove("ipv6-route", "IPv6: default route lost", clouds, Setup{IPv6: true}, func(s *site) { s.run(s.lb(1), "ip -6 route delete default") })
	// Hetzner locks a server during a move, so the IPv6 address may have to wait for the IPv4 address.
	noRouteIPv6.within = byKernel + 2*time.Second
	return []Play{
		oneMove("port", "one port rejected", clouds, Setup{}, func(s *site) { s.firewall(s.lb(1), "tcp dport 443 reject with tcp reset") }),
		oneMove("cable-witness", "cable pulled, two balancers and a private witness", clouds, Setup{Witness: true}, pullHoldersCable),
		oneMove("cable-anchor-only", "cable pulled, HAProxy only at the arrival address", clouds, Setup{AnchorOnly: true}, pullHoldersCable),
		oneMove("cable-preferred", "cable pulled on the preferred holder", clouds, Setup{Preferred: true}, pullHoldersCable),
		behindCDN, deadHere, nextLacks, noRouteIPv6,
		oneMove("ipv6-firewall", "IPv6: its own firewall", clouds, Setup{IPv6: true}, func(s *site) { s.firewall(s.lb(1), "meta nfproto ipv6 drop") }),
		oneMove("command", "provider command: cable pulled", clouds, Setup{Command: true}, pullHoldersCable),
		oneMove("container", "HAProxy in a container: its own firewall", onlyDO, Setup{Container: true}, closeHolder),
		oneMove("proxy", "the API behind a proxy: cable pulled", onlyHZ, Setup{Proxy: true}, pullHoldersCable),
		oneMove("bridge", "the bridge beside it: its own firewall", onlyDO, Setup{Bridge: true}, closeHolder),
		{
			Key: "firewall-on-all-restarts", Title: "a wrong firewall on all, then all daemons are restarted", networks: clouds, ends: view.HealthDegraded,
			prepare: func(s *site) { s.firewallOnAll("drop") }, fault: restartAll,
		},
		{
			Key: "null-route-border", Title: "the address is null-routed at the border only", networks: onlyDO, ends: view.HealthDegraded,
			fault: func(s *site) { s.filter(s.Router, "prerouting", "iif wan ip daddr "+lab.FloatingIP.String()+" drop") },
		},
		{Key: "all-cables", Title: "all cables return, the holder's 1.5 s last", networks: all, mayBeRed: true, fault: pullAllCables},
		{Key: "older-standby", Title: "its own firewall, and the next balancer runs the last release", networks: onlyDO, setup: Setup{Older: 3}, fault: closeHolder, moves: 1, within: byNeighbours},
		{Key: "older-holder", Title: "its own firewall, and the holder runs the last release", networks: onlyDO, setup: Setup{Older: 1}, fault: closeHolder, moves: 1, within: byNeighbours},
		{Key: "older-witness", Title: "its own firewall, and the witness runs the last release", networks: onlyDO, setup: Setup{Older: 3, Witness: true}, fault: closeHolder, moves: 1, within: byNeighbours},
	}
}

func restartAll(s *site) {
	for _, b := range s.Balancers {
		s.restartBuoy(b)
	}
}

func pullAllCables(s *site) {
	for _, b := range s.Balancers {
		s.pullCable(b)
	}
	s.pause(12 * time.Second)
	s.plugCable(s.lb(2))
	s.plugCable(s.lb(3))
	s.pause(1500 * time.Millisecond)
	s.plugCable(s.lb(1))
}
