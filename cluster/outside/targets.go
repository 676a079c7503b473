package outside

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// maxTargets limits the probes of a member, and with them the size of its report.
const maxTargets = 128

// destination identifies a probe, whichever member is behind it.
type destination struct {
	kind fsm.ProbeKind
	ip   netip.Addr // as in fsm.Probe
	port uint16
}

// target is a probe that this member should make now and then.
type target struct {
	destination
	subject subject
	// source is the sender's address of a connection to the API.
	source netip.Addr
	// closed says that the member does not listen there, so that a refusal is an answer.
	closed bool
	// holds says that the member has a floating IP, and settling that packets may not have followed that address yet.
	holds, settling bool
	// proven says that the log has a Proof of such a probe.
	proven bool
}

// findTargets returns what to probe. The holders come first, because the list may be cut.
func (w *Watcher) findTargets(now time.Time) []target {
	var ofHolders, ofStandbys []target
	for _, ip := range w.addresses {
		ofHolders = append(ofHolders, w.floatingIPTargets(ip, now)...)
	}
	for _, id := range slices.Sorted(maps.Keys(w.state.Reports)) {
		if targets := w.publicAddressTargets(id); w.holdsAny(id) {
			ofHolders = append(ofHolders, targets...)
		} else {
			ofStandbys = append(ofStandbys, targets...)
		}
	}
	all := slices.Concat(w.ownAPITargets(), ofHolders, ofStandbys)
	return all[:min(len(all), maxTargets)]
}

// floatingIPTargets returns the probes of ip: its holder connects from there to the API, and the others connect to it.
func (w *Watcher) floatingIPTargets(ip netip.Addr, now time.Time) (targets []target) {
	holder := w.holderOf(ip)
	report := w.state.Reports[holder]
	if report.Outside == nil || report.Stops() {
		return nil
	}
	// The probe goes on for a moment after the address has settled, so that its result is about the settled address.
	settling := !w.state.LastMove(ip, now).Settled(now.Add(-standbyInterval))
	add := func(kind fsm.ProbeKind, port uint16, source netip.Addr) {
		targets = append(targets, target{
			destination: destination{kind, ip, port}, subject: subject{holder, report.Boot}, source: source,
			closed: slices.Contains(report.Outside.Closed, netip.AddrPortFrom(ip, port)), holds: true, settling: settling,
			proven: w.hasProof(func(p fsm.Proof) bool { return p.IP == ip && p.Kind == kind && p.Port == port }),
		})
	}
	location := w.location.Load()
	switch arrival, known := location.LocalAddrs[ip]; {
	case holder == w.cluster.Self && known && len(location.apiFor(ip)) > 0:
		add(fsm.ProbeAPIFromFloatingIP, 0, arrival)
	case holder != w.cluster.Self && !w.isLocal(ip): // A machine that carries the address would answer itself.
		for _, port := range report.Outside.Ports {
			add(fsm.ProbeFloatingIP, port, netip.Addr{})
		}
	}
	return targets
}

// publicAddressTargets returns the probes of the own addresses of the member id. A machine that was switched off gets none:
// its addresses may pass to strangers.
func (w *Watcher) publicAddressTargets(id string) (targets []target) {
	report := w.state.Reports[id]
	if id == w.cluster.Self || report.Outside == nil || report.Stops() {
		return nil
	}
	for _, ip := range report.Outside.Public {
		for _, port := range report.Outside.Ports {
			targets = append(targets, target{
				destination: destination{fsm.ProbePublicAddress, ip, port}, subject: subject{id, report.Boot},
				closed: slices.Contains(report.Outside.Closed, netip.AddrPortFrom(ip, port)), holds: w.holdsAny(id),
				proven: w.hasProof(func(p fsm.Proof) bool {
					return p.Kind == fsm.ProbePublicAddress && p.Port == port && p.IP.Is4() == ip.Is4()
				}),
			})
		}
	}
	return targets
}

// ownAPITargets returns this member's connections from its own addresses to the API, while it matters whether they work.
func (w *Watcher) ownAPITargets() (targets []target) {
	for _, ip := range w.public {
		if len(w.location.Load().apiFor(ip)) > 0 && (w.holderMissesAPI(ip) || w.missesAllMembers(ip)) {
			targets = append(targets, target{
				destination: destination{fsm.ProbeAPIFromPublicAddress, ip, 0}, subject: subject{member: w.cluster.Self}, source: ip,
				proven: true, // A failure of a proven probe has asked for this one.
			})
		}
	}
	return targets
}

// holderMissesAPI reports whether a holder's proven connections to the API fail, in the family of own. Only another connection
// to the API can show whether the API itself is down.
func (w *Watcher) holderMissesAPI(own netip.Addr) bool {
	return w.hasProof(func(p fsm.Proof) bool {
		if p.Kind != fsm.ProbeAPIFromFloatingIP || p.IP.Is4() != own.Is4() {
			return false
		}
		holder := w.holderOf(p.IP)
		if holder == w.cluster.Self {
			h := w.histories[destination{p.Kind, p.IP, 0}]
			return h != nil && h.failures > 0
		}
		return slices.ContainsFunc(silentAPIProbes(w.state.Reports[holder].Outside), func(silent fsm.Probe) bool { return silent.IP == p.IP })
	})
}

// missesAllMembers reports whether this member gets no answer from any other, in the family of own, although such probes have
// worked. Only the API can then show whose network has failed.
func (w *Watcher) missesAllMembers(own netip.Addr) bool {
	misses := false
	for _, t := range w.targets {
		if t.port == 0 || t.ip.Is4() != own.Is4() {
			continue
		}
		h := w.histories[t.destination]
		if h.answers > 0 {
			return false
		}
		misses = misses || t.proven && h.failures > 0
	}
	return misses
}

// ConcernsOthers reports whether a change of a member's facts changes what the other members probe, or how they read the
// answers. before may be nil.
func ConcernsOthers(before, after *fsm.Outside) bool {
	if before == nil {
		before = &fsm.Outside{}
	}
	return !slices.Equal(before.Closed, after.Closed) || !slices.Equal(silentAPIProbes(before), silentAPIProbes(after))
}

func silentAPIProbes(o *fsm.Outside) (silent []fsm.Probe) {
	if o == nil {
		return nil
	}
	for _, p := range o.Probes {
		if p.Kind == fsm.ProbeAPIFromFloatingIP && p.Result == fsm.ProbeSilent {
			silent = append(silent, p)
		}
	}
	return silent
}

func (w *Watcher) hasProof(match func(fsm.Proof) bool) bool {
	return slices.ContainsFunc(w.state.Proofs, match)
}

func (w *Watcher) holdsAny(id string) bool {
	return slices.ContainsFunc(w.addresses, func(ip netip.Addr) bool { return w.holderOf(ip) == id })
}

func (w *Watcher) isLocal(ip netip.Addr) bool {
	route, _ := w.network.Route(netip.Addr{}, ip) // Without a route, the address is not local.
	return route.Local
}
