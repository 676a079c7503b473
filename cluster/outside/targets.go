package outside

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// maxTargets is the most combinations of address and port that one member probes. It bounds the size of the member's report in
// the Raft log.
const maxTargets = 128

// probeKey identifies a probe by its kind, address and port, regardless of which member currently has the address.
type probeKey struct {
	kind fsm.ProbeKind
	// ip is the floating IP or public address being tested: the destination of a probe of a balancer, or the source of a probe of
	// the cloud's API.
	ip netip.Addr
	// port is the destination port at a balancer, or 0 for a probe of the cloud's API.
	port uint16
}

// isAPI reports whether the probe goes to the cloud's API rather than to another balancer.
func (k probeKey) isAPI() bool { return k.port == 0 }

// probeTarget describes something that this member probes regularly: an address and port of another balancer, or the cloud's API
// from one of this machine's addresses. It is rebuilt from the replicated state about once a second; only the outcomes of earlier
// probes (history) are carried over.
type probeTarget struct {
	probeKey
	// daemon identifies the balancer whose reachability is being tested. For a probe of the cloud's API, that is this member.
	daemon daemonRun
	// source is the address of this machine from which a probe of the cloud's API connects. Other probes do not use it.
	source netip.Addr
	// portClosed is true if the balancer has reported that nothing listens at this port. A refused connection then counts as a
	// success, because it shows that packets get through.
	portClosed bool
	// atHolder is true if the probed balancer holds a floating IP.
	atHolder bool
	// justMoved is true if the probe tests a floating IP that has moved in the last 12 s. Packets may then still go to the
	// previous holder.
	justMoved bool
	// loggedAsWorking is true if the Raft log records that this kind of probe has worked before at this port (an fsm.Proof),
	// possibly for another member or at another holder. A failure then suggests a fault, rather than a firewall that has always
	// blocked the probe. It is always true for a probe from this member's own public address to the cloud's API.
	loggedAsWorking bool
	// loggedAsFailing is true if the leader has marked this probe of a floating IP as failing at the current holder
	// (fsm.Proof.Lost).
	loggedAsFailing bool

	history *probeHistory
}

// daemonRun identifies one run of a member's daemon, by the member's ID and a boot ID that changes with each restart.
type daemonRun struct{ member, boot string }

// findTargets returns everything that this member should probe, without the outcomes of earlier probes. The holders' addresses
// come before the standbys', so that they are kept if the list has to be truncated to maxTargets.
func (w *Watcher) findTargets(now time.Time) []probeTarget {
	var holderTargets, standbyTargets []probeTarget
	for _, ip := range w.addresses {
		holderTargets = append(holderTargets, w.floatingIPTargets(ip, now)...)
	}
	for _, memberID := range slices.Sorted(maps.Keys(w.state.Reports)) {
		if targets := w.publicAddressTargets(memberID, now); w.holdsAnyAddress(memberID) {
			holderTargets = append(holderTargets, targets...)
		} else {
			standbyTargets = append(standbyTargets, targets...)
		}
	}
	all := slices.Concat(w.ownAPITargets(), holderTargets, standbyTargets)
	if w.isPublicAddressReplaced() && !w.settledPublicAddress(now).IsValid() {
		// This machine's public address is missing or has just changed, so its probes could fail although the probed balancers
		// are fine. Keep only the probe from the floating IP to the cloud's API, which is harmless because the leader ignores its
		// failures right after the floating IP has moved.
		all = slices.DeleteFunc(all, func(target probeTarget) bool { return target.kind != fsm.ProbeAPIFromFloatingIP })
	}
	return all[:min(len(all), maxTargets)]
}

// floatingIPTargets returns the probes with which this member tests a floating IP. The holder connects from the floating IP to
// the cloud's API, and every other member probes each client port of the floating IP. There are no probes while the address is
// moving, or while its holder accepts no clients.
func (w *Watcher) floatingIPTargets(ip netip.Addr, now time.Time) (targets []probeTarget) {
	holder := w.healthyHolderOf(ip)
	report := w.state.Reports[holder]
	if report.Outside == nil || report.Stops() || report.Interfaces.IsOnOther(ip) {
		return nil
	}
	// The leader allows the cloud some time to reroute a floating IP after a move. Keep retrying failed probes for 2 s longer, so
	// that the leader gets a result from after that time.
	justMoved := !w.state.LastMove(ip, now).Settled(now.Add(-2 * roundInterval))
	add := func(kind fsm.ProbeKind, port uint16, source netip.Addr) {
		isSameProbe := func(proof fsm.Proof) bool { return proof.IP == ip && proof.Kind == kind && proof.Port == port }
		targets = append(targets, probeTarget{
			probeKey: probeKey{kind, ip, port}, daemon: daemonRun{holder, report.Boot}, source: source,
			portClosed: slices.Contains(report.Outside.Closed, netip.AddrPortFrom(ip, port)), atHolder: true, justMoved: justMoved,
			loggedAsWorking: w.hasProof(isSameProbe),
			loggedAsFailing: w.hasProof(func(proof fsm.Proof) bool { return isSameProbe(proof) && proof.Lost }),
		})
	}
	localAddr, known := w.location.Load().LocalAddrs[ip]
	sendsFromIP := known && (!w.isPublicAddressReplaced() || w.publicReading.Load().addr == ip)
	switch {
	case holder == w.cluster.Self && sendsFromIP && len(w.apiAddressesFor(ip)) > 0:
		add(fsm.ProbeAPIFromFloatingIP, 0, localAddr)
	// If this machine had the floating IP configured too, it would answer its own probe.
	case holder != w.cluster.Self && !w.isLocal(ip):
		for _, port := range report.Outside.Ports {
			add(fsm.ProbeFloatingIP, port, netip.Addr{})
		}
	}
	return targets
}

