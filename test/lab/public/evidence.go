package public

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
)

// The plays in this file are about evidence that misleads: a sign of a fault while all clients are served, or an outage without
// the usual sign. Unless a play says otherwise, it is at DigitalOcean, and the fault is on the holder only.

const (
	// byBackends is how soon clients must be served again if the holder's table of backends shows the fault.
	byBackends = 15 * time.Second
	// onQuietSite is how soon a fault must be found without clients whose absence could raise a suspicion.
	onQuietSite = 90 * time.Second
	// untilTrial is how long a play waits for the trial that follows a red status.
	untilTrial = time.Minute
)

// evidencePlays returns these plays.
func evidencePlays() []Play {
	plays := slices.Concat(probePlays(), routePlays(), backendPlays(), visitorPlays(), stallPlays(), blindPairPlays())
	for i, p := range plays {
		if p.networks == nil {
			plays[i].networks = onlyDO
		}
	}
	return plays
}

// staysGreen returns a play in which nothing may happen.
func staysGreen(key, title string, setup Setup, fault func(*site)) Play {
	return Play{Key: key, Title: title, setup: setup, fault: fault, worst: view.HealthOK, ends: view.HealthOK}
}

// warns returns a play in which nothing may move or turn red, and that ends with this warning.
func warns(key, title string, setup Setup, code view.Code, fault func(*site)) Play {
	return Play{Key: key, Title: title, setup: setup, fault: fault, worst: view.HealthWarning, ends: view.HealthWarning, finding: code}
}

// movesOnce returns a play in which clients must be served again in time.
func movesOnce(key, title string, setup Setup, within time.Duration, fault func(*site)) Play {
	return Play{Key: key, Title: title, setup: setup, fault: fault, moves: 1, within: within}
}

// turnsRed returns a play that ends red, without a move.
func turnsRed(key, title string, setup Setup, fault func(*site)) Play {
	return Play{Key: key, Title: title, setup: setup, fault: fault, ends: view.HealthDegraded, finding: view.NoServer}
}

func (p Play) lasting(d time.Duration) Play    { p.watchFor = d; return p }
func (p Play) on(networks ...lab.Network) Play { p.networks = networks; return p }
func (p Play) inShortRun() Play                { p.short = lab.DigitalOcean; return p }
func (p Play) after(before func(*site)) Play {
	p.before = before
	return p
}

// probePlays are about the members' probes.
func probePlays() []Play {
	rare, onlyOpen := Setup{VisitorGap: 20 * time.Second}, Setup{OpenConnections: true}
	closeAt := func(port string) func(*site) {
		return func(s *site) { s.firewall(s.lb(1), "tcp dport "+port+" drop") }
	}
	early := warns("cdn-early", "15 s after the start, only a CDN is allowed, which has just opened its connections", onlyOpen, view.PubliclyUnreachable, allowOnlyCDN)
	restarted := Play{
		Key: "firewall-on-all-holder-restarts", Title: "a wrong firewall on all, then the holder's daemon is restarted", ends: view.HealthDegraded,
		prepare: func(s *site) { s.firewallOnAll("drop") }, fault: func(s *site) { s.restartBuoy(s.lb(1)) }, finding: view.ClientsCutOff,
	}
	banThenClose := movesOnce("ban-then-firewall", "a ban of the members for 15 s, and 25 s later its own firewall", Setup{}, byNeighbours, closeHolder)
	banThenClose.prepare = func(s *site) {
		banMembers(s)
		s.pause(15 * time.Second)
		s.check(s.lb(1).OpenFirewall())
		s.pause(25*time.Second - preparedFor)
	}
	afterRest := func(s *site) { s.pause(30 * time.Second); allowOnlyCDN(s) }
	budget := func(p Play) Play { p.countsSYNs = true; return p }
	return []Play{
		budget(staysGreen("rate-limit", "all firewalls ban a source above 64 SYNs a minute", rare, nothing)).after(banAbove64).lasting(330 * time.Second),
		budget(staysGreen("budget-ipv6", "the probes at rest, with IPv6", Setup{IPv6: true}, nothing)).lasting(70 * time.Second),
		budget(staysGreen("budget-restarts", "the probes while the daemons are restarted", Setup{}, func(s *site) { s.pause(30 * time.Second); restartAll(s) }).mayWarn()).lasting(90 * time.Second),
		budget(staysGreen("budget-pair", "the probes and comparisons of a pair at rest", Setup{Pair: true}, nothing)).lasting(70 * time.Second),
		budget(staysGreen("budget-bursts", "a lone visitor comes and goes", Setup{NoClients: true}, visitInBursts)).lasting(70 * time.Second),
		warns("cdn-open", "only a CDN is allowed, which uses its open connections", onlyOpen, view.PubliclyUnreachable, afterRest).lasting(2 * time.Minute),
		warns("cdn-open-container", "the same, HAProxy in a container", Setup{OpenConnections: true, Container: true}, view.PubliclyUnreachable, afterRest).lasting(80 * time.Second),
		early.lasting(40 * time.Second).inShortRun(), restarted, banThenClose,
		movesOnce("cable-open", "cable pulled under a CDN's open connections", onlyOpen, byNeighbours, pullHoldersCable),
		movesOnce("port-dropped", "one port is closed", Setup{}, byNeighbours, closeAt("443")).on(all...),
		movesOnce("firewall-quiet", "its own firewall, a visitor every 20 s", rare, onQuietSite+rare.VisitorGap, closeHolder).on(all...).lasting(onQuietSite + rare.VisitorGap),
		{Key: "firewall-idle", Title: "its own firewall, without clients", setup: Setup{NoClients: true}, fault: closeHolder, moves: 1, mayBeRed: true, watchFor: 40 * time.Second},
		staysGreen("ban-rare", "a ban of the members, a visitor every 20 s", rare, func(s *site) { s.pause(10 * time.Second); banMembers(s) }).mayWarn().warnsSometime().lasting(2 * time.Minute),
		warns("loss-warning", "30 % loss", Setup{}, view.ConnectionsLost, loseThirtyPercent).lasting(90 * time.Second).warnsSometime(),
	}
}

