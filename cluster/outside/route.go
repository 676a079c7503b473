package outside

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file detects a route change that sends the replies to clients out of an interface where they are dropped. Probes from
// members on the same segment do not use that route, so they keep working. The change may also be intended, so only traffic over
// the new route can show whether it is a fault.

const (
	// idleRouteTimeout is how long a holder may go without any client traffic after its route to the internet has changed, before
	// it reports the new route as broken. It applies only if the route cannot be tested by probing the cloud's API.
	idleRouteTimeout = 30 * time.Second
	// sampleDelay is the longest expected time from when a client connects until the holder sees the connection in its periodic
	// listing of TCP connections. A connection that is first seen within this time after an event, such as a route change, may
	// predate the event.
	sampleDelay = roundInterval + quickInterval
)

// routeHistory tracks through which network interface the replies to the clients of one floating IP leave, and whether that
// interface is known to work.
type routeHistory struct {
	// accepted lists the outgoing interfaces that have been shown to work, or are assumed to, such as the interface in use at
	// startup.
	accepted []string
	// link is the name of the outgoing interface that the latest route lookup returned.
	link string
	// sender is the source address with which the latest route lookup was made.
	sender netip.Addr
	// held is true if this member held the floating IP at the latest route lookup.
	held bool
	// bypassed is the route that replies left when a routing rule for the floating IP took effect, on an own network. If they return
	// to it, the rule has been lost. Its interface is then not known to work, although it is accepted for other source addresses.
	bypassed sourceRoute
	// hasBypassedFailed is true if replies have been dropped on that route. Only a holder can see the rule, so this is remembered
	// for the next time that this member gets the floating IP.
	hasBypassedFailed bool

	// firstRouteChecked is true once checkFirstRoute has decided whether the route to the internet that was found at the daemon's
	// startup can be assumed to work. That is decided only once.
	firstRouteChecked bool
	// unverifiedSince is when replies began to leave through an interface that is not known to work. It restarts when this member
	// becomes the holder, and is zero while the interface is known to work.
	unverifiedSince time.Time
	// failed is true if client traffic or probes of the cloud's API have indicated that replies are dropped on the current
	// interface.
	failed bool
}

// sourceRoute is the outgoing interface for one source address.
type sourceRoute struct {
	sender netip.Addr
	link   string
}

// detectWrongRoute returns a description of the fault if replies to the clients of the floating IP now leave through a new
// interface and seem to be dropped there, and "" otherwise. link is the outgoing interface that the kernel chooses for the source
// address sender. The function updates history, and accepts the new interface once traffic has shown that it works.
func (w *Watcher) detectWrongRoute(ip netip.Addr, history *routeHistory, sender netip.Addr, link string, now time.Time) string {
	holds := w.healthyHolderOf(ip) == w.cluster.Self
	// Assume that a new outgoing interface works, without testing it, in three cases: at the first route lookup, when the source
	// address has changed (which may select another routing table), and right after the floating IP has moved if the operator's
	// provider script or hook may add routes along with it.
	programMayAddRoute := w.mayProgramConfigureNetwork() && !w.state.LastMove(ip, now).Settled(now)
	isExpected := history.link == "" || sender != history.sender || programMayAddRoute
	if link != history.link && isExpected {
		history.acceptLink(link)
		// With other providers, a standby has the source address too, and no client would ever clear its fault.
		if sender.IsValid() && w.carrying == CarriedByBuoy {
			history.bypassed, history.hasBypassedFailed = sourceRoute{sender, history.link}, false
		}
	}
	if link != history.link || (holds && !history.held) {
		history.unverifiedSince, history.failed = time.Time{}, false
	}
	history.link, history.sender, history.held = link, sender, holds
	w.checkFirstRoute(ip, history)
	hasLostRule := history.bypassed == sourceRoute{sender, link}
	if slices.Contains(history.accepted, link) && !hasLostRule {
		history.unverifiedSince, history.failed = time.Time{}, false
		return ""
	}
	if history.unverifiedSince.IsZero() {
		history.unverifiedSince = now
		w.requestAPIProbe(ip, now)
	}
	works, fails := w.evaluateNewRoute(ip, history, now)
	history.failed = (history.failed || fails || (hasLostRule && history.hasBypassedFailed)) && !works
	if hasLostRule {
		history.hasBypassedFailed = history.failed
	}
	if history.failed {
		return "its answers to clients leave by " + link + ", and seem to get lost there"
	}
	if works {
		history.acceptLink(link)
		history.unverifiedSince = time.Time{}
	}
	if works && hasLostRule {
		history.bypassed = sourceRoute{}
	}
	return ""
}