// publicAddressTargets returns a probe target for each client port at each of another member's own public addresses. A member
// that has announced its shutdown is not probed, because the cloud may give its addresses to another customer.
func (w *Watcher) publicAddressTargets(memberID string, now time.Time) (targets []probeTarget) {
	report := w.state.Reports[memberID]
	if memberID == w.cluster.Self || report.Outside == nil || report.Stops() {
		return nil
	}
	for _, ip := range report.Outside.Public {
		if report.Outside.PublicReplaced && w.mayBeReleased(memberID, ip, now) {
			continue
		}
		for _, port := range report.Outside.Ports {
			targets = append(targets, probeTarget{
				probeKey: probeKey{fsm.ProbePublicAddress, ip, port}, daemon: daemonRun{memberID, report.Boot},
				portClosed: slices.Contains(report.Outside.Closed, netip.AddrPortFrom(ip, port)), atHolder: w.holdsAnyAddress(memberID),
				loggedAsWorking: w.hasProof(func(proof fsm.Proof) bool {
					return proof.Kind == fsm.ProbePublicAddress && proof.Port == port && proof.IP.Is4() == ip.Is4()
				}),
			})
		}
	}
	return targets
}

// ownAPITargets returns the probes from this member's own public addresses to the cloud's API. They are sent only when it matters
// whether this machine is online: while other probes are failing, to show which side is at fault, and to test a changed route.
func (w *Watcher) ownAPITargets() (targets []probeTarget) {
	for _, ip := range w.public {
		if len(w.apiAddressesFor(ip)) == 0 {
			continue
		}
		if w.isHolderFailingToReachAPI(ip) || w.areAllMemberProbesFailing(ip) || w.hasUnverifiedRoute(ip) {
			targets = append(targets, probeTarget{
				probeKey: probeKey{fsm.ProbeAPIFromPublicAddress, ip, 0}, daemon: daemonRun{member: w.cluster.Self},
				source: w.localAddrBehind(ip),
				// Report failures of this probe although it has never succeeded. It is sent only while a fault is suspected, so
				// it has had no chance to succeed before.
				loggedAsWorking: true,
			})
		}
	}
	return targets
}

// isHolderFailingToReachAPI reports whether a holder's probe from its floating IP to the cloud's API used to work and is now
// failing, in the same address family as own. Only a connection from another address can then show whether the API itself is
// down.
func (w *Watcher) isHolderFailingToReachAPI(own netip.Addr) bool {
	return w.hasProof(func(proof fsm.Proof) bool {
		if proof.Kind != fsm.ProbeAPIFromFloatingIP || proof.IP.Is4() != own.Is4() {
			return false
		}
		holder := w.healthyHolderOf(proof.IP)
		if holder == w.cluster.Self {
			history := w.findRouteProbe(proof.IP, true).history
			return history != nil && history.failures > 0
		}
		return slices.ContainsFunc(listDownProbes(w.state.Reports[holder].Outside), func(probe fsm.Probe) bool {
			return probe.Kind == proof.Kind && probe.IP == proof.IP
		})
	})
}

// areAllMemberProbesFailing reports whether no other balancer answers this member's probes in the same address family as own,
// although at least one of the failing probes used to work. Only a probe of the cloud's API can then show whether this member's
// own network is at fault.
func (w *Watcher) areAllMemberProbesFailing(own netip.Addr) bool {
	knownProbeFails := false
	for _, target := range w.targets {
		if target.isAPI() || target.ip.Is4() != own.Is4() {
			continue
		}
		history := target.history
		if history.answers > 0 {
			return false
		}
		knownProbeFails = knownProbeFails || (target.loggedAsWorking && history.failures > 0)
	}
	return knownProbeFails
}

// hasProof reports whether the Raft log contains a matching fsm.Proof, which is the record that a probe has worked before.
func (w *Watcher) hasProof(match func(fsm.Proof) bool) bool {
	return slices.ContainsFunc(w.state.Proofs, match)
}

func (w *Watcher) holdsAnyAddress(memberID string) bool {
	return slices.ContainsFunc(w.addresses, func(ip netip.Addr) bool { return w.healthyHolderOf(ip) == memberID })
}

func (w *Watcher) isLocal(ip netip.Addr) bool {
	route, _ := w.network.Route(netip.Addr{}, ip) // If the lookup fails, the address is treated as not local.
	return route.Local
}