// mayWarn allows warnings on the way.
func (p Play) mayWarn() Play { p.worst = view.HealthWarning; return p }

// warnsSometime lets the warning end again.
func (p Play) warnsSometime() Play { p.ends = ""; return p }

// routePlays are about a new default route.
func routePlays() []Play {
	restartPreferred := func(s *site) { misroute(s); s.pause(10 * time.Second); s.restartBuoy(s.lb(1)) }
	withRule := func(s *site) {
		s.run(s.lb(1), "ip route add default via %s dev pub onlink table 7; ip rule add from %s table 7", lab.Gateway, s.lb(1).Arrival())
		s.run(s.lb(1), "ip route add %s via %s dev pub onlink", lab.APIAddress, lab.Gateway)
		misroute(s)
	}
	return []Play{
		movesOnce("wrong-route", "answers leave by the private interface", Setup{}, 6*time.Second, misroute).on(all...).inShortRun(),
		movesOnce("wrong-route-ipv6", "IPv6: answers leave by the private interface", Setup{IPv6: true}, byNeighbours, misrouteIPv6),
		movesOnce("wrong-route-restart", "the same on the preferred holder, which is then restarted", Setup{Preferred: true}, 6*time.Second, restartPreferred).lasting(100 * time.Second),
		{Key: "wrong-route-quiet", Title: "the same without clients", networks: all, setup: Setup{NoClients: true}, fault: misroute, moves: 1, mayBeRed: true, watchFor: 38 * time.Second},
		staysGreen("route-with-rule", "a new default route, and a rule for the answers", Setup{}, withRule).on(all...).lasting(40 * time.Second),
		staysGreen("route-works", "a new default route that works", Setup{}, rerouteWell).on(lab.Hetzner, lab.Layer2).lasting(40 * time.Second),
	}
}

