package public

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/test/lab"
)

const (
	pairMoveTime        = 300 * time.Millisecond
	pairRequestInterval = 50 * time.Millisecond
	// secondFaultAfter is long enough for either system to have dealt with the first of two faults.
	secondFaultAfter = 6 * time.Second
	// pidofInterval is how often keepalived looks for HAProxy. A fault comes at a random point of that interval.
	pidofInterval = 2 * time.Second
)

// pairSite is a kind of site on which a pair plays each row.
type pairSite struct {
	title     string
	network   lab.Network
	redirects bool
	blind     bool // a firewall stops the probes
}

// The first site is the one on which keepalived plays too.
var (
	plainSite    = pairSite{title: "buoy", network: lab.DigitalOcean}
	loopbackSite = pairSite{title: "address on `lo`", network: lab.Hetzner}
	redirectSite = pairSite{title: "port 80 redirects", network: lab.DigitalOcean, redirects: true}
	blindSite    = pairSite{title: "firewall stops probes", network: lab.DigitalOcean, blind: true}
	pairSites    = []pairSite{plainSite, loopbackSite, redirectSite, blindSite}
)

// pairRow is a fault of two machines, and what a pair must make of it.
type pairRow struct {
	key, title string
	fault      func(*site)
	moves      int
	// givenUp says that clients need not be served at the end, because the member with the vote is down.
	givenUp bool
	// blindMoves and blindGivenUp apply behind a firewall that stops the probes. A standby that serves then takes the address
	// in a cut, and so becomes a holder that has the vote.
	blindMoves   int
	blindGivenUp bool
	short        pairSite // on which the short run plays it
}

var pairRows = []pairRow{
	{key: "shut-down", title: "holder shut down", fault: func(s *site) { s.shutDown(s.lb(1)) }, moves: 1, blindMoves: 1},
	{key: "lost", title: "holder lost", fault: loseHolder, moves: 1, blindMoves: 1, short: blindSite},
	{key: "cut", title: "cut", fault: cutMembers, blindMoves: 1, short: plainSite},
	{key: "cut-then-lost", title: "cut, then the holder is lost", fault: cutThenLoseHolder, moves: 1, blindMoves: 1, blindGivenUp: true},
	{key: "unplugged", title: "holder unplugged", fault: func(s *site) { s.unplug(s.lb(1)) }, moves: 1, blindMoves: 1, short: redirectSite},
	{key: "standby-unplugged", title: "standby unplugged", fault: func(s *site) { s.unplug(s.lb(2)) }, short: loopbackSite},
	{
		key: "both-lost", title: "holder lost, then the other; the first returns", fault: loseBothThenBootFirst,
		moves: 1, givenUp: true, blindMoves: 1, blindGivenUp: true,
	},
}

// newTrial returns the trial of buoy for r on a site.
func (r pairRow) newTrial(on pairSite) Trial {
	p := Play{
		Key: r.key, Title: "a pair: " + r.title, setup: Setup{Pair: true, Redirects: on.redirects}, fault: r.fault,
		moves: r.moves, givenUp: r.givenUp, pairSite: on,
	}
	if on.blind {
		p.before, p.moves, p.givenUp = allowOnlyCDN, r.blindMoves, r.blindGivenUp
	}
	if on != plainSite {
		p.Title += "; " + on.title
	}
	return Trial{Play: p, Network: on.network}
}

// PairTrials returns the named rows of the table for two machines or, without names, all. Both systems play each row so many
// times, and buoy plays it once more on each other kind of site.
func PairTrials(names []string, times int) (trials []Trial, err error) {
	var keys []string
	for _, r := range pairRows {
		keys = append(keys, r.key)
		if len(names) > 0 && !slices.Contains(names, r.key) {
			continue
		}
		for range times {
			ours := r.newTrial(plainSite)
			trials = append(trials, ours, Trial{Play: ours.Play, Network: ours.Network, Keepalived: true})
		}
		for _, on := range pairSites[1:] {
			trials = append(trials, r.newTrial(on))
		}
	}
	for _, name := range names {
		if !slices.Contains(keys, name) {
			return nil, fmt.Errorf("found %q; allowed: %v", name, keys)
		}
	}
	if times < 1 {
		return nil, fmt.Errorf("found %d trials; allowed: 1 or more", times)
	}
	return trials, nil
}

func listShortPairTrials() (trials []Trial) {
	for _, r := range pairRows {
		if r.short != (pairSite{}) {
			trials = append(trials, r.newTrial(r.short))
		}
	}
	return trials
}

// loseHolder switches off the machine that has the address now.
func loseHolder(s *site) { s.lose(s.Holder()) }

// cutMembers keeps the members from hearing each other. Both still reach their servers.
func cutMembers(s *site) {
	s.filter(s.lb(1).Host, "prerouting", "ip saddr "+s.lb(2).Private.String()+" drop")
	s.filter(s.lb(2).Host, "prerouting", "ip saddr "+s.lb(1).Private.String()+" drop")
}

func cutThenLoseHolder(s *site) {
	cutMembers(s)
	s.pause(secondFaultAfter)
	loseHolder(s)
}

func loseBothThenBootFirst(s *site) {
	s.lose(s.lb(1))
	s.pause(secondFaultAfter)
	s.lose(s.lb(2))
	s.boot(s.lb(1))
}

// lose switches a machine off without a word. The cables go first, or the kernel would reset the connections.
func (s *site) lose(b *lab.Balancer) {
	s.isolate(b)
	b.KillDaemon()
	b.KillHAProxy()
}

// shutDown stops the daemon and then HAProxy, as systemd does, and switches the machine off.
func (s *site) shutDown(b *lab.Balancer) {
	s.inTime(b.StopDaemon)
	b.KillHAProxy()
	s.lose(b)
}

// boot starts a machine that was lost.
func (s *site) boot(b *lab.Balancer) {
	s.check(errors.Join(b.Reconnect(lab.PublicLink), b.Reconnect(lab.PrivateLink)))
	s.inTime(b.Boot)
}