// acceptLink adds link to the accepted interfaces.
func (h *routeHistory) acceptLink(link string) {
	if !slices.Contains(h.accepted, link) {
		h.accepted = append(h.accepted, link)
	}
}

// checkFirstRoute prevents a restart of the daemon from hiding a broken route to the internet. The route found at startup is
// normally assumed to work. But if it has a private source address although the floating IP is public, which is normal only in a
// cloud such as AWS, the route is treated as untested. That applies only if a probe of the cloud's API can test the route, and
// has not succeeded since the restart.
func (w *Watcher) checkFirstRoute(ip netip.Addr, history *routeHistory) {
	if history.firstRouteChecked || !w.hasAPIProbeWorked(ip) || len(w.location.Load().Public) == 0 {
		return
	}
	history.firstRouteChecked = true
	if api := w.findRouteProbe(ip, history.held); api.history != nil && api.history.everAnswered {
		return
	}
	// If the lookup fails, it returns no source address, and the route found at startup is still assumed to work.
	route, _ := w.network.Route(netip.Addr{}, internetAddrFor(ip))
	if route.Source.IsPrivate() && route.Interface == history.link && isPublic(ip) && !w.isPublicAddressReplaced() {
		history.accepted = nil
	}
}

// evaluateNewRoute decides whether a changed route to the internet works. It works if, since the change, a new client has
// connected or the cloud's API has answered a probe. It fails if the probes of the API keep failing, if the holder had a steady
// flow of client traffic that has now stopped, or if the holder cannot probe the API and has seen no client traffic for 30 s.
// Both results are false while none of this has happened.
func (w *Watcher) evaluateNewRoute(ip netip.Addr, history *routeHistory, now time.Time) (works, fails bool) {
	api := w.findRouteProbe(ip, history.held)
	clients := w.traffic.sumPorts(ip, w.listProbedPorts())
	probedSinceChange := api.history != nil && api.history.sentAt.After(history.unverifiedSince)
	clientHasConnected := clients.arrivals.last().Sub(history.unverifiedSince) > sampleDelay
	apiHasAnswered := probedSinceChange && api.history.answers > 0
	if clientHasConnected || apiHasAnswered {
		return true, false
	}
	if probedSinceChange && api.history.down && !api.justMoved && w.hasAPIProbeWorked(ip) {
		return false, true
	}
	hasStopped := func(events eventTimes) bool {
		return events.findStopTime(w.traffic.sampledAt).After(history.unverifiedSince)
	}
	// Decide whether a long absence of client traffic may be taken to mean that the new route is broken. It may not for a private
	// floating IP, whose clients may all be on the local segment and never use the route.
	onlyTrafficCanVerify := !w.hasAPIProbeWorked(ip) && isPublic(ip) && !w.traffic.hidden
	idleTime := min(now.Sub(history.unverifiedSince), now.Sub(clients.activity.last()))
	idleTooLong := onlyTrafficCanVerify && idleTime >= idleRouteTimeout
	return false, history.held && (hasStopped(clients.arrivals) || hasStopped(clients.activity) || idleTooLong)
}

// findRouteProbe returns the probe of the cloud's API that uses the same route as replies to the clients of the floating IP. That
// is the probe from the floating IP if this member holds it, and otherwise the probe from the member's own public address. If
// there is no such probe, the result is the zero value, whose history is nil.
func (w *Watcher) findRouteProbe(ip netip.Addr, holds bool) probeTarget {
	for _, target := range w.targets {
		if holds && target.kind == fsm.ProbeAPIFromFloatingIP && target.ip == ip {
			return target
		}
		if !holds && target.kind == fsm.ProbeAPIFromPublicAddress && target.ip.Is4() == ip.Is4() {
			return target
		}
	}
	return probeTarget{}
}

// hasUnverifiedRoute reports whether this machine's route to the internet has changed to an interface that is not known to work.
// Only routes in the same address family as own are considered.
func (w *Watcher) hasUnverifiedRoute(own netip.Addr) bool {
	for ip, history := range w.kernelHistories {
		if ip.Is4() == own.Is4() && !history.route.unverifiedSince.IsZero() {
			return true
		}
	}
	return false
}

// hasAPIProbeWorked reports whether the Raft log records that connections from the floating IP to the cloud's API have worked
// reliably, at this holder or an earlier one.
func (w *Watcher) hasAPIProbeWorked(ip netip.Addr) bool {
	return w.hasProof(func(proof fsm.Proof) bool { return proof.IP == ip && proof.Kind == fsm.ProbeAPIFromFloatingIP })
}