// backendPlays are about what clients get from HAProxy.
func backendPlays() []Play {
	withAgent := Setup{Agent: true, Rules: "http-request deny deny_status 500 if { var(txn.agent.error) -m found }", Preferred: true}
	killAgent := func(s *site) { s.agents[s.lb(1)].close() }
	tcpSite := "listen other\n  mode tcp\n  bind :3306\n  server db " + lab.Backend
	two := Setup{Servers: "server app1 %[1]s check inter 1s\n  server app2 %[1]s check inter 1s weight 0"}
	named := "use-server named if { path / }\n  server named %[1]s check inter 1s weight 0"
	only503 := func(s *site) { s.servers[s.lb(1).Private].status.Store(503) }
	small := Setup{Rules: "maxconn 60", Preferred: true}
	trial := func(p Play) Play {
		p.Key, p.Title, p.moves, p.ends, p.finding = p.Key+"-trial", p.Title+", until a trial", 1, "", ""
		p.within, p.watchFor = untilTrial, 2*untilTrial
		return p
	}
	sends503 := turnsRed("only-503", "the server passes its check, and sends only 503", Setup{Preferred: true}, only503)
	full := warns("maxconn", "dead connections fill maxconn", small, view.FailedCheck, fillMaxconn).lasting(untilTrial)
	all503 := func(s *site) { s.onAll(func(b *lab.Balancer) { s.servers[b.Private].status.Store(503) }) }
	return []Play{
		movesOnce("spoe", "the SPOE agent dies, and requests are denied", withAgent, byBackends, killAgent).inShortRun(),
		turnsRed("spoe-on-all", "the same on all balancers", withAgent, func(s *site) { s.onAll(func(b *lab.Balancer) { s.agents[b].close() }) }),
		staysGreen("spoe-optional", "the SPOE agent dies, and requests go on, beside a frontend in TCP mode", Setup{Agent: true, Sections: tcpSite}, killAgent),
		movesOnce("weight-0", "the only server gets the weight 0", Setup{Preferred: true}, byBackends, func(s *site) { s.tellHAProxy(s.lb(1), "set weight app/app1 0") }).inShortRun(),
		staysGreen("use-server", "use-server with a server of weight 0", Setup{Servers: named}, nothing).inShortRun(),
		staysGreen("use-server-default", "the same, and an unused default server dies", Setup{Servers: named + "\n  server app1 %[1]s check inter 1s"}, func(s *site) {
			s.onAll(func(b *lab.Balancer) { s.tellHAProxy(b, "set server app/app1 check-port 9") })
		}),
		movesOnce("use-server-lost", "the same, and the named server is lost", Setup{Servers: named}, byBackends, func(s *site) { s.check(s.lb(1).LoseServers()) }),
		staysGreen("release-weights", "a release by weights, one balancer after the other", two, release("set weight app/app1 0", "set weight app/app2 1")),
		staysGreen("release-maint", "a release by MAINT, one balancer after the other", two, release("set server app/app1 state maint", "set weight app/app2 1")),
		sends503.inShortRun(), trial(sends503), full.inShortRun(),
		turnsRed("only-503-on-all", "all servers send only 503", Setup{}, all503).lasting(untilTrial),
		turnsRed("only-503-restart", "all servers send only 503, and the holder's daemon is restarted", Setup{}, func(s *site) {
			all503(s)
			s.pause(14 * time.Second)
			s.restartBuoy(s.lb(1))
		}),
		{
			Key: "maintenance", Title: "maintenance by http-request return status 503", fault: func(s *site) { s.tellHAProxy(s.lb(1), "add acl #0 /") },
			setup: Setup{Rules: "http-request return status 503 if { path -u 0 /none }"}, worst: view.HealthWarning,
		},
		warns("line-break", "a failed check quotes a line break, and a backup server answers", Setup{Servers: expectsPong}, view.Backends, func(s *site) {
			s.onAll(func(b *lab.Balancer) { s.servers[b.Private].isMute.Store(true) })
		}).inShortRun(),
		staysGreen("stats-file", "a reload brings old counters back", Setup{StatsFile: true, NoClients: true}, reloadWithOldCounters).mayWarn(),
	}
}

// expectsPong has a check whose description, after a failure, has a line break.
const expectsPong = `option tcp-check
  tcp-check send "GET /ping HTTP/1.0\r\n\r\n"
  tcp-check expect string +PONG\r\n
  server app1 %[1]s check inter 1s
  server sorry %[1]s backup`

// visitorPlays are about what a lone visitor can cause.
func visitorPlays() []Play {
	lone := func(key, title, rules string) Play {
		return staysGreen("lone-"+key, "a lone visitor gets answers, and then "+title, Setup{NoClients: true, Rules: rules}, func(s *site) {
			s.visit("/", 7*time.Second)
			s.visit("/"+key, 25*time.Second)
		})
	}
	noServer := lone("error", "only 500, and / reaches no server", "http-request redirect location /x if { path / } { src 10.0.0.0/8 }")
	noServer.Key, noServer.worst, noServer.ends = "lone-error-redirect", view.HealthWarning, view.HealthWarning
	noServer.fault = func(s *site) { s.visit("/", 7*time.Second); s.wg.Go(func() { s.visit("/error", time.Hour) }) }
	byName := lone("error", "only 500, on a site that needs its name", "http-request deny deny_status 503 unless { hdr(host) -i "+lab.SiteName+" }")
	byName.Key = "lone-error-by-name"
	// As with a map of host names, buoy's own requests find no backend.
	const byMap = "use_backend app if { path -u 0 / } !{ hdr(user-agent) buoy-pair }"
	scanner := warns("scanner", "a lone visitor gets answers, and then a scanner finds no backend", Setup{NoClients: true, Route: byMap}, view.FailedCheck, func(s *site) {
		s.visit("/", 7*time.Second)
		s.visit("/unknown", 25*time.Second)
	})
	emptyMap := turnsRed("empty-map", "the same site is busy, and its map is emptied", Setup{Route: byMap}, func(s *site) {
		s.pause(8 * time.Second)
		s.tellHAProxy(s.lb(1), "clear acl #0")
	})
	unnamed := lone("other", "asks for what use-server sends nowhere", "")
	unnamed.setup.Servers, unnamed.worst, unnamed.ends = "use-server named if { path / }\n  server named %[1]s check inter 1s weight 0", "", view.HealthDegraded
	return []Play{
		lone("error", "only 500 at one URL", "").inShortRun(), byName, unnamed, noServer.lasting(untilTrial), scanner, emptyMap,
		lone("429", "is denied with 429", "http-request deny deny_status 429 if { path /429 }"),
		lone("503", "is denied with 503", "http-request deny deny_status 503 if { path /503 }"),
		warns("websockets", "20 WebSockets stay, and 14 s later 8 plain requests get 502", Setup{NoClients: true}, view.Backends, keepWebSockets).lasting(40 * time.Second).inShortRun(),
	}
}

// stallPlays are about a HAProxy that answers late.
func stallPlays() []Play {
	pauses := func(s *site) {
		for range 8 {
			s.lb(1).SignalHAProxy(syscall.SIGSTOP)
			s.pause(450 * time.Millisecond)
			s.lb(1).SignalHAProxy(syscall.SIGCONT)
			s.pause(2 * time.Second)
		}
	}
	hang := func(s *site) { s.lb(1).SignalHAProxy(syscall.SIGSTOP) }
	blocks := func(s *site) {
		for range 11 {
			s.request("/block")
			s.pause(4 * time.Second)
		}
	}
	dropAll := func(s *site) {
		for range 3 {
			s.filter(s.lb(1).Host, "input", "tcp dport { 80, 443 } tcp flags & (syn | ack) == syn drop")
			s.pause(time.Second)
			s.unfilter(s.lb(1).Host)
			s.pause(5 * time.Second)
		}
	}
	overload := func(key, title string, container bool) Play {
		return Play{Key: key, Title: title, setup: Setup{Lua: true, Container: container}, fault: overloadAll, spare: 1, worst: view.HealthWarning, watchFor: 45 * time.Second}
	}
	return []Play{
		staysGreen("lua", "Lua blocks for 0.35 s, every 4 s", Setup{Lua: true}, blocks).inShortRun(),
		staysGreen("lua-bridge", "the same beside the bridge", Setup{Lua: true, Bridge: true}, blocks).mayWarn(),
		staysGreen("pauses", "HAProxy pauses for 0.45 s", Setup{}, pauses),
		staysGreen("syn-dropped", "new connections are dropped for 1 s, also on lo", Setup{}, dropAll).mayWarn().inShortRun(),
		staysGreen("syn-dropped-bridge", "the same beside the bridge", Setup{Bridge: true}, dropAll).mayWarn(),
		overload("quota", "clients need 150 % of every HAProxy's CPU quota", false),
		overload("quota-container", "the same in containers", true),
		movesOnce("hang", "HAProxy hangs", Setup{}, 1500*time.Millisecond, hang),
		movesOnce("hang-beside-another", "HAProxy hangs while another one spins, beside the bridge", Setup{Bridge: true, Lua: true}, 0, func(s *site) {
			s.startSpinningHAProxy(s.lb(1))
			hang(s)
		}).bridged(),
	}
}

// bridged wants the clients served before the cloud could have moved the address.
func (p Play) bridged() Play { p.within, p.moves, p.spare = 700*time.Millisecond, 0, 1; return p }

// blindPairPlays are about a pair whose comparison needs care.
func blindPairPlays() []Play {
	byName := Setup{Pair: true, OnlyByName: true}
	rejects := Setup{Pair: true, Rules: fmt.Sprintf("tcp-request connection reject unless { src %s 10.0.0.0/8 127.0.0.0/8 }", lab.ClientIP.String())}
	cutFor := func(d time.Duration) func(*site) {
		return func(s *site) {
			cutMembers(s)
			s.pause(d)
			s.onAll(func(b *lab.Balancer) { s.unfilter(b.Host) })
		}
	}
	byPattern := Setup{Pair: true, Rules: "http-request deny deny_status 503 unless { hdr_reg(host) ^w }"}
	return []Play{
		movesOnce("pair-by-name", "a pair that routes by name: the holder is unplugged", byName, pairLimit, func(s *site) { s.unplug(s.lb(1)) }).inShortRun(),
		warns("pair-by-name-cut", "the same pair is cut", byName, view.Unanswered, cutMembers),
		warns("pair-rejects", "a pair whose HAProxy admits only a CDN is cut for 4 s", rejects, view.PairBlind, cutFor(4*time.Second)).inShortRun(),
		warns("pair-no-name", "a pair that cannot find the name of its site", byPattern, view.PairBlind, nothing).lasting(50 * time.Second),
		warns("pair-firewall", "a pair behind a CDN's firewall", Setup{Pair: true}, view.PairBlind, nothing).after(allowOnlyCDN).lasting(50 * time.Second),
		warns("pair-rate-limit", "a pair is cut behind firewalls that ban above 64 SYNs a minute", Setup{Pair: true}, view.Unanswered, cutMembers).after(banAbove64).lasting(100 * time.Second),
	}
}
